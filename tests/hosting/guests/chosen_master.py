"""Chooses a master for each epoch: `python -m chosen_master PORT PEER_PORT... [--fixed]`.

Planted bug: two threads that answer candidates can both find that the epoch is new.
"""

import argparse
import socket
import socketserver
import threading
import time
from contextlib import nullcontext, suppress

parser = argparse.ArgumentParser()
parser.add_argument("port", type=int)
parser.add_argument("peers", type=int, nargs="+")
parser.add_argument("--fixed", action="store_true")
options = parser.parse_args()
lock = threading.Lock() if options.fixed else nullcontext()
promised, won = set(), []


class Voter(socketserver.StreamRequestHandler):
    def handle(self):
        epoch = int(self.rfile.readline() or -1)
        with lock:
            is_new = epoch not in promised
            promised.add(epoch)
        self.wfile.write(b"y" if is_new else b"n")


def ask(port, epoch):
    with suppress(OSError), socket.create_connection(("localhost", port), 1) as link:
        link.sendall(b"%d\n" % epoch)
        return link.recv(1) == b"y"
    return False


def campaign():
    for epoch in range(3):
        time.sleep(0.1)
        if ask(min(options.port, *options.peers), epoch):
            won.append(epoch)


if __name__ == "__main__":
    server = socketserver.ThreadingTCPServer(("localhost", options.port), Voter)
    for work in (server.serve_forever, campaign):
        threading.Thread(target=work, daemon=True).start()
    while input("> ") != "quit":
        print(won)  # noqa: T201 - it is a script
