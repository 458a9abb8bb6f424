"""A trace that another program has saved again."""

import json

from shell import in_process

from paxos_des import Scenario, simulate


def test_sorted_keys_and_empty_lines_do_not_change_what_is_found(tmp_path):
    path = tmp_path / "run.jsonl"
    run = simulate(Scenario.named("duel").replace(protocol="accept-below-promise"), seed=0)
    run.trace.save(path)
    events = map(json.loads, path.read_text().splitlines())
    path.write_text("".join(json.dumps(one, sort_keys=True) + "\n\n" for one in events))

    assert json.loads(in_process("check", str(path), "--json")[1])["verdicts"] == run.verdicts
    assert f"{run.first_violation.check} is violated" in in_process("show", str(path))[1]
