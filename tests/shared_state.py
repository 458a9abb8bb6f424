"""A module that all nodes share, with what it makes when it is imported."""

import queue
import threading
from select import select
from threading import Lock, local

__all__ = ["Lock", "local", "select"]


class Counted(local):
    def __init__(self):
        self.value = 0


LOCK, RLOCK, CONDITION = Lock(), threading.RLock(), threading.Condition()
SEMAPHORE, EVENT = threading.Semaphore(0), threading.Event()
QUEUE, SIMPLE_QUEUE = queue.Queue(), queue.SimpleQueue()
PLAIN, COUNTED = local(), Counted()
