"""Work on a caller's executor or a Dask cluster ends cleanly, whatever happens to the cluster."""

import os
import socket
import subprocess
import sys
from concurrent.futures import Executor, Future

import pytest
from shell import assert_refuses, in_process

from paxos_des.errors import InputError
from paxos_des.workers.dask_cluster import dask_executor
from paxos_des.workers.pool import worker_pool

pytestmark = pytest.mark.spawn


class Idle(Executor):
    def submit(self, *_):
        return Future()


@pytest.fixture
def empty_cluster():
    import distributed  # noqa: PLC0415 - only slow tests have it

    with distributed.LocalCluster(
        n_workers=0, processes=False, protocol="tcp", host="127.0.0.1",
        dashboard_address="127.0.0.1:0",
    ) as cluster:  # fmt: skip
        yield cluster


@pytest.mark.smoke
def test_an_interrupt_cancels_the_tasks_left_on_the_callers_executor():
    with pytest.raises(KeyboardInterrupt), worker_pool(abs, [], 1, Idle()) as submit:  # noqa: PT012
        futures = [submit(task) for task in range(3)]
        futures[1].set_result(1)
        raise KeyboardInterrupt

    assert [future.cancelled() for future in futures] == [True, False, True]


@pytest.mark.extras
def test_a_killed_dask_worker_is_an_input_error():
    from distributed import KilledWorker  # noqa: PLC0415 - only slow tests have it

    error = KilledWorker("task", None, 0)
    with pytest.raises(InputError, match="lost a worker"), worker_pool(abs, [], 1, Idle()):
        raise error


@pytest.mark.extras
def test_a_local_cluster_has_our_hash_seed_and_ignores_a_configured_scheduler(
    empty_cluster, monkeypatch
):
    import dask.config  # noqa: PLC0415 - only slow tests have it

    monkeypatch.setenv("PYTHONHASHSEED", "0")
    expected = int(subprocess.check_output([sys.executable, "-c", "print(hash('node-0'))"]))

    with (
        dask.config.set({"scheduler-address": empty_cluster.scheduler_address}),
        dask_executor("local", 1) as executor,
    ):
        assert executor.submit(hash, "node-0").result() == expected
        assert os.environ["PYTHONHASHSEED"] == "0"


@pytest.mark.extras
@pytest.mark.parametrize("command", ["fuzz duel", "sweep --vary drop=0 --quick"])
def test_a_lost_scheduler_is_named(empty_cluster, command, monkeypatch):
    address = empty_cluster.scheduler_address
    monkeypatch.setattr("paxos_des.cli.console.Progress.tell", lambda *_: empty_cluster.close())

    assert_refuses(f"scheduler at {address}", in_process(*command.split(), "--dask", address))


@pytest.mark.extras
def test_max_seconds_ends_the_wait_for_workers(empty_cluster):
    address = empty_cluster.scheduler_address

    code, _, complaint = in_process("fuzz", "duel", "--max-seconds", "0.1", "--dask", address)

    assert code == 3
    assert "no worker joined" in complaint


@pytest.mark.extras
def test_an_address_without_a_scheduler_is_rejected():
    with socket.socket() as closed_port:
        closed_port.bind(("127.0.0.1", 0))
        address = f"tcp://127.0.0.1:{closed_port.getsockname()[1]}"
        command = "sweep", "--vary", "drop=0", "--dask", address

        assert_refuses("address of a Dask scheduler", in_process(*command))
        assert_refuses("--jobs", in_process(*command, "--jobs", "2"))
