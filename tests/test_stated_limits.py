"""The tables of limits in the manual have the numbers that the code enforces."""

import re
from inspect import signature
from pathlib import Path
from pkgutil import resolve_name

from paxos_des import Scenario
from paxos_des.search.exploring.exploration import explore

MIB, SECOND_US = 2**20, 10**6
PAGE = Path(__file__).parents[1] / "docs/limits.md"


def constants(module, *names):
    return [resolve_name(f"paxos_des.{module}:{name}") for name in names]


def scaled(module, name, unit):
    return constants(module, name)[0] / unit


def highest(key):
    return (
        resolve_name("paxos_des.scenario.keys:CommonKeys").__annotations__[key].__metadata__[0].le
    )


def enforced_limits():
    defaults, exploring = Scenario(), signature(explore).parameters
    value_bytes, *of_values = constants(
        "node.values.limits", "VALUE_BYTES_MAX", "ITEM_BYTES", "CHAIN_LEVELS_MAX", "DOUBLINGS_MAX"
    )
    data_mib = scaled("support.text", "DATA_BYTES_MAX", MIB)
    return {
        "one handler": [defaults.handler_cpu_limit_us / SECOND_US],
        "messages or actions per simulated second": [defaults.event_limit],
        "a node, without time passing": [
            *constants("node.runtime.runtime", "AT_ONCE_MAX"),
            *constants("sim.node_env.env_processes", "YIELDS_MAX", "STARTS_MAX"),
            *constants("sim.node_env.node_environment", "EVENTS_MAX"),
        ],
        "a message, write, result, event or learned value": [value_bytes, of_values[0]],
        "a larger chain of shared blocks": [
            value_bytes / constants("node.values.shared_parts", "GAIN_MIN")[0],
            *of_values[1:],
        ],
        "an integer in such a value": constants("node.values.limits", "DIGITS_MAX"),
        "an integer slot": constants("node.runtime.runtime", "INDEX_END"),
        "scenario, plan": [
            *constants("scenario.parse", "BYTES_MAX", "TEXT_MAX"),
            scaled("scenario.parse", "DURATION_US_MAX", 365 * 86_400 * SECOND_US),
        ],
        "cluster": [
            *constants("scenario.groups", "_NODES_MAX"),
            highest("clients"),
            highest("requests"),
        ],
        "sweep": constants("sweep.plan", "POINTS_MAX", "RUNS_MAX"),
        "`random_failures`": [scaled("sim.delays", "DELAY_US_MAX", 365 * 86_400 * SECOND_US)],
        "downtime per year": [
            *constants("sweep.long_run.assumptions", "NODES_MAX", "RATE_MAX"),
            *constants("sweep.long_run.outage_listing", "EVENTS_MAX"),
            *constants("sweep.long_run.loaded_trial", "LOADED_EVENTS"),
        ],
        "failure file": [
            *constants("support.file_formats", "BYTES_MAX"),
            *constants("search.failures.tokens", "_BYTES_MAX"),
        ],
        "its scenario": constants(
            "search.failures.size_limits",
            *("REQUESTS_MAX", "LINKS_MAX", "STEPS_MAX", "MATCHES_MAX", "ITEMS_MAX"),
        ),
        "replay, HTML report": [
            *constants("search.failures.size_limits", "ENTRIES_MAX", "ENCODED_MAX"),
            *constants("cli.files", "CPU_SECONDS_MAX"),
        ],
        "trace": [scaled("cluster.trace_reader", "LINE_MAX", MIB)],
        "client history": [data_mib],
        "linearizability search": [
            *constants("checks.linearizability.checker", "HISTORY_MAX", "STEPS_MAX"),
            *constants("checks.linearizability.own_model", "NEXT_STATES_MAX"),
        ],
        "measured delay": [
            data_mib,
            *constants("sim.delays", "SAMPLES_MAX", "MEASURED_MAX"),
            *constants("scenario.measured.prometheus", "_LINES_MAX"),
            scaled("scenario.parse", "MEASURED_US_MAX", SECOND_US),
        ],
        "latency matrix": [
            scaled("scenario.measured.matrix_file", "BYTES_MAX", MIB),
            *constants("scenario.measured.matrix_file", "CITIES_MAX", "_ROWS_MAX"),
        ],
        "nesting in files": constants("support.text", "NESTING_MAX"),
        "`explore`, by default": [
            exploring[key].default for key in ("max_seconds", "max_memory_mib")
        ],
        "hosted library": [
            scaled("hosting.files.file_system", "_FILE_BYTES_MAX", 1024 * MIB),
            *constants("hosting.network.sockets", "DATAGRAM_BYTES_MAX"),
        ],
        "TLA+ export": constants("paxos.view.tla", "_ACCEPTORS_MAX", "_STEPS_MAX"),
    }


def test_the_manual_states_the_enforced_limits():
    tables = PAGE.read_text().partition("## Runs")[2].partition("## Platforms")[0]
    stated = {}
    for subject, limits in re.findall(r"^\| (.+) \| (.*\d.*) \|$", tables, re.MULTILINE):
        stated[subject] = [int(one.replace(",", "")) for one in re.findall(r"\d[\d,]*", limits)]

    assert stated == enforced_limits()
