"""Warnings about a user's protocol, scenario or measurement, from their detector to the user.

A detector returns `Diagnostic` records, a `Collector` keeps those that enough runs show, and `warn`
reports one. Each tool works inside `reporting`, which applies `ignore`, `error` and `strict`, and
gets its verdict from `decide`.
"""

import sys
import warnings
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from traceback import walk_stack
from typing import Any, Literal, NamedTuple, cast

from paxos_des.errors import InputError, describe_input, mismatch
from paxos_des.names import did_you_mean, is_of_package
from paxos_des.support.diagnostic_kinds import ABORT_MODEL, ANY, EXAMPLE_MODEL, KINDS, QUIET_KINDS
from paxos_des.support.nested_calls import call_variable, in_call, is_nested

_Verdict = Literal["ok", "violated", "unknown", "not checked"]
_WRAPPERS = ("contextlib", "functools")
"""They call our functions for the user, so a warning should not point at them."""


@dataclass(frozen=True, slots=True)
class Diagnostic:
    """A [warning](diagnostics.md) about your protocol, scenario or measurement."""

    kind: str  # a name such as "dropped-call"
    subject: str  # what it is about, such as a line, a class or a key
    text: str  # the message

    def __str__(self) -> str:
        return f"{self.text} [{self.kind}]"


def map_prose(change: Callable[[str], str], text: str) -> str:
    """Change a message, except for the code that it offers."""
    model = ABORT_MODEL if ABORT_MODEL in text else EXAMPLE_MODEL
    return model.join(map(change, text.split(model)))


class Collector:
    """Counts the runs of one tool that show each diagnostic. A diagnostic without a text stands for
    a run that neither shows nor refutes it, as a single node cannot contact another.
    """

    def __init__(self, tool: str, runs: Iterable[Iterable[Diagnostic]] = ()) -> None:
        self.runs, self._tool = 0, tool
        self._texts: dict[tuple[str, str], Counter[str]] = defaultdict(Counter)
        for diagnostics in runs:
            self.add_run(diagnostics)

    def add(self, diagnostic: Diagnostic, runs: int = 1) -> None:
        if runs and self._tool not in KINDS[diagnostic.kind].skipped_by:
            self._texts[diagnostic.kind, diagnostic.subject][diagnostic.text] += runs

    def add_run(self, diagnostics: Iterable[Diagnostic]) -> None:
        self.runs += 1
        for diagnostic in diagnostics:
            self.add(diagnostic)

    def is_in_all_runs(self, diagnostic: Diagnostic) -> bool:
        """Return whether there are runs, and each has this kind and subject."""
        return 0 < self.runs == self._texts[diagnostic.kind, diagnostic.subject].total()

    def holding(self) -> Iterator[Diagnostic]:
        """Yield what enough runs show, with the first text if one run is enough, and else with the
        most frequent text.
        """
        for (kind, subject), counts in sorted(self._texts.items()):
            texts, needed = list(filter(None, counts)), KINDS[kind].runs
            if texts and counts.total() >= needed * self.runs:
                text = texts[0] if needed == ANY else max(sorted(texts), key=counts.__getitem__)
                yield Diagnostic(kind, subject, text)


class Decision(NamedTuple):
    """The verdict of a command, function or test."""

    verdict: _Verdict
    reason: str | None


def decide(
    verdict: _Verdict, diagnostics: Iterable[Diagnostic], reason: str | None = None
) -> Decision:
    """Combine what the checks say, and their `reason`, with a reporter's diagnostics. A pass is
    "unknown" if one of them shows that the user's code or check did not run.
    """
    doubts = [str(one) for one in diagnostics if KINDS[one.kind].level == "unknown"]
    if verdict == "ok" and doubts:
        return Decision("unknown", "; ".join(doubts))
    return Decision(verdict, reason)


class StrictResult(NamedTuple):
    """The verdict if some findings are errors, and the findings that caused it."""

    verdict: _Verdict
    reasons: list[str]  # empty if they add nothing to the tool's own verdict


class Policy(NamedTuple):
    """The kinds that a user silences, and those that are errors."""

    ignored: frozenset[str] = frozenset()
    fatal: frozenset[str] = frozenset()
    is_strict: bool = False

    @classmethod
    def of(cls, ignore: Collection[str], error: Collection[str], *, strict: bool) -> "Policy":
        """Read a tool's arguments. A named kind wins over `all`, and `ignore` over `strict`."""
        ignored, fatal = _kinds_in("ignore", ignore), _kinds_in("error", error)
        for name in sorted(ignored & fatal):
            raise InputError(mismatch(name, "it in either ignore or error", "both"))
        if "all" in ignored:
            ignored = KINDS.keys() - fatal
        if "all" in fatal:
            fatal |= KINDS.keys()
        if strict:
            fatal |= {name for name, kind in KINDS.items() if kind.level != "advice"}
        return cls(frozenset(ignored), frozenset(fatal - ignored - {"all"}), strict)

    def judge(self, verdict: _Verdict, diagnostics: Collection[Diagnostic]) -> StrictResult:
        """Return the verdict of `decide`, or "unknown" if some advice is an error."""
        errors = [one for one in diagnostics if one.kind in self.fatal]
        if verdict == "violated" or not errors:
            return StrictResult(decide(verdict, diagnostics).verdict, [])
        return StrictResult("unknown", list(dict.fromkeys(one.kind for one in errors)))

    def over(self, base: "Policy") -> "Policy":
        ignored, fatal = (base.ignored - self.fatal), (base.fatal - self.ignored)
        return Policy(ignored | self.ignored, fatal | self.fatal, self.is_strict or base.is_strict)


def _kinds_in(argument: str, given: object) -> set[str]:
    listed = [given] if isinstance(given, str) or not isinstance(given, Iterable) else list(given)
    names = [name for one in listed for name in str(one).split(",")]
    for name in names:
        if name not in (*KINDS, "all"):
            hint = did_you_mean(name, KINDS) or f"; the kinds are {', '.join(KINDS)}"
            raise InputError(mismatch(argument, "a kind of warning", describe_input(name), hint))
    return set(names)


SESSION_POLICIES = [Policy()]
"""The pytest plugin adds the policy of its options."""
NO_POLICY = Policy()


@dataclass
class Reporter:
    """The diagnostics of one command or call."""

    policy: Policy
    outer: "Reporter | None"
    is_silent: bool
    diagnostics: list[Diagnostic] = field(default_factory=list)
    unshown: list[Diagnostic] = field(default_factory=list)  # those that gave no Python warning
    quiet_kinds: set[str] = field(default_factory=set)  # which give none

    def add(self, diagnostic: Diagnostic) -> "Reporter | None":
        """Pass a diagnostic outwards. Return the outermost reporter if the user should see it."""
        is_known = any(one.text == diagnostic.text for one in self.diagnostics)
        if is_known or diagnostic.kind in self.policy.ignored:
            return None
        self.diagnostics.append(diagnostic)
        if self.is_silent:
            return None
        return self.outer.add(diagnostic) if self.outer else self

    def judge(self, verdict: _Verdict) -> StrictResult:
        return self.policy.judge(verdict, self.diagnostics)

    def raise_errors(self, result: object = None, verdict: _Verdict = "ok") -> None:
        """Raise the fatal diagnostics as one warning. A result with a violation matters more, so
        its caller gets it instead.
        """
        errors = [one for one in self.diagnostics if one.kind in self.policy.fatal]
        if errors and verdict != "violated":
            warning = _warning("; ".join(map(str, errors)), errors[0])
            warning.result = result
            raise warning


_REPORTER = call_variable("reporter", cast("Reporter | None", None))


@contextmanager
def reporting(policy: Policy = NO_POLICY, *, is_silent: bool = False) -> Iterator[Reporter]:
    """Collect a block's diagnostics. Unless it `is_silent`, they also reach the user."""
    with in_call():
        outer, session = _REPORTER.get(), SESSION_POLICIES[-1]
        if outer is None and not is_silent:
            # An error in a callback would change the outer verdict, but not in a worker process.
            policy = policy.over(Policy(session.ignored) if is_nested() else session)
        elif outer is not None and not is_silent:  # a waiver also holds for inner results
            policy = policy.over(Policy(outer.policy.ignored))
        with in_call({_REPORTER: (reporter := Reporter(policy, outer, is_silent))}):
            yield reporter


def current_reporter() -> Reporter:
    return _REPORTER.get() or Reporter(NO_POLICY, None, is_silent=True)


def warn(
    *diagnostics: Diagnostic,
    quiet: Collection[str] = QUIET_KINDS,
) -> None:
    """Report diagnostics, once per command or call. The `quiet` kinds give no Python warning."""
    if not diagnostics:  # as after most runs
        return
    with reporting() as reporter:
        for one in diagnostics:
            if (outermost := reporter.add(one)) is None:
                continue
            if one.kind in (*quiet, *outermost.quiet_kinds):
                outermost.unshown.append(one)
            else:
                warnings.warn(_warning(one.text, one), stacklevel=_level_of_user())
    reporter.raise_errors()  # inside a tool, no kind is fatal for this reporter


def _warning(text: str, of: Diagnostic) -> Any:  # noqa: ANN401 - it gets attributes
    warning: Any = KINDS[of.kind].category(text)
    warning.diagnostic = of
    return warning


def _level_of_user() -> int:
    """Return the `stacklevel` with which the caller's warning points at the user's line. If
    Hypothesis has called us there is none, so it points at the line that reports the diagnostic.
    """
    level = 1
    for frame, _ in walk_stack(sys._getframe(1)):
        if "importlib._bootstrap" in frame.f_code.co_filename:  # `warn` skips these frames
            continue
        module = str(frame.f_globals.get("__name__"))
        if module.startswith("hypothesis."):
            return 2
        if not is_of_package(module) and module not in _WRAPPERS:
            break
        level += 1
    return level
