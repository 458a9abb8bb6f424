"""What the guide lists as not running ends a run as unknown, at the line that uses it."""

import multiprocessing
import ssl
import sys
from importlib import import_module, invalidate_caches
from pathlib import Path

import pytest
from programs import results_of

from paxos_des.errors import NotSimulatedError


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Runs one line in a library."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)

    def run(line, imports="multiprocessing, socket, ssl"):
        Path("guest.py").write_text(f"import {imports}\ndef main():\n    {line}\n")
        invalidate_caches()
        return results_of(lambda _: import_module("guest").main(), ["guest"])

    return run


def refused(what):
    return pytest.raises(NotSimulatedError, match=rf"uses {what}, .*\(guest.py, line 3, in main")


CONTEXT = "ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)"


@pytest.mark.parametrize(
    ("line", "what"),
    [
        (f"{CONTEXT}.wrap_socket(socket.socket(), True)", "TLS"),
        (f"{CONTEXT}.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), True)", "TLS"),
        (f"open('own.pem', 'w').close(); {CONTEXT}.load_cert_chain('own.pem')", "TLS"),
        ("multiprocessing.Process().start()", "a process of multiprocessing"),
        ("multiprocessing.Semaphore(0).acquire(timeout=1)", "a wait for a lock of multiprocessing"),
        ("with multiprocessing.Semaphore(0): pass", "a wait for a lock of multiprocessing"),
    ],
)
def test_parts_of_the_standard_library_are_refused(host, line, what):
    real = dict(vars(ssl.SSLContext))
    with refused(what):
        host(line)
    assert vars(ssl.SSLContext) == real
    assert not multiprocessing.active_children()


def test_a_free_lock_of_multiprocessing_and_an_unused_context_of_tls_work(host):
    assert host(f"with multiprocessing.Lock(): return bool({CONTEXT})") == [True]


@pytest.mark.parametrize(
    ("package", "call", "what"),
    [
        ("zmq", "Context().socket(zmq.REP)", "ZeroMQ"),
        ("grpc", "server(None)", "gRPC"),
        ("grpc", "aio.server()", "gRPC"),
        ("uvloop", "new_event_loop()", "uvloop"),
        ("uvloop", "run(None)", "uvloop"),
        ("gevent", "sleep(0)", "gevent"),
    ],
)
@pytest.mark.extras
def test_a_package_with_compiled_sockets_can_be_imported_but_not_used(host, package, call, what):
    import_module(package)
    with refused(what):
        host(f"{package}.{call}", imports=package)


def test_a_package_is_refused_while_a_node_first_imports_it(host, tmp_path, monkeypatch):
    (tmp_path / "uvloop.py").write_text("class Loop: pass")
    (tmp_path / "shared.py").write_text("import uvloop; uvloop.Loop()")
    monkeypatch.delitem(sys.modules, "uvloop", raising=False)
    try:
        with pytest.raises(NotSimulatedError, match=r"uses uvloop, .*\(shared.py, line 1"):
            host("import shared")
        assert import_module("uvloop").Loop()
    finally:
        sys.modules.pop("uvloop", None)


@pytest.mark.parametrize(
    "start", ["threading.Thread(target=int).start()", "_thread.start_new_thread(int, ())"]
)
def test_the_import_of_a_shared_module_starts_no_real_thread(host, tmp_path, start):
    (tmp_path / "starts.py").write_text(f"import _thread, threading; {start}")

    with pytest.raises(NotSimulatedError, match=r"uses a thread, .*\(starts.py, line 1"):
        host("import starts")
