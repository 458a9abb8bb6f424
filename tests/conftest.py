"""Settings of all tests: what Hypothesis does, the order of tests, and what fails each one."""

import atexit
import gc
import multiprocessing
import os
import sys
from functools import lru_cache
from pathlib import Path

import pytest
from garbage import no_collections
from hypothesis import settings
from sizes import sized
from tiers import pytest_addoption, pytest_configure  # noqa: F401 - hooks

from paxos_des.errors import SimulatorError
from paxos_des.report.explanation import watching
from paxos_des.scenario import user_code
from paxos_des.search.failures.fresh_process import FreshProcess
from paxos_des.search.fixes import verdict
from paxos_des.testing.profiles import PROFILES

# The same examples each time, and no deadline: a busy machine must not fail a test.
settings.register_profile("tests", PROFILES["ci"], max_examples=100)
settings.load_profile("tests")
# With this variable, a pytest that a test starts ignores `--hypothesis-seed`, and prints more.
os.environ.pop("CI", None)
# Otherwise NumPy starts a busy thread for each core, in every process that a test starts.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")

multiprocessing.set_start_method(os.environ.get("START_METHOD"), force=True)
if "forkserver" in multiprocessing.get_all_start_methods():  # saves each worker a second
    multiprocessing.set_forkserver_preload(["paxos_des.search.fuzzing.fuzz", "pytest"])
# The first number is that of the command line. The others keep old garbage from piling up, because
# hosting searches all objects.
gc.set_threshold(50_000, 3, 3)
atexit.register(gc.freeze)  # saves the last collections, which take seconds

HERE = Path(__file__).parent
FIRST = HERE / "search" / "failures" / "schedules"
COLLECTED: list[pytest.Item] = []


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    with no_collections():  # imports make many objects and little garbage
        return (yield)


def pytest_itemcollected(item: pytest.Item) -> None:
    COLLECTED.append(item)
    if "snapshot" in getattr(item, "fixturenames", ()):
        item.add_marker("snapshot")


@pytest.fixture
def collected():
    """All tests that were collected, including those that this run does not select."""
    return COLLECTED


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run schedules that failed once first, then tests of the whole system: they take longest, and
    two workers that begin with them end at about the same time.
    """
    items.sort(key=lambda item: (FIRST not in item.path.parents, item.path.parent != HERE))


@pytest.fixture
def few_similar_runs(monkeypatch):
    """At the size of CI, the replay of a fixed failure tries a tenth of its similar runs."""
    events = verdict.SIMILAR_EVENTS // sized(ci=10, full=1)
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", events)


@pytest.fixture
def few_watched_steps(monkeypatch):
    """For tests that read no explanation. At the size of CI, it follows the code of fewer steps."""
    for name in ("WATCHED_BEFORE", "WATCHED_AFTER"):
        monkeypatch.setattr(watching, name, getattr(watching, name) // sized(ci=50, full=1))


@pytest.fixture
def no_fresh_process(monkeypatch):
    """For tests that are not about reproducibility. At the size of CI, no second process repeats
    their runs: it would take a second to import the test's file.
    """
    if sized(ci=True, full=False):
        monkeypatch.setattr(FreshProcess, "start", lambda _: None)
        monkeypatch.setattr(FreshProcess, "repeat", lambda *_: None)


@pytest.fixture
def restored_import_path(monkeypatch):
    """Loading a protocol adds its folder to `sys.path`, and two experiments have a `raft.py`."""
    monkeypatch.setattr(sys, "path", sys.path.copy())


@pytest.fixture(scope="module")
def paused_collector():
    """For inputs that take a parser to the limit of recursion: a finalizer of another test's
    garbage would fail there.
    """
    gc.disable()
    yield
    gc.enable()


@pytest.fixture(scope="session")
def collected_files():
    return {str(item.path) for item in COLLECTED}


@pytest.fixture(scope="module", autouse=True)
def _without_other_test_files(request, collected_files):
    """Count other test files as a user's code only if they define the protocol, as if this file ran
    alone. Each new scenario looks at all names in that code.
    """
    others, find_all = collected_files - {str(request.path)}, user_code._user_modules

    @lru_cache(maxsize=4)
    def find(homes, imported):
        found = find_all(homes, imported).items()
        return {file: one for file, one in found if file not in others or one.__name__ in homes}

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(user_code, "_user_modules", find)
        yield


@pytest.fixture(autouse=True)
def _no_own_errors(request, monkeypatch):
    """Fail a test in which the simulator has failed. Its verdict, unknown, could pass for right."""
    made = []
    monkeypatch.setattr(SimulatorError, "__init__", lambda _, text: made.append(text))
    yield
    assert not made or request.node.get_closest_marker("own_errors"), made
