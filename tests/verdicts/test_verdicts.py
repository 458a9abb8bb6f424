"""Every tool gives each row of `table.py` one of its verdicts."""

import pytest
from verdicts.row import SEARCHES, TOOLS, broken, correct
from verdicts.table import ROWS
from verdicts.tools import outcome_of

pytestmark = pytest.mark.usefixtures("nothing_waived", "stalls_confirmed", "restored_import_path")
CELLS = [
    pytest.param(row, tool, id=f"{row.name}-{tool}", marks=() if row.in_ci else pytest.mark.quality)
    for row in ROWS
    for tool in row.tools
]


@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize(("row", "tool"), CELLS)
def test_a_protocol_gets_its_verdict(row, tool):
    outcome = outcome_of(row, tool)

    assert outcome.verdict in row.allowed(tool), outcome.printed
    if tool == "sweep" and row.availability is not None:
        assert outcome.availability == pytest.approx(row.availability, abs=0.1)


def test_each_row_has_its_own_name():
    assert len({row.name for row in ROWS}) == len(ROWS)


@pytest.mark.parametrize("tool", TOOLS)
def test_no_row_may_blame_a_correct_protocol(tool):
    with pytest.raises(AssertionError):
        correct("any.py", **{tool: "ok|violated"})


@pytest.mark.parametrize("tool", SEARCHES)
def test_no_row_may_pass_a_broken_protocol_in_a_search(tool):
    with pytest.raises(AssertionError):
        broken("any.py", **{tool: "unknown|ok"})
