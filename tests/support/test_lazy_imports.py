"""Code that a protocol imports lazily counts like any other, and only if it is used."""

import subprocess
import sys

import pytest

from paxos_des import Scenario, simulate
from paxos_des.workers.made_with import made_with

pytestmark = pytest.mark.usefixtures("restored_import_path")
PROTOCOL = """
{imports}
lazy import KIT.unused
lazy import KIT_missing
from paxos_des import Node

class Server(Node):
    def on_request(self, request):
        try:
            KIT_missing.speed_up()
        except ImportError:
            self.learned(0, "same")
        self.reply(request, {call} if request.number else 0)

def main():
    KIT.unused.plot()
"""
SPELLINGS = [
    ("lazy import KIT.outer", "KIT.outer.answer()"),
    ("lazy import KIT.outer as outer", "outer.answer()"),
    ("lazy from KIT.outer import answer", "answer()"),
    ("__lazy_modules__ = ['KIT.outer']\nfrom KIT.outer import answer", "answer()"),
    ("import KIT\nHOLDER = [KIT]", "HOLDER[0].answer()"),
]


@pytest.fixture
def write(tmp_path):
    kit = f"kit_{tmp_path.name}"  # each test has its own modules

    def write_project(imports, call, inner):
        (tmp_path / kit).mkdir(exist_ok=True)
        files = {
            "KIT/__init__.py": "lazy from .outer import answer",
            "KIT/outer.py": "lazy from . import inner\ndef answer(): return inner.value()",
            "KIT/inner.py": inner,
            "KIT/unused.py": "import os; os._exit(9)",
            "KIT_server.py": PROTOCOL.format(imports=imports, call=call),
        }
        for name, text in files.items():
            (tmp_path / name.replace("KIT", kit)).write_text(text.replace("KIT", kit))
        return f"{tmp_path / kit}_server.py:Server"

    return write_project


@pytest.mark.parametrize(("imports", "call"), SPELLINGS)
def test_guards_and_hashes_see_lazily_imported_code(write, imports, call):
    protocol = write(imports, call, "lazy from time import time\ndef value(): return time()")
    scenario = Scenario(protocol=protocol, requests=3)

    assert "inner.py" in made_with(protocol)
    assert "time.time" in simulate(scenario).first_violation.message


@pytest.mark.unbudgeted("fixed bug")
def test_an_executor_gets_lazily_imported_code(write, tmp_path):
    protocol = write(*SPELLINGS[0], "def value(): return 1")
    script = f"""
import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from paxos_des.search import fuzz
with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
    assert not fuzz("own", 2, protocol={protocol!r}, executor=pool).bugs
"""
    subprocess.run([sys.executable, "-c", script], cwd=tmp_path, check=True)  # noqa: S603
