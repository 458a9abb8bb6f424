"""A library whose server hands out each number once, with a thread for each connection."""

import socket
import threading


class Server:
    def __init__(self, guard):
        self.guard = guard
        self.issued = 0

    def serve(self, port):
        with socket.create_server(("0.0.0.0", port)) as listener:
            while True:
                connection, _ = listener.accept()
                threading.Thread(target=self.answer, args=(connection,), name="answer").start()

    def answer(self, connection):
        with connection:
            with self.guard:
                number = self.issued
                self.issued = number + 1
            connection.sendall(b'{"type": "Number", "number": %d}\n' % number)


def take(host, port):
    with socket.create_connection((host, port), timeout=1) as connection:
        with connection.makefile("rb") as lines:
            return lines.readline()
