"""Finds the rows of a table that are not measurements of one link: summaries and failed probes."""

import re
from collections import Counter

from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.sample_columns import STATISTIC, SampleColumn, summary_labels
from paxos_des.scenario.measured.sample_table import AS_QUANTILES, SampleTable
from paxos_des.support.text import warn_about_input

_HOST = re.compile(
    r"(?:(?:host|server|node|peer|target|dest|destination|dst|source|src|remote|from|to|link|ip"
    r"|addr|address|endpoint|url|machine)(?: ?(?:name|id))? ?)+"
)
_PLACE = re.compile(r"(?:\w+ )?(?:region|zone|site|city|location|dc|datacenter)")
_ADDRESS = re.compile(
    r"\d+(\.\d+){3}(:\d+)?$|[\da-f:]+::|\S+\.(com|net|org|example|lan|\w+\.[a-z]{2})$"
)
_ID_OR_TIME = re.compile(r"(?i)(0x)?[\da-f][\da-f-]*|\d([\d.,:/ -]|(?!th)[a-z]{1,2}(?![a-z]))*")
"""Such a label is no summary, although its form may differ from the others: `1f`, `1m0s`."""
_STATUS = re.compile(r"\b(status|outcome|success|ok|reachable)( code)?$")
_FAILURE = r"timed?.?out|lost|dropped|fail(ed|ure)?|error|no (reply|answer|response)|unreachable"
_FAILED = re.compile(
    rf".*=(request )?({_FAILURE})\.?|(is )?(({_FAILURE})=(true|yes)|(success|ok)=(false|no|0))"
    rf"|.*(stat(us|e)|result|message).*=(.*(?<!no )({_FAILURE}).*|down|408|504)"
    r"|error=(?!(n[oau]\w*|n/a|no error|false|ok)$)[a-z].*"
)
"""A heading and a cell, as in `status=timeout`."""


def failed_lines(table: SampleTable, others: list[int]) -> set[int]:
    """Return the lines of failed probes. Refuse summaries and an unknown status."""
    lines: set[int] = set()
    hosts: list[list[str]] = []
    for column in table.columns:
        if column.at not in others or not column.varies or column.kind == "percentile":
            continue
        _require_no_summary(table, column)
        counts = Counter(map(str.lower, column.cells))
        is_host = _HOST.fullmatch(column.words) and (column.integers or not column.has_numbers)
        is_place = _PLACE.fullmatch(column.words) and len(counts) < len(column.cells)
        is_address = "file" not in column.words and all(map(_ADDRESS.match, filter(None, counts)))
        if is_host or is_place or is_address:
            hosts.append([_host_in(fold_name(cell)) for cell in column.cells])
        failed = {cell for cell in counts if _FAILED.fullmatch(f"{column.words}={cell}")}
        is_flag = counts.keys() == {"0", "1"} and re.fullmatch(_FAILURE, column.words)
        if is_flag or _STATUS.search(column.words) or 2 * counts["ok"] >= len(column.cells):
            rest = {re.sub(r"^[1-5]\d\d$", "200", cell) for cell in counts.keys() - failed}  # HTTP
            if len(rest) > 1:
                advice = "write 'lost' for a failed probe, or remove the column"
                parse.reject(table.where, sorted(rest), f"one status in {column.name}: {advice}")
        if failed:
            lines |= {row.line for row in table.body if row.at(column.at).lower() in failed}
    links = {frozenset(ends) for ends in zip(*hosts, strict=True)}  # in either direction
    most = max((len({*cells} - {""}) for cells in hosts), default=0)
    if len(links) > 1 and most > 1:
        warn_about_input(f"{table.where}: the times of {most:,} hosts are pooled in one delay")
    return lines


def _host_in(address: str) -> str:
    """Return an address without its port, and without the scheme and the path of a URL."""
    address = re.sub(r"^\w+://([^/?#]+).*", r"\1", address)
    return re.sub(r"^([^:]+):\d+$", r"\1", address).rstrip(".")


def _require_no_summary(table: SampleTable, column: SampleColumn) -> None:
    """Refuse a row such as `Total`, or one whose label is unlike the others, in any language."""
    is_confirmed, last = table.keys.weights == "none", column.cells[-1]
    if not is_confirmed and (found := summary_labels(column.cells)):
        advice = f'{AS_QUANTILES}, or set `weights` to "none" if each row is one sample'
        parse.reject(table.where, found[0], f"single times, not a summary: {advice}")
    counts, forms = Counter(column.cells), [_form(cell) for cell in column.cells[:100]]
    usual = forms[1] if forms.count(forms[1]) >= max(2, len(forms) / 3) else ""
    is_label = usual and not column.kind and (not column.at or column.marks_rows)
    for name, count in counts.items():  # in a log, operations such as `max` and `sum` repeat
        is_odd = is_label and (name == last or name[:1].isalpha()) and _form(name) != usual
        is_odd = is_odd and not _ID_OR_TIME.fullmatch(name)
        is_outlier = is_label and name == last and len(counts) == 2 and usual == "a"  # noqa: PLR2004
        is_doubtful = count == 1 and (is_odd or is_outlier or STATISTIC.fullmatch(name))
        is_certain = (is_odd and usual[0] == "0") or name.lower() in ("total", "average")
        if is_certain or (is_doubtful and not is_confirmed):
            row = table.body[-1 if name == last else column.cells.index(name)]
            advice = "" if is_certain else ', or set `weights` to "none"'
            table.reject(row, name, f"a measured time, not a summary: remove this row{advice}")


def _form(cell: str) -> str:
    """Return `0:0:0` for `09:00:01`, and `a` for any words."""
    return re.sub(r"\d[\d.,]*", "0", re.sub(r"[^\W\d][^\d]*", "a", cell))
