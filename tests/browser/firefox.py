"""Drives Firefox through its Marionette protocol, because Playwright needs a newer Firefox than the
extended support release that Debian ships.
"""

import json
import os
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from io import BufferedRWPair
from pathlib import Path
from shutil import which
from typing import Any

PROGRAMS = ("firefox-esr", "firefox")
PREFERENCES = {
    "marionette.port": 0,  # any free one
    "network.dns.disabled": True,  # with the next three, this keeps Firefox off the network
    "network.trr.mode": 5,
    "network.proxy.type": 0,
    "network.connectivity-service.enabled": False,
}
PATIENCE_S, POLL_S = 120, 0.05
"""A busy machine may take this long to start Firefox or to get a response from it."""
_REQUEST = 0  # the type of a packet
_UNTIL = "const check = () => (%s ? arguments[0]() : setTimeout(check, 10)); check();"


class Firefox:
    """A session. Each packet is JSON, after its length and a colon."""

    def __init__(self, stream: BufferedRWPair) -> None:
        self._stream = stream
        self._receive()  # the greeting
        self._call("WebDriver:NewSession")

    def open(self, path: Path) -> None:
        self._call("WebDriver:Navigate", url=path.as_uri())
        self._wait_until("document.body.dataset.ready")

    def set_viewport_size(self, size: dict[str, int]) -> None:
        width, height = size["width"], size["height"]
        frame = self.evaluate("() => [outerWidth - innerWidth, outerHeight - innerHeight]")
        self._call("WebDriver:SetWindowRect", width=width + frame[0], height=height + frame[1])
        self._wait_until(f"innerWidth === {width} && innerHeight === {height}")

    def evaluate(self, function: str) -> Any:  # noqa: ANN401 - any JSON
        """Call a function in the page, as Playwright does."""
        script = f"return ({function})()"
        return self._call("WebDriver:ExecuteScript", script=script, args=[])["value"]

    def _wait_until(self, condition: str) -> None:
        self._call("WebDriver:ExecuteAsyncScript", script=_UNTIL % condition, args=[])

    def _call(self, command: str, **parameters: object) -> Any:  # noqa: ANN401 - any JSON
        packet = json.dumps([_REQUEST, 0, command, parameters]).encode()
        self._stream.write(b"%d:%s" % (len(packet), packet))
        self._stream.flush()
        _, _, error, result = self._receive()
        assert error is None, error
        return result

    def _receive(self) -> Any:  # noqa: ANN401 - any JSON
        length = b""
        while (byte := self._stream.read(1)) != b":":
            assert byte, "Firefox has closed the connection"
            length += byte
        return json.loads(self._stream.read(int(length)))


@contextmanager
def started_firefox(profile: Path) -> Iterator[Firefox]:
    """Start Firefox without a window, and with a new `profile` directory."""
    program = next(filter(None, map(which, PROGRAMS)), None)
    assert program is not None, "no browser found: install Firefox and put it on the PATH"
    profile.mkdir()
    lines = (f'user_pref("{name}", {json.dumps(value)});\n' for name, value in PREFERENCES.items())
    (profile / "user.js").write_text("".join(lines))
    command = [program, "--headless", "--marionette", "--no-remote", "--profile", str(profile)]
    screen = {"MOZ_HEADLESS_WIDTH": "2400", "MOZ_HEADLESS_HEIGHT": "1600", "HOME": str(profile)}
    with subprocess.Popen(command, env={"PATH": os.environ["PATH"], **screen}) as process:
        try:
            address = "127.0.0.1", _port_of(process, profile / "MarionetteActivePort")
            with socket.create_connection(address, PATIENCE_S) as link, link.makefile("rwb") as io:
                yield Firefox(io)
        finally:
            process.terminate()


def _port_of(process: subprocess.Popen[bytes], file: Path) -> int:
    end = time.monotonic() + PATIENCE_S
    while not (file.exists() and file.read_text()):
        assert process.poll() is None, "Firefox has exited"
        assert time.monotonic() < end, "Firefox does not start"
        time.sleep(POLL_S)
    return int(file.read_text())
