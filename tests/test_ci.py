"""CI runs every test."""

import os
import re
import shlex
import subprocess
from argparse import ArgumentParser
from collections import defaultdict

import pytest
from pages import ROOT

OPTIONS = ArgumentParser(exit_on_error=False)
OPTIONS.add_argument("paths", nargs="*")
OPTIONS.add_argument("-m", dest="markers")
OPTIONS.add_argument("--ignore", action="append", default=[])
# These select nothing. Any other option is refused, as it might.
for flag in ("-q", "--strict-markers"):
    OPTIONS.add_argument(flag, action="store_true")
for option in ("-n", "--dist", "--durations", "--import-mode"):
    OPTIONS.add_argument(option)


def calls_of_pytest():
    """Return the arguments of each call of pytest in the stages of CI."""
    script = (ROOT / ".ci/run").read_text(encoding="utf-8")
    stages, beside = re.findall(r"(?m)^(?:stages|beside)=\((.*)\)$", script)
    command = ["make", "--dry-run", *stages.split(), *beside.split()]
    printed = subprocess.check_output(
        command, cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True
    )
    return list(map(shlex.split, re.findall(r"python -m pytest (.*)", printed)))


def is_selected(call, path, markers):
    def is_in(places):
        return any(path.is_relative_to(ROOT / place) for place in places)

    marked = defaultdict(bool, dict.fromkeys(markers, True))
    is_marked = eval(call.markers or "True", {}, marked)  # noqa: S307 - our own Makefile
    return is_marked and is_in(call.paths or ["tests"]) and not is_in(call.ignore)


@pytest.mark.smoke
def test_a_stage_of_ci_selects_each_collected_test(collected, pytestconfig):
    usual = pytestconfig.getini("addopts")
    calls = [OPTIONS.parse_intermixed_args([*usual, *own]) for own in calls_of_pytest()]
    kinds = {
        (test.path, frozenset(marker.name for marker in test.iter_markers())): test.nodeid
        for test in collected
    }

    left_out = [
        name for kind, name in kinds.items() if not any(is_selected(one, *kind) for one in calls)
    ]

    assert kinds
    assert left_out == []
