"""The scenario of a run with plots, and the plots that the user's keys allow."""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from itertools import permutations, product
from typing import Any, NamedTuple

from msgspec.structs import replace

from paxos_des.cluster.cluster import once_per_scenario
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.key_roles import Role
from paxos_des.scenario.keys import attributes_with
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.plots import acts
from paxos_des.search.fuzzing.strategies.plots.bare_quorum import Link
from paxos_des.search.fuzzing.strategies.plots.cues import CueKind
from paxos_des.search.fuzzing.strategies.plots.old_messages import Occasions
from paxos_des.search.fuzzing.strategies.plots.plot_director import (
    Act,
    CueRow,
    Plot,
    PlotDirector,
    Repertoire,
)
from paxos_des.search.fuzzing.strategies.plots.plot_tables import PlotTable
from paxos_des.search.fuzzing.strategies.step_faults import ShortRun, StepFaults, may_overlap
from paxos_des.search.fuzzing.variation import (
    CalmVariants,
    may_be_late,
    reshaped_delay,
    step_kinds,
    varies_fsync,
)
from paxos_des.sim.choices import Random
from paxos_des.sim.delays import ALL, Quantiles, median_us, quantile_function

WITHOUT_ONE_IN = 5
"""How rarely a run does without an optional act."""
SELF_DRIVEN_INTERRUPTIONS = (3, 5, 8)
"""Without clients, there may be only one decision, so most plots have to come before it."""
SCRIPTS_PER_RUN = 4
SCRIPT_STRETCH = 4
"""In a script, a leader is away for up to this many times the longest duration of the nemesis."""
SLOW_DISK_ODDS = 7
"""In how many of ten runs a node that sends early may get an answer before its write is durable."""
SLOW_FSYNC_DELAYS = 30
"""A slow fsync takes up to this many median delays of a message."""
WORKLOAD = (*attributes_with(Role.PACE), "requests", "first_contact", "client_routing")
"""A script of requests would contradict any other value of these keys than the default."""
_MOSTLY_QUICK = {0.0: 0, 0.001: 100, 0.999: 100, 1.0: 999}


def may_split_writes(scenario: Scenario) -> bool:
    """Return whether nodes may crash between two writes. A `Program` has file faults instead."""
    has_files = scenario.definition.declared.has_programs
    is_ruled_out = "disk_faults" in scenario.given_keys and not scenario.disk_faults.torn
    return "crash" in step_kinds(scenario) and not (has_files or is_ruled_out)


def may_hide(scenario: Scenario) -> bool:
    return "partition" in step_kinds(scenario) and may_overlap(scenario)


@once_per_scenario
def lossy_links(scenario: Scenario) -> frozenset[Link]:
    """Return the links on which a plot may stop single messages: none, or all between servers."""
    links = _links_with("drop", scenario)
    return links if links.issuperset(permutations(scenario.roles.servers, 2)) else frozenset()


@once_per_scenario
def copied_links(scenario: Scenario) -> frozenset[Link]:
    return _links_with("duplicate", scenario)


def _links_with(rate: str, scenario: Scenario) -> frozenset[Link]:
    """Return the links to a user's nodes that may `drop` or `duplicate`, and also reorder."""
    servers = scenario.roles.servers
    if not may_be_late(scenario) or scenario.transport != "datagram" or scenario.has_script:
        return frozenset()
    links = product((*servers, *scenario.client_names), servers)
    return frozenset(link for link in links if getattr(scenario.link_model(*link), rate))


def may_script(scenario: Scenario) -> bool:
    return _with_script(scenario, CalmVariants(scenario)) is not None


class Trick(NamedTuple):
    """Something that plots do, unless a scenario rules it out."""

    is_allowed: Callable[[Scenario], object]
    acts: tuple[Act, ...] = ()  # that need it


TRICKS = {
    "partitions": Trick(may_hide, (acts.hide, acts.seclude, acts.promote, acts.await_rival)),
    "lost or late messages": Trick(
        lambda scenario: may_hide(scenario) and lossy_links(scenario),
        (acts.lose, acts.withhold, acts.deafen, acts.delay_answers, acts.relay, acts.inform),
    ),
    "late duplicates": Trick(copied_links),
    "crashes": Trick(
        lambda scenario: "crash" in step_kinds(scenario),
        (acts.crash, acts.fell, acts.restart_witnesses, acts.restart_others),
    ),
    "pauses": Trick(
        lambda scenario: "pause" in step_kinds(scenario), (acts.pause, acts.doze, acts.suspend)
    ),
    "torn writes": Trick(may_split_writes),
    "scripted requests": Trick(may_script),
}
"""Their names complete "plots with …" in a report, and differ from those of the kinds of run."""


@once_per_scenario
def allowed_tricks(scenario: Scenario) -> list[str]:
    return [name for name, trick in TRICKS.items() if trick.is_allowed(scenario)]


def run_plots(table: PlotTable, search: StepFaults, seed: int) -> ShortRun:
    random = Random(seed, "plots")
    has_scripts = bool(table.scripts) and "scripted requests" in allowed_tricks(search.scenario)
    if has_scripts and (not table.rows or random.chance(2)):
        return _run_scripts(table._replace(rows={}), search, random, seed)
    table, longest_us = table._replace(scripts=()), search.longest_us(random, table.pace)
    keys = search.keys(random, table.pace, longest_us) | search.variants.even_times
    if search.has_early_sends and "unsaved" in table.rows and random.happens(SLOW_DISK_ODDS):
        keys |= _slow_disks(search.scenario)
    plan = search.plan(random, table.pace, longest_us)
    direct = partial(PlotDirector, plan=plan, repertoire=_repertoire(table, search, random))
    return search.run(search.variants.scenario_with(keys), direct, seed)


def _run_scripts(table: PlotTable, search: StepFaults, random: Random, seed: int) -> ShortRun:
    scripted, nemesis = _with_script(search.scenario, search.variants), search.nemesis
    assert scripted is not None, search.scenario.name
    longest_us = nemesis.lasts_us[1] * (SCRIPT_STRETCH if search.may_stretch else 1)
    plan = search.plan(random, table.pace, longest_us)._replace(
        from_us=nemesis.from_us, open_until_us=nemesis.until_us, end_us=nemesis.until_us
    )
    direct = partial(PlotDirector, plan=plan, repertoire=_repertoire(table, search, random))
    return search.run(scripted, direct, seed)


def _repertoire(table: PlotTable, search: StepFaults, random: Random) -> Repertoire:
    """Draw the part of a table that one run plays."""
    scenario = search.scenario
    tricks, barred = allowed_tricks(scenario), set[Act]()
    for name, trick in TRICKS.items():
        barred.update(() if name in tricks else trick.acts)
    barred.update(act for act in table.optional if random.chance(WITHOUT_ONE_IN))
    rows: dict[CueKind, CueRow] = {}
    for kind, row in table.rows.items():
        is_sure = not scenario.total_requests and kind in ("decision", "proposal")
        odds, plots = 10 if is_sure else random.choice(row.odds), _without(barred, row.plots)
        if odds and plots and (kind != "between writes" or "torn writes" in tricks):
            rows[kind] = row._replace(odds=(odds,), plots=plots)
    watched = set(rows)
    if any(acts.pause in plot for row in rows.values() for plot in row.plots):
        watched.add("task")  # it shows when chores are due
    interruptions = random.choice(table.interruptions)
    stops_messages = table.occasions is not None and "lost or late messages" in tricks
    return Repertoire(
        rows,
        random.shuffled(_without(barred, table.scripts))[:SCRIPTS_PER_RUN],
        random.choice(table.openings),
        interruptions if scenario.total_requests else SELF_DRIVEN_INTERRUPTIONS,
        table.occasions or Occasions(),
        watched,
        least_kept=1 + random.randrange(search.most_writes - 1) if table.aims_at_writes else 1,
        may_hide="partitions" in tricks,
        lossy=lossy_links(scenario) if stops_messages else (),
        copied=copied_links(scenario) if table.occasions is not None else (),
    )


def _without(barred: Collection[Act], plots: Iterable[Plot]) -> tuple[Plot, ...]:
    return tuple(plot for plot in plots if not any(act in barred for act in plot))


def _with_script(scenario: Scenario, variants: CalmVariants) -> Scenario | None:
    """Return a calm variant with quick messages and one scripted request, or None if the protocol
    or the user's keys rule that out.
    """
    usual = Scenario.named(scenario.definition.preset)
    given = (name for name in WORKLOAD if name.removesuffix("_us") in scenario.given_keys)
    is_changed = any(getattr(scenario, name) != getattr(usual, name) for name in given)
    may_stop = not {"pause", "partition"}.isdisjoint(step_kinds(scenario))
    has_clients = scenario.requests and scenario.names_asked
    if not (scenario.nemesis and may_stop and has_clients) or is_changed or scenario.faults:
        return None
    shortest_us, longest_us = scenario.nemesis.lasts_us
    wanted = {
        "nemesis": replace(scenario.nemesis, lasts_us=(shortest_us, SCRIPT_STRETCH * longest_us)),
        "drop": 0.0,
        "duplicate": 0.0,
    }
    if scenario.client_retries == "on":
        wanted["request_timeout_us"] = max(1, scenario.request_timeout_us // 4)
    keys = variants.even_times | {key: wanted[key] for key in wanted if key in variants.may_vary}
    if "delay" in keys:
        keys["delay"] = reshaped_delay(scenario, _MOSTLY_QUICK)
    first = Fault(0, "request", scenario.client_names[:1], asks=scenario.names_asked[-1])
    scripted = variants.scenario_with({"requests": 0, "faults": (first,)} | keys)
    return scripted if scripted.faults and not scripted.requests else None


def _slow_disks(scenario: Scenario) -> dict[str, Any]:
    """Return an `fsync` that is often slower than a round trip, unless the user has set one. It
    holds no node up for longer than the pauses of the scenario can.
    """
    nemesis = scenario.nemesis
    if not varies_fsync(scenario) or nemesis is None or "pause" not in nemesis.may_draw:
        return {}
    sample = quantile_function(scenario.fsync).sample
    low_us, high_us = sample(0), sample(ALL - 1)
    slow_us = min(SLOW_FSYNC_DELAYS * median_us(scenario.delay), nemesis.lasts_us[1])
    points = ((0.0, low_us), (0.7, high_us), (0.71, slow_us // 2), (1.0, slow_us))
    return {"fsync": Quantiles(points)} if slow_us // 2 > high_us else {}
