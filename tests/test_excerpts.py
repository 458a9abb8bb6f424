"""`make snapshots` renews the outputs in the manual, and changes no more than it has to."""

import pytest
from excerpts import is_shown, renewed
from hypothesis import given
from hypothesis import strategies as st

PRINTED = """\
result  violated: agreement is broken at 164 ms: slot 0: leader-1 learned 'a', and
        leader-0 learned 'b'
digest  5c1e99021f7a66d0, the same as when the failure was saved

acceptors  runs  throughput
3          5     1,050.2/s
5          5     49.9/s
"""


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("result violated: …\n\n  learned 'b'\n", "result violated: …\n\n  learned 'b'\n"),
        (
            "agreement is violated at 64 ms: slot 0:\n  leader-1 learned 'a', and leader-0 …\n",
            "agreement is broken at 164 ms: slot 0:\n  leader-1 learned 'a', and leader-0 …\n",
        ),
        ("digest  7b178175…, the same as\n", "digest  5c1e9902…, the same as\n"),
        (
            "acceptors runs throughput\n3 5 50.2/s\n5 5 50.2/s\n",
            "acceptors  runs  throughput\n3          5     1,050.2/s\n5          5     49.9/s\n",
        ),
        (
            "result  violated\nTo see how it happens, type this\ndigest\n",
            "result  violated\ndigest\n",
        ),
    ],
)
def test_an_excerpt_keeps_its_lines_and_omissions(old, new):
    assert renewed(old, PRINTED) == new


TEXTS = st.lists(st.sampled_from(["ok", "violated", "12", "3.5", " ", " ", "\n", ",", "…"]))


@given(TEXTS.map("".join), TEXTS.map("".join))
def test_a_renewed_excerpt_is_true(excerpt, printed):
    printed = printed.replace("…", "")

    assert is_shown(renewed(excerpt, printed), printed)
