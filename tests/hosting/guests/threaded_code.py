"""Small programs whose results do not depend on the order of their threads."""

import _thread
import fcntl
import http.server
import queue
import select
import selectors
import socket
import socketserver
import sys
import threading
import time
import urllib.request
import xmlrpc.client
import xmlrpc.server
from concurrent.futures import ThreadPoolExecutor, as_completed, wait
from contextlib import contextmanager
from pathlib import Path

SOON = 0.01
HERE = "127.0.0.1"


def started(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def error_of(function, *arguments, **options):
    try:
        return function(*arguments, **options)
    except Exception as error:  # noqa: BLE001 - it is the result
        return type(error).__name__


@contextmanager
def connected():
    with socket.create_server((HERE, 0)) as listener:
        near = socket.create_connection(listener.getsockname())
        with near, listener.accept()[0] as far:
            yield near, far


@contextmanager
def serving(server):
    with server:
        thread = started(server.serve_forever, SOON)
        yield server.server_address[1]
        server.shutdown()
        thread.join()


def locks():
    lock, again, total = threading.Lock(), threading.RLock(), [0]

    def add():
        for _ in range(5):
            with lock, again, again:
                before = total[0]
                time.sleep(0)
                total[0] = before + 1

    for thread in [started(add) for _ in range(3)]:
        thread.join()
    found = [total, error_of(lock.release), error_of(again.release), lock.acquire(), lock.locked()]
    found += [lock.acquire(blocking=False), lock.acquire(timeout=SOON)]
    found.append(error_of(lock.acquire, blocking=False, timeout=1))
    with again:
        started(lambda: found.extend([again.acquire(timeout=SOON), error_of(again.release)])).join()
    return found


def locks_as_signals():
    done = threading.Lock()
    done.acquire()
    waiter = started(done.acquire)
    threading.Timer(SOON, done.release).start()
    waiter.join()
    _thread.start_new_thread(done.release, ())
    done.acquire()
    done.release()
    return done.locked()


def conditions():
    changed, event, barrier = threading.Condition(), threading.Event(), threading.Barrier(3)
    places, slots = [], threading.BoundedSemaphore(1)

    def arrive():
        event.wait()
        place = barrier.wait()
        with slots, changed:
            places.append(place)
            changed.notify_all()

    for _ in range(3):
        started(arrive)
    found = [event.wait(SOON), event.wait(0), error_of(changed.wait), error_of(changed.notify)]
    event.set()
    with changed, changed:
        changed.wait_for(lambda: len(places) == 3)
    return found, sorted(places)


def queues():
    small, simple = queue.Queue(1), queue.SimpleQueue()

    def double():
        for number in iter(small.get, None):
            simple.put(2 * number)
            small.task_done()

    found = [error_of(small.get, timeout=SOON), error_of(simple.get, timeout=SOON)]
    thread = started(double)
    for number in range(4):
        small.put(number)
    small.join()
    small.put(None)
    thread.join()
    return found, [simple.get() for _ in range(4)]


def pools():
    go = threading.Event()
    with ThreadPoolExecutor(2) as pool:
        slow, failing = pool.submit(go.wait), pool.submit(int, "x")
        found = [error_of(slow.result, SOON), error_of(failing.result)]
        go.set()
        futures = [pool.submit(pow, 2, number) for number in range(4)]
        found += [sorted(one.result() for one in as_completed(futures)), len(wait(futures).done)]
        found.append(list(pool.map(abs, (-1, -2))))
    return found, error_of(pool.submit, int)


def lives():
    go, found = threading.Event(), []
    thread = threading.Thread(target=lambda: go.wait() and sys.exit(1), name="other")
    found += [thread.is_alive(), thread.ident, error_of(thread.join)]
    thread.start()
    thread.join(SOON)
    found += [thread.is_alive(), error_of(thread.start), thread in threading.enumerate()]
    found += [thread.ident == threading.get_ident(), error_of(threading.current_thread().join)]
    go.set()
    thread.join()
    return found, thread.is_alive(), "other" in repr(thread)


def own_values():
    class Named(threading.local):
        def __init__(self, first, *, second):
            self.names = [first, second]
            made.append(None)

    made, found = [], []
    plain, named = threading.local(), Named("a", second="b")
    plain.value = 1
    named.names.append("main")

    def look():
        found.extend([hasattr(plain, "value"), named.names, vars(plain).copy()])
        plain.value = 2

    started(look).join()
    return found, plain.value, named.names, len(made)


def busy_loops():
    flags = []
    threading.Timer(SOON, flags.append, [1]).start()
    while not flags:
        pass
    with connected() as (near, far):
        near.setblocking(False)
        threading.Timer(SOON, far.send, [b"x"]).start()
        while (data := error_of(near.recv, 1)) == "BlockingIOError":
            pass
    return data


def timeouts():
    with connected() as (near, far), socket.create_server((HERE, 0)) as listener:
        near.settimeout(SOON)
        listener.settimeout(SOON)
        listener.set_inheritable(True)  # as werkzeug does
        found = [listener.get_inheritable(), error_of(near.recv, 1), error_of(listener.accept)]
        near.settimeout(None)
        far.send(b"a")
        threading.Timer(SOON, far.send, [b"b"]).start()
        address = listener.getsockname()
        found.append(near.recv(2, socket.MSG_WAITALL))
    return found, error_of(socket.create_connection, address, 1)


def polls():
    near, far = socket.socketpair()
    with near, far, selectors.DefaultSelector() as selector:
        poll = select.poll()
        poll.register(near, select.POLLIN)
        selector.register(near, selectors.EVENT_READ)
        found = [select.select([near], [], [], SOON), poll.poll(1), selector.select(SOON)]
        for call in (lambda: select.select([near], [], [])[0], poll.poll, selector.select):
            threading.Timer(SOON, far.send, [b"x"]).start()
            found += [len(call()), near.recv(1)]
    return found


def ended_waits():
    found = []
    with connected() as (near, _), socket.create_server((HERE, 0)) as listener:
        for one, call in ((near, lambda: near.recv(1)), (listener, listener.accept)):
            threading.Timer(SOON, one.shutdown, [socket.SHUT_RDWR]).start()
            found.append(error_of(call))
    return found


def closed_reader():
    with connected() as (near, far):
        file, found = near.makefile("rb"), []
        reader = started(lambda: found.append(file.readline()))
        time.sleep(10 * SOON)
        threading.Timer(SOON, far.send, [b"line\n"]).start()
        file.close()
        reader.join()
        with far.makefile("rw") as both, near.makefile() as text:
            print("text", file=both, flush=True)
            return found, file.closed, text.readline()


def file_locks():
    with Path("lock").open("w") as first, Path("lock").open("w") as second:
        fcntl.flock(first, fcntl.LOCK_EX)
        found = []
        waiter = started(lambda: found.append(fcntl.flock(second, fcntl.LOCK_EX)))
        time.sleep(SOON)
        found.append("unlock")
        fcntl.flock(first, fcntl.LOCK_UN)
        waiter.join()
    return found


def datagrams():
    class Echo(socketserver.DatagramRequestHandler):
        def handle(self):
            self.wfile.write(self.rfile.read().upper())

    server = socketserver.ThreadingUDPServer((HERE, 0), Echo)
    with serving(server) as port, socket.socket(type=socket.SOCK_DGRAM) as one:
        one.sendto(b"ping", (HERE, port))
        return one.recv(9)


def web():
    class Page(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(self.path.encode())

        def log_message(self, *_):
            pass

    with serving(http.server.ThreadingHTTPServer((HERE, 0), Page)) as port:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{HERE}:{port}/page", timeout=9) as answer:
            return answer.status, answer.read()


def remote_calls():
    server = xmlrpc.server.SimpleXMLRPCServer((HERE, 0), logRequests=False)
    server.register_function(pow)
    with serving(server) as port, xmlrpc.client.ServerProxy(f"http://{HERE}:{port}") as proxy:
        return proxy.pow(2, 5), error_of(proxy.other)


PROGRAMS = (
    "locks", "locks_as_signals", "conditions", "queues", "pools", "lives", "own_values",
    "busy_loops", "timeouts", "polls", "ended_waits", "closed_reader", "file_locks", "datagrams",
    "web", "remote_calls",
)  # fmt: skip
