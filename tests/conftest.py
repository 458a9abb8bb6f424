"""Settings of all tests: what Hypothesis does, and the order in which tests run."""

import multiprocessing
import os
from pathlib import Path

import pytest
from hypothesis import settings

from paxos_des.testing.profiles import PROFILES

# The same examples each time, and no deadline: a busy machine must not fail a test.
settings.register_profile("tests", PROFILES["ci"], max_examples=100)
settings.load_profile("tests")

multiprocessing.set_start_method(os.environ.get("START_METHOD"), force=True)

HERE = Path(__file__).parent
FIRST = HERE / "search" / "failures" / "schedules"


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run schedules that failed once first, then tests of the whole system: they take longest, and
    two workers that begin with them end at about the same time.
    """
    items.sort(key=lambda item: (FIRST not in item.path.parents, item.path.parent != HERE))
