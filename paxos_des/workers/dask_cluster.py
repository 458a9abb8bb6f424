"""Dask as an executor, for work that needs more than one machine."""

import logging
import os
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Executor
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any

lazy import dask.config
lazy import distributed
lazy from distributed.comm import CommClosedError

from paxos_des.errors import InputError, NotSimulatedError, short_repr
from paxos_des.support.child_processes import ignore_sigint_in_children
from paxos_des.support.extras import require_packages

CONNECT_S = 5.0
"""The time that a scheduler has to answer."""
WATCH_EVERY_S = 1.0
GREETING_BYTES_MAX = 65_536
_HASH_SEED = "PYTHONHASHSEED"


def requested_executor(
    address: str | None, jobs: int | None, tell: Callable[[str], object]
) -> AbstractContextManager[Executor | None]:
    """Give the executor that `--dask` and `--jobs` ask for; None without `--dask`."""
    if address is None:
        return nullcontext()
    if address != "local" and jobs is not None:
        message = "--jobs: expected --dask local or no --dask: a cluster has its own processes"
        raise InputError(message)
    return dask_executor(address, jobs or os.process_cpu_count() or 1, tell)


def count_workers(executor: Any, max_seconds: float | None = None) -> int:  # noqa: ANN401 - Dask has no types
    """Return the number of workers behind a Dask executor, waiting until there is one."""
    if not executor._client.nthreads():
        try:
            executor.submit(int).result(max_seconds)  # a task makes an adaptive cluster scale up
        except TimeoutError:
            message = "no worker joined the Dask cluster within --max-seconds, so nothing was run"
            raise NotSimulatedError(message) from None
    return max(1, len(executor._client.nthreads()))


@contextmanager
def dask_executor(
    address: str, jobs: int, tell: Callable[[str], object] = str
) -> Iterator[Executor]:
    """Connect to a Dask scheduler; with the address `local`, start a cluster of `jobs` processes.
    `tell` is called with a sentence whenever the cluster is without workers.

    Raises
    ------
    InputError
        If Dask is not installed, no scheduler responds, or the connection to it is lost.
    """
    require_packages("--dask", "distributed")
    logging.disable(logging.CRITICAL)  # Dask logs what it also raises
    try:
        with ignore_sigint_in_children():
            cluster = _local_cluster(jobs) if address == "local" else None
        with nullcontext() if cluster is None else cluster:
            if cluster is None:
                client = _connect(address)
            else:
                client = distributed.Client(cluster, set_as_default=False)
            with client, _reporting_lost_scheduler(client), _watching(client, tell):
                yield client.get_executor(pure=False)
    finally:
        logging.disable(logging.NOTSET)


def _local_cluster(jobs: int) -> Any:  # noqa: ANN401 - Dask has no types
    """Start workers with the hash seed of this process, so that sets have the same order."""
    given = os.environ.get(_HASH_SEED)
    settings = {}
    if given:
        # Dask replaces the string "0" with its own seed, and the environment overrides its config.
        os.environ[_HASH_SEED] = "00" if given == "0" else given
        settings[f"distributed.nanny.pre-spawn-environ.{_HASH_SEED}"] = os.environ[_HASH_SEED]
    make_cluster = distributed.LocalCluster  # importing it adds the defaults that `settings` change
    try:
        with dask.config.set(settings):
            return make_cluster(
                n_workers=jobs, threads_per_worker=1, processes=True, host="127.0.0.1",
                dashboard_address=None, memory_limit=None, silence_logs=logging.CRITICAL,
            )  # fmt: skip
    finally:
        if given is None:
            os.environ.pop(_HASH_SEED, None)
        else:
            os.environ[_HASH_SEED] = given


@contextmanager
def _reporting_lost_scheduler(client: Any) -> Iterator[None]:  # noqa: ANN401 - Dask has no types
    """Name the scheduler if it is gone. What Dask raises depends on the call that notices."""
    address = client.scheduler.address
    try:
        yield
    except Exception as error:
        if client.status == "running" and not isinstance(error, CommClosedError | CancelledError):
            raise
        message = f"--dask: lost the connection to the scheduler at {address}"
        raise InputError(message) from None


@contextmanager
def _watching(client: Any, tell: Callable[[str], object]) -> Iterator[None]:  # noqa: ANN401 - Dask has no types
    ended = threading.Event()

    def watch() -> None:
        had_workers = True
        with suppress(Exception):  # the scheduler is gone: the tasks report it
            while not ended.wait(WATCH_EVERY_S):
                has_workers = bool(client.nthreads())
                if had_workers and not has_workers:
                    tell(f"waiting for workers: start `dask worker {client.scheduler.address}`")
                had_workers = has_workers

    threading.Thread(target=watch, daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def _connect(address: str) -> Any:  # noqa: ANN401 - Dask has no types
    try:
        if address.startswith("tcp:") or "://" not in address:
            _check_greeting(*distributed.comm.get_address_host_port(address))
        return distributed.Client(address, timeout=CONNECT_S, set_as_default=False)
    except (OSError, ValueError) as error:
        message = (
            f"--dask {short_repr(address)}: expected `local` or the address of a Dask scheduler, "
            f"e.g. tcp://127.0.0.1:8786, got an error: {error}"
        )
        raise InputError(message) from None


def _check_greeting(host: str, port: int) -> None:
    """Check that a scheduler listens at an address, and not for example its dashboard, for whose
    greeting Dask would wait forever. A scheduler first sends how long its greeting is.
    """
    with socket.create_connection((host, port), CONNECT_S) as connection:
        size = int.from_bytes(connection.recv(8, socket.MSG_WAITALL), "little")
    if not 0 < size < GREETING_BYTES_MAX:
        message = "a different service is listening there"
        raise ValueError(message)
