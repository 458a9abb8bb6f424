"""The table of verdicts. To add a row, put a small protocol into `protocols/`, and list it here.

`Row` describes the columns. Whether a protocol is correct is model-labelled. Keep a row under two
CPU-seconds: give it only the tools that can see its point, and few seeds.
"""

from verdicts.row import broken, correct, everywhere

REPLIES = [
    correct("replies.py:LocalModel", **everywhere("ok"), availability=1.0, in_ci=True),
    broken("replies.py:HastyModel", fuzz="violated", hypothesis="violated", in_ci=True),
]

ROWS = [*REPLIES]
