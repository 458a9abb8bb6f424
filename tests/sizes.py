"""Two sizes for a test that would take minutes: CI runs the small one, `make deep` the full one.

Mark such a test with `deep`, and with `lengthy` or `slow` for its small size.
"""

import os


def sized(*, ci, full):
    """Return `full` if the variable FULL_SIZE is 1, and else `ci`."""
    return full if os.environ.get("FULL_SIZE") == "1" else ci
