"""Reads the tables of earlier sweeps.

Tables of version 1 have no provenance, and count a request's time from when it was sent. In
version 2, `warm_up` is always a time. Up to version 3, points have no `group_sizes`. Up to
version 4, `late_by_timeout` and `timeout_wait_us` are inferred from one run, and `client_retry_us`
includes the wait for earlier slots. Up to version 5, latencies include the client's own disk.
Up to version 6, the numbers of a run are wrong if a client is down. Up to version 9, a custom
protocol's `quorum_up` depends on its replies. In version 10, a row with an `early_retry_violation`
comes from a second run. Up to version 10, `may_hide_outages` needs the provenance.
Up to version 11, the numbers include the start-up. Version 11 has each run's `found_connections`.
In version 12, the load may start in step with a timer, and custom metrics include the warm-up.

These are the other additions, by version and the release that first wrote it:

- 3 (0.4): the measured time of each run.
- 4 (0.5): `primary_failed`, `start_up_bias`.
- 5 (0.6): `no_answer_is_open` is true only if the longest wait is the last.
- 6 (0.7): `burst_bias`; `throughput` is measured between bursts.
- 7 (0.8): `unobserved`, `clients_down_us`, `no_client_us`, `stopped_clients`, `ends_in_outage`,
  `queue_grows`; `no_answer_us` excludes the client's disk and reconfigurations.
- 8 (0.9): `decided`, `first_decision_us`, `missed_marks`, `revived_nodes`.
- 9 (0.11): `blocked_us`, `redirected`; `made_with`, `diagnose`, `first_primary` in the provenance.
- 10 (0.12): `answered_without_quorum`, `start_up_latency_us`, `retry_bias`, `leader_not_asked`;
  `numeric_metrics` in the provenance.
- 11 (0.13): `unknown_reason`, `may_hide_outage`, `may_miss_leader`; `checks` in the provenance.
- 14 (0.17): `client_names`.
"""

import json
from collections.abc import Container, Iterable, Mapping
from fnmatch import fnmatchcase
from typing import Any

from paxos_des.checks.check import INVARIANTS
from paxos_des.checks.suite import CHECKS, PAXOS_CHECKS, leaves_own_checks_on
from paxos_des.support.diagnostics import Diagnostic, warn


def current_provenance(origin: Mapping[str, Any]) -> dict[str, Any]:
    """Return a provenance whose points have the entries that later versions added."""
    for point in origin.get("points", ()):
        point.setdefault("declines_clients", True)  # a sweep accepted any run without clients
        if "first_primary" not in point:  # only the name of a custom protocol contains a colon
            point["first_primary"] = ":" not in (origin["scenario"] | point["changes"])["protocol"]
    lacks_lost_write = str(origin.get("version")).startswith(("0.13.", "0.14."))
    if lacks_lost_write and set(origin.get("checks") or ()) == set(PAXOS_CHECKS):
        return {**origin, "checks": list(CHECKS)}  # they meant all checks, including invariants
    is_exact = lacks_lost_write or str(origin.get("version")).startswith("0.15.")
    checks = origin.get("checks") or ()
    if is_exact and leaves_own_checks_on(checks) and not set(checks) >= set(PAXOS_CHECKS):
        return {**origin, "checks": [*checks, INVARIANTS]}  # no declared invariant was checked
    return dict(origin)


def keys_of_row(keys: Mapping[str, Any], row: Mapping[Any, Any]) -> dict[str, Any]:
    """Return the scenario keys with which a row was measured, given those of its point."""
    if isinstance(cell := row.get("found_connections"), str):
        return {**keys, "connections": json.loads(cell)}
    return dict(keys)


def warn_of_wrong_numbers(
    columns: Container[str], scenarios: Iterable[Mapping[str, Any]], where: str
) -> None:
    if "unobserved" not in columns and any(map(may_stop_clients, scenarios)):
        text = "an earlier version made this table, and its numbers are wrong if a client was down"
        warn(Diagnostic("biased-measurement", where, f"{where}: {text}; run the sweep again"))


def may_stop_clients(keys: Mapping[str, Any]) -> bool:
    """Whether a scenario may crash or pause a client, as far as its keys tell."""
    stopping = ("crash", "crash-loop", "pause")
    targets = [one.get("node") for one in keys.get("random_failures", ())]
    for fault in keys.get("faults", ()):
        targets += [fault[kind] for kind in stopping if kind in fault]
    regions = keys.get("regions", ())
    rules = regions.items() if isinstance(regions, dict) else regions
    names = [f"client-{number}" for number in range(keys.get("clients", 1))]
    names += [region for nodes, region in rules if any(fnmatchcase(it, nodes) for it in names)]
    is_named = any(fnmatchcase(name, str(target)) for name in names for target in targets)
    nemesis = keys.get("nemesis", "none")
    if is_named or nemesis == "none":
        return is_named
    kinds = nemesis.get("kinds", "all")
    enabled = stopping if isinstance(kinds, str) else kinds
    return any(kind in enabled and kind not in nemesis.get("without", ()) for kind in stopping)
