"""A module that all nodes share, with what it makes when it is imported."""

import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from select import select
from threading import Lock, current_thread, get_ident, local
from types import SimpleNamespace

__all__ = ["Lock", "current_thread", "get_ident", "local", "select"]


class Counted(local):
    def __init__(self):
        self.value = 0


LOCK, RLOCK, CONDITION = Lock(), threading.RLock(), threading.Condition()
SEMAPHORE, EVENT = threading.Semaphore(0), threading.Event()
QUEUE, SIMPLE_QUEUE = queue.Queue(), queue.SimpleQueue()
STORED = SimpleNamespace(acquire=LOCK.acquire, release=LOCK.release)
POOL = ThreadPoolExecutor(1)
PLAIN, COUNTED = local(), Counted()
