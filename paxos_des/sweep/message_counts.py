"""The columns that count the messages of each type, such as `messages.Accept`.

Which types exist is known only when all points are finished. Until then, a row keeps its counts in
one cell.
"""

import json
from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING

from paxos_des.node.runtime.messages import OF_CLIENTS

if TYPE_CHECKING:
    import pandas as pd

COUNTS = "counts of messages by type"
"""The cell of a stored point. A violated run has none."""
PREFIX = "messages."
_CLIENT = " (client)"


def counts_cell(sent: Mapping[type, int]) -> str:
    """Return a run's cell. The clients' types are always marked, because another run may send a
    `Reply` that the protocol defines.
    """
    counts: Counter[str] = Counter()
    for kind, count in sent.items():
        counts[kind.__name__ + (_CLIENT if kind in OF_CLIENTS else "")] += count
    return json.dumps(counts, sort_keys=True)


def count_columns(cells: list[str | None]) -> dict[str, list[int | None]]:
    """Return a column for each type that any run has sent, named as in `stats.messages`."""
    runs = [None if cell is None else json.loads(cell) for cell in cells]
    names = {name for counts in runs for name in counts or ()}
    columns = {}
    for name in names:
        short = name.removesuffix(_CLIENT)
        column = PREFIX + (name if short in names else short)
        columns[column] = [None if counts is None else counts.get(name, 0) for counts in runs]
    return dict(sorted(columns.items()))


def is_count(column: str) -> bool:
    return str(column).startswith(PREFIX)


def with_zeros(table: "pd.DataFrame", columns: list[str]) -> "pd.DataFrame":
    """Fill the gaps that `pd.concat` leaves in these counts if only one sweep has a type. Violated
    runs and those of older versions have no counts at all, and get none.
    """
    has_counts = table[columns].notna().any(axis="columns").to_numpy()
    filled = {name: table[name].mask(table[name].isna() & has_counts, 0) for name in columns}
    return table.assign(**filled)
