"""Which faults of files and TCP a search has not tried."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from paxos_des.hosting.hosted_state import hosted_state
from paxos_des.node.runtime.roster import Roster
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.shell_commands import quote_setting

_OF_FILES = frozenset(("power-loss", "fsync-fails"))


class _Usage(NamedTuple):
    tcp_senders: Mapping[type, object]  # see `HostedState`
    has_files: bool


def usage_of(roster: Roster) -> _Usage:
    state = hosted_state(roster)
    return _Usage(state.tcp_senders, state.has_files)


def untried_in_run(usage: _Usage | None, scenario: Scenario) -> Iterator[str]:
    if usage is None:
        return
    yield from _untried_sends(usage.tcp_senders)
    if usage.has_files and (off := sorted(_OF_FILES - scenario.fault_kinds)):
        own = scenario.nemesis.may_draw if scenario.nemesis else ()
        kinds = ",".join(f'"{kind}"' for kind in (*own, *off))
        yield (
            f"{' and '.join(off)}: nodes wrote files, but a crash alone needs no fsync. "
            f"Add --set {quote_setting(f'nemesis.kinds=[{kinds}]')}"
        )


def _untried_sends(tcp_senders: Mapping[type, object]) -> Iterator[str]:
    """Yield a sentence for each `Program` that has used TCP without `splits_sends`."""
    for kind, splits in tcp_senders.items():
        advice = f"Set splits_sends = True in {kind.__name__}"
        if splits is False:
            yield f"split and joined sends: each TCP send arrived whole and alone. {advice}"
        elif splits is not True:
            joined = "and only sends of one event were joined"
            yield f"split sends: each TCP send arrived whole, {joined}. {advice}"


def untried_power_losses(scenario: Scenario) -> Iterator[str]:
    if not scenario.may_lose_power_of_files:
        return
    if not scenario.disk_faults.torn:
        yield (
            "torn writes: every power loss discarded all unsynced data. "
            "Add --set disk_faults.torn=0.5"
        )
    if not scenario.disk_faults.lost_names:
        yield (
            "lost renames: file creations, renames and deletions survived every power loss, "
            "even without an fsync of their directory. Add --set disk_faults.lost_names=0.3"
        )
