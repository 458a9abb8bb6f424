"""Keeps the doubts about settings until a run refutes them, and warns of the others.

An ineffective setting causes no warning if it comes from a built-in scenario, if it is a timeout or
limit that is never reached, or if the run has an explicit schedule. Some warnings may be missing
after a violation. A few ineffective keys, such as `arrival_rate` without
Poisson arrivals, are rejected instead.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Self

from paxos_des.cluster.cluster import Cluster, once_per_scenario
from paxos_des.cluster.idle_settings.idle_faults import doubts_about_faults
from paxos_des.cluster.idle_settings.idle_keys import Asked, Doubt, doubts_about_keys
from paxos_des.node.params import UNREAD_PARAMS
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.diagnostics import Diagnostic
from paxos_des.support.nested_calls import call_variable, in_call

SUBJECTS_SHOWN = 4
_TIMED = (
    "faults", "nemesis", "random_failures", "failed_at", "failed_for", "clocks", "receive_cost",
    "send_cost", "pump", "bandwidth", "fault_jitter",
)  # fmt: skip
"""Keys that a scheduled run leaves out."""
RANDOM_KEYS = (
    "drop",
    "duplicate",
    "nemesis",
    "random_failures",
    "failure_probability",
    "fault_jitter",
)
"""Keys that need a seed."""
_CALL_TAG = "call\n"
"""Marks a dropped call among the encoded doubts that a worker returns."""


@once_per_scenario
def _doubts(scenario: Scenario) -> tuple[Doubt, ...]:
    asked = Asked(scenario)
    # A key without a doubt has an effect here, whatever it has in other scenarios of a command.
    used = (Doubt(key, "", is_wrong=True) for key in sorted(asked.keys))
    return (*doubts_about_keys(scenario, asked), *doubts_about_faults(scenario, asked), *used)


def _is_observation(doubt: Doubt) -> bool:
    """Whether a single run confirms a doubt by giving it a reason, whatever other runs show."""
    return doubt.is_wrong is False and doubt.why_of is not None


def _is_used(subject: str, cluster: Cluster) -> bool:
    """Return whether a run has a setting, and refutes all doubts of its own scenario about it."""
    doubts = [
        one
        for one in _doubts(cluster.given_scenario)
        if one.subject == subject and not _is_observation(one)
    ]
    return bool(doubts) and all(
        one.is_wrong(cluster) if callable(one.is_wrong) else one.is_wrong for one in doubts
    )


def _encode(doubt: Doubt) -> str:
    if doubt.is_dropped_call:
        return f"{_CALL_TAG}{doubt.subject}\n{doubt.why}"
    return f"{doubt.subject}\n{doubt.why}" if doubt.why_of else str(doubt)


class SettingsWatch:
    """The doubts about a user's settings that no run has refuted yet.

    If runs are `is_scheduled`, a scheduler picks the order of all events. If the scenario
    `is_drawn`, each run has other keys besides the user's, and so other doubts.
    """

    def __init__(
        self, scenario: Scenario, *, is_scheduled: bool = False, is_drawn: bool = False
    ) -> None:
        self.doubts = _doubts(scenario)
        if is_drawn:
            self.doubts = tuple(
                one
                if one.is_wrong is True or _is_observation(one)
                else one._replace(is_wrong=partial(_is_used, one.subject))
                for one in self.doubts
            )
        if is_scheduled:
            asked, why = Asked(scenario), "the strategy picks the order of events and crashes"
            # With these two keys, the failed nodes are left out too.
            rests = dict.fromkeys(("failed_at", "failed_for"), " beyond keeping the nodes up")
            left_out = (
                Doubt(key, why, rest=rests.get(key, "")) for key in _TIMED if key in asked.keys
            )
            self.doubts = (*left_out, *doubts_about_keys(scenario, asked))
        self.open = [one for one in self.doubts if one.is_wrong is not True]
        self._unread = set(scenario.params)

    def without_seed(self, scenario: Scenario) -> Self:
        """Add the doubts about a run with the default schedule."""
        keys = (
            key for key in RANDOM_KEYS if key in Asked(scenario).keys and getattr(scenario, key)
        )
        added = [Doubt(key, "the default schedule has no random faults") for key in keys]
        self.doubts, self.open = (*added, *self.doubts), added + self.open
        return self

    @property
    def sentences(self) -> list[str]:
        """One for each open doubt, for `keep` of a watch in another process."""
        return [_encode(doubt) for doubt in self.open]

    def keep(self, sentences: Collection[str]) -> None:
        kept = dict.fromkeys(sentences, "") | dict(one.partition("\n")[::2] for one in sentences)
        self.open = [
            one._replace(why=one.why or kept.get(one.subject, ""))
            for one in self.open
            if one.is_wrong is False or (one.subject if one.why_of else str(one)) in kept
        ]
        for encoded in sentences:
            if encoded.startswith(_CALL_TAG):
                subject, _, why = encoded.removeprefix(_CALL_TAG).partition("\n")
                self.add_dropped_call(subject, why)

    def add_dropped_call(self, subject: str, why: str) -> None:
        """Record a call that had no effect in one run. No other run can refute that."""
        if (doubt := Doubt(subject, why, is_dropped_call=True)) not in self.open:
            self.open.append(doubt)

    def look(self, cluster: Cluster, *, is_whole: bool = True) -> None:
        """Drop the doubts that a run refutes. One that was cut short might have refuted any."""
        self.open = [
            one._replace(why=one.why_of(cluster)) if one.why_of and not one.why else one
            for one in self.open
            if not callable(one.is_wrong) or (is_whole and not one.is_wrong(cluster))
        ]

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Look at each run that ends in this context. `simulate` gives no warning in it."""
        with in_call({WATCH: self, UNREAD_PARAMS: self._unread}):
            yield


WATCH: ContextVar[SettingsWatch | None] = call_variable("WATCH", None)


class IdleSettings:
    """Warns once of each setting that has had no effect in any of the scenarios that have it."""

    def __init__(self, watches: Iterable[SettingsWatch] = (), share: float = 0) -> None:
        self.watches, self._share = list(watches), share
        self.told: set[str] = set()

    def diagnostics(self, *, are_runs_over: bool = True) -> list[Diagnostic]:
        """Return what is new about the settings that at least a `share` of the scenarios have."""
        if not any(watch.open for watch in self.watches):  # as after most runs
            return []
        asked, idle = Counter[str](), Counter[str]()
        reasons: dict[str, Counter[Doubt]] = {}
        partly = set[str]()  # these have some effect in a scenario, which the warning has to name
        observed = set[str]()
        for watch in self.watches:
            asked.update({one.subject for one in watch.doubts})
            found = [
                one for one in watch.open if one.why and (are_runs_over or one.is_wrong is False)
            ]
            observed.update(one.subject for one in found if _is_observation(one))
            idle.update({one.subject for one in found})
            partly |= {one.subject for one in found} - {it.subject for it in found if not it.rest}
            for one in sorted(found, key=lambda one: callable(one.is_wrong)):
                reasons.setdefault(one.subject, Counter())[one._replace(is_wrong=False)] += 1
        alike: dict[Doubt, list[str]] = {}
        for subject, counts in reasons.items():
            true = (one for one in counts if one.rest or subject not in partly)
            one = max(true, key=counts.__getitem__)  # the reason that most scenarios have
            is_idle = idle[subject] == asked[subject] >= self._share * len(self.watches)
            is_idle |= subject in observed
            if (is_idle or one.is_dropped_call) and subject not in self.told:
                self.told.add(subject)
                reason = Doubt("", one.why, rest=one.rest, is_dropped_call=one.is_dropped_call)
                alike.setdefault(reason, []).append(subject)
        return [
            Diagnostic(
                "dropped-call" if doubt.is_dropped_call else "idle-setting",
                "; ".join(subjects),
                _sentence_about(subjects, doubt),
            )
            for doubt, subjects in alike.items()
        ]


def _sentence_about(subjects: list[str], doubt: Doubt) -> str:
    if len(subjects) == 1:
        return str(doubt._replace(subject=subjects[0]))
    if len(subjects) > SUBJECTS_SHOWN:
        subjects[SUBJECTS_SHOWN - 1 :] = [f"{len(subjects) - SUBJECTS_SHOWN + 1} more"]
    why = doubt.why.replace("it needs", "they need")
    return f"{', '.join(subjects[:-1])} and {subjects[-1]} have no effect{doubt.rest}: {why}"
