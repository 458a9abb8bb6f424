"""A search repeats a run with aimed faults only if its failure is new, or is saved."""

from contextlib import closing

import pytest

from experiments.bench.starter_bugs import starter
from experiments.detection.search import Job, config_of
from paxos_des.cluster.attempt import Attempt
from paxos_des.search import Failure
from paxos_des.search.fuzzing.worker import Worker

pytestmark = pytest.mark.usefixtures("no_fresh_process")


@pytest.mark.quality
def test_a_later_failure_is_saved_with_its_faults(tmp_path, monkeypatch):
    path = tmp_path / "forgetful.py"
    path.write_text(starter("a restart erases the promise"), encoding="utf-8")
    deferred, replayable = [], Attempt.replayable

    def noting(attempt):
        deferred.append(attempt.in_full is not None)
        return replayable(attempt)

    monkeypatch.setattr(Attempt, "replayable", noting)
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.SAVED_AT_LEAST", 4)
    config = config_of(Job({"protocol": str(path), "liveness_deadline": "none"}, seconds=1))
    with closing(Worker(config)) as worker:
        saved = [one for one in worker.try_seeds(range(32)).findings if one.replay]
        failures = [worker.repeat(one) for one in saved]

    assert any(deferred)
    assert len(saved) == len(deferred)
    assert all(isinstance(one, Failure) for one in failures)
