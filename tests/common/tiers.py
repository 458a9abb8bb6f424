"""A pytest plugin that assigns tests to tiers by their measured time.

Each test function may use `BUDGET_S` in `make test`. Its cases are fast until that is spent, and
the rest get the marker `slow`. `slow_tests.txt` lists each function that has slow cases, with the
number of its fast ones. A new test is therefore fast until `make tiers` has measured it.

All of them together may use `TOTAL_S`. If they need more, every function's budget shrinks.
"""

from collections import Counter, defaultdict
from itertools import accumulate
from time import perf_counter  # tests replace the one in `time`

import pytest

TOTAL_S = 50
"""The rest of the 3.5 CPU-minutes is for linters, collection, `smoke` tests and slower machines."""
BUDGET_S = 0.1
CORE_BUDGET_S = 0.5
CORE = ("tests/sim/", "tests/checks/", "tests/paxos/", "tests/sweep/")
"""A bug in this code gives wrong verdicts or numbers, so its tests get the larger budget."""
TOLERANCE = 3
"""Times vary with the machine and the order of tests, so only a larger factor is reported."""
LIST = "tests/slow_tests.txt"
HEADER = "# Tests with slow cases, and the number of their fast ones. See `make tiers`.\n"
NEEDS = ("extras", "browser", "compare")
"""Markers of tests that need more than `make test` installs."""


def pytest_addoption(parser):
    parser.addoption("--tiers", choices=("report", "update"), help="find misplaced tests")


def pytest_configure(config):
    config.pluginmanager.register(Tiers(config.rootpath / LIST, config.getoption("--tiers")))


def fast_cases(costs_s, budget_s):
    return sum(spent_s <= budget_s for spent_s in accumulate(costs_s))


def now_s():
    """Return real time, because CPU time would miss the workers of a fork server."""
    return perf_counter()


class Tiers:
    def __init__(self, file, mode):
        self._file, self._mode = file, mode
        rows = map(str.split, file.read_text(encoding="utf-8").splitlines()[1:])
        self._listed = {function: int(count) for function, count in rows}
        self._cases = Counter()
        self._places = {}  # by node id: the function, and the number of the case
        self._shared_s = {}  # the cost of each fixture that outlives a test
        self._began_s = 0
        self._costs_s = defaultdict(dict)

    def pytest_itemcollected(self, item):
        function = item.nodeid.partition("[")[0]
        number = self._cases[function]
        self._cases[function] += 1
        markers = {marker.name for marker in item.iter_markers()}
        if not markers.isdisjoint(NEEDS):
            item.add_marker("slow")
        elif "smoke" not in markers:
            self._places[item.nodeid] = function, number
            is_whole = "snapshot" in item.fixturenames  # syrupy fails if it misses some cases
            if function in self._listed and (is_whole or number >= self._listed[function]):
                item.add_marker("slow")

    def pytest_runtest_logstart(self):
        self._began_s = now_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        began_s = now_s()
        result = yield
        if fixturedef.scope != "function":
            self._shared_s[fixturedef.argname] = now_s() - began_s
            self._began_s += self._shared_s[fixturedef.argname]
        else:
            self._shared_s.pop(fixturedef.argname, None)
        return result

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        if report.when == "call" and report.passed and item.nodeid in self._places:
            function, number = self._places[item.nodeid]
            cost_s = now_s() - self._began_s
            if number == 0:  # any function may be the first to need a shared fixture
                cost_s += sum(self._shared_s.get(name, 0) for name in item.fixturenames)
            report.tier = function, number, self._cases[function], cost_s  # xdist forwards it
        return report

    def pytest_runtest_logreport(self, report):
        if hasattr(report, "tier"):
            function, number, self._cases[function], cost_s = report.tier
            self._costs_s[function][number] = cost_s

    def _measured(self):
        """Yield each function with the costs of its cases, how many are fast, and its budget."""
        for function, by_number in sorted(self._costs_s.items()):
            if 0 in by_number:
                costs_s = [by_number.get(number, 0) for number in range(max(by_number) + 1)]
                present = min(self._listed.get(function, len(costs_s)), len(costs_s))
                budget_s = CORE_BUDGET_S if function.startswith(CORE) else BUDGET_S
                yield function, costs_s, present, budget_s

    def _misplaced(self):
        """Yield each misplaced function, how many cases should be fast, and its cost."""
        measured, counts, factor = list(self._measured()), {}, TOLERANCE
        for function, costs_s, present, budget_s in measured:
            fewest = fast_cases(costs_s, budget_s / TOLERANCE)
            fits = fewest <= present <= fast_cases(costs_s, budget_s * TOLERANCE)
            counts[function] = present if fits else fast_cases(costs_s, budget_s)
        while sum(sum(costs_s[: counts[name]]) for name, costs_s, *_ in measured) > TOTAL_S:
            factor *= 0.95
            for function, costs_s, _, budget_s in measured:
                counts[function] = min(counts[function], fast_cases(costs_s, budget_s * factor))
        for function, costs_s, present, _ in measured:
            if counts[function] != present:
                yield function, counts[function], sum(costs_s)

    def pytest_terminal_summary(self, terminalreporter):
        if self._mode is None or hasattr(terminalreporter.config, "workerinput"):
            return
        total_s = sum(sum(costs_s[:present]) for _, costs_s, present, _ in self._measured())
        terminalreporter.line(f"the fast tests took {total_s:.0f} s of their {TOTAL_S} s")
        misplaced = list(self._misplaced())
        terminalreporter.section(f"{len(misplaced)} misplaced tests")
        for function, count, cost_s in misplaced:
            cases = self._cases[function]
            terminalreporter.line(f"{cost_s:.2f} s, {count} of {cases} should be fast: {function}")
            self._listed[function] = count
            if count == cases:
                del self._listed[function]
        if self._mode == "update":
            rows = (f"{function} {count}\n" for function, count in sorted(self._listed.items()))
            self._file.write_text(HEADER + "".join(rows), encoding="utf-8")
