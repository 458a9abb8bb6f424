"""Makes and repeats saved runs, in any release: see `checkouts.call_in`."""

import io
import warnings
from contextlib import nullcontext, redirect_stdout
from functools import cache
from importlib import import_module
from unittest.mock import patch

from paxos_des import Scenario, simulate
from paxos_des.cli.main import main
from paxos_des.failure import Failure, tokens
from paxos_des.shrink.shrink import shrink

SEEDS_MAX, SHRINK_RUNS = 2_000, 40
simulate_once = cache(simulate)  # the forms of a failure have the same run


def scenario_of(case):
    start = Scenario.load(case["file"]) if "file" in case else Scenario.named(case["preset"])
    return start.replace(**case["keys"])


def outcome(run):
    violation = run.first_violation
    return {"check": violation and violation.check, "digest": run.digest}


def run_seeds(cases):
    return [outcome(simulate(scenario_of(case), seed=case["seed"])) for case in cases]


def run_programs(cases):
    """Return the outcome of each case, and how often `outside_state.py` has counted a call."""
    found = []
    for case in cases:
        module = import_module("outside_state")
        module.CALLS.clear()
        protocol = module.PROTOCOLS[case["name"]]
        scenario = Scenario.named(case["preset"]).replace(protocol=protocol, **case["keys"])
        run = simulate(scenario, seed=case["seed"])
        found.append(outcome(run) | {"verdict": run.verdict, "calls": len(module.CALLS)})
    return found


def save_failures(cases):
    """Save the first failure of each case in all forms. Return each with its check and digest."""
    saved, tokens.TOKEN_MAX = [], 10**6
    for number, case in enumerate(cases):
        scenario, seeds = scenario_of(case), range(case["seed"], case["seed"] + SEEDS_MAX)
        runs = (simulate(scenario, seed=seed) for seed in seeds)
        run = next(run for run in runs if run.verdict == "violated")
        run.trace.save(f"{number}.jsonl")
        saved.append({"form": "trace", "text": f"{number}.jsonl", "check": None, "digest": None})
        found = Failure.of(scenario, run.schedule, run.first_violation.check, {"seed": run.seed})
        small = shrink(tokens.failure_of(tokens.token_of(found)), runs_max=SHRINK_RUNS).failure
        for file, failure in ((f"{number}.json", found), (f"{number}-shrunk.json", small)):
            failure.save(file)
            texts = {"file": file, "token": tokens.token_of(failure)}
            texts["example"] = repr(failure.replay())
            known = {"check": failure.check, "digest": failure.digest}
            saved += [{"form": form, "text": text, **known} for form, text in texts.items()]
        if small.original is not None:
            saved.append({"form": "original", "text": file, **outcome(small.original.replay())})
    return saved


def repeat_all(saved, other_rules):
    repeated = []
    for one in saved:
        with warnings.catch_warnings(record=True, action="always") as warned:
            found = repeat(one["form"], one["text"], other_rules)
        asks = any("took today's rules" in str(warning.message) for warning in warned)
        repeated.append(found | {"asks_for_rules": asks})
    return repeated


def repeat(form, text, other_rules):
    """Return the outcome of a saved run, and how it would go with other rules."""
    if form == "trace":  # `show` refuses to draw a run that differs from its trace
        # The drawing itself takes seconds, so only the first trace gets one.
        drawing = nullcontext() if text == "0.jsonl" else patch("paxos_des.Run.picture")
        with redirect_stdout(io.StringIO()), drawing:
            code = main(["show", text, "--svg", "run.svg"])
        return {"check": None, "digest": None if code == 0 else f"exit code {code}"}
    if form == "example":
        run = eval(text, {"Scenario": Scenario, "simulate": simulate})  # noqa: S307 - our own code
    else:
        failure = tokens.failure_of(text) if form == "token" else Failure.load(text)
        failure = failure.original if form == "original" else failure
        failure.save("again.json")
        run = Failure.load("again.json").replay()
        assert run.digest == failure.replay().digest, "it differs when it is saved again"
    other = simulate_once(
        run.scenario.replace(**other_rules), schedule=run.overrides, checks=run.checks
    )
    return outcome(run) | {
        "differs_with_other": other.digest != run.digest,
        "fits_other": not other.unused_overrides and other.verdict,
    }
