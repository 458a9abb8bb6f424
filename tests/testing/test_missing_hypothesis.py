"""Without Hypothesis, an import says how to install it."""

import runpy
import sys

import pytest

from paxos_des.testing import profiles


def test_the_profiles_name_the_missing_package(monkeypatch):
    monkeypatch.setitem(sys.modules, "hypothesis", None)

    with pytest.raises(ModuleNotFoundError, match=r"pip install .*hypothesis$"):
        runpy.run_path(profiles.__file__)
