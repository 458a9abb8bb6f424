"""A library with threads. Unless it is careful, it issues a number twice, or deadlocks."""

import queue
import socket
import threading
import time
from contextlib import nullcontext


class Desk:
    def __init__(self, is_careful):
        self._is_careful, self._issued = is_careful, 0
        self._locks = threading.Lock(), threading.Lock()
        for function in (self._listen, self._nap, self._work):
            threading.Thread(target=function).start()

    def _listen(self):
        socket.create_server(("localhost", 80)).accept()

    def _nap(self):
        while True:
            time.sleep(1)

    def _work(self):
        queue.Queue().get()

    def issue(self):
        with self._locks[0] if self._is_careful else nullcontext():
            number = self._issued
            self._issued = number + 1
        return number

    def swap(self, first):
        first = 0 if self._is_careful else first
        with self._locks[first]:
            time.sleep(0.001)
            self._locks[1 - first].acquire()
            self._locks[1 - first].release()
