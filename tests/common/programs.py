"""Runs a function as the `main` of a Program."""

from inspect import iscoroutine

from paxos_des import Program, Scenario, simulate
from paxos_des.cluster.run import require_simulated


def scenario_of(kind, **keys):
    usual = {"nodes": 1, "requests": 0, "horizon": "5s", "stop_when": "horizon"}
    return Scenario(protocol=kind, **usual | {"transport": "ordered"} | keys)


def results_of(function, packages=(), seed=0, **keys):
    """Return what a function of a node has returned, in each life of each node."""
    results = []

    class Host(Program):
        async def main(self):
            result = function(self)
            results.append(await result if iscoroutine(result) else result)

    Host.packages = tuple(packages)
    # Looking for hidden state would repeat the run, and add to the results.
    run = simulate(scenario_of(Host, **keys), seed=seed, ignore="hidden-state")
    found = results[:]
    require_simulated(run)
    assert run.first_violation is None, run.first_violation.message
    return found


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except (OSError, ValueError, TypeError, IndexError) as error:
        return type(error).__name__, getattr(error, "errno", None)
