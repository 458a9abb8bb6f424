"""Steps for any protocol: what a node got, what changed, and what it sent."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from paxos_des.names import group_of
from paxos_des.report.story.reader import Step
from paxos_des.report.story.recorder import AttributeChange
from paxos_des.report.timeline import TimelineEvent
from paxos_des.report.value_text import describe_data, describe_name, message_type, shortened
from paxos_des.report.wording import Entry
from paxos_des.sim.describe import format_duration
from paxos_des.sim.link_words import join_names

LINES_MAX = 12
_CAUSES = ("deliver", "timer", "restart", "recover", "resume", "heal", "durable")


def steps_of_changes(
    rows: Sequence[TimelineEvent],
    changed: Mapping[int, AttributeChange],
    outputs: Mapping[int, list[Entry]],
) -> Iterator[Step]:
    """Yield a step for each event in which a node changes, raises an error, deals with a client, or
    sends what has waited for its disk. The mappings are by row.
    """
    for number, row in enumerate(rows):
        if group_of(row.node) == "client":
            yield from (Step(number, "event", (text,)) for text in _of_client(row))
            continue
        difference, output = changed.get(number), outputs.get(number, [])
        ends = (row.peer or "", *(node for one in output for node in one.get("to", ())))
        is_for_client = output and "client" in map(group_of, ends)
        has_waited = output and row.entries[0]["event"] == "durable"
        is_telling = is_for_client or has_waited or not all("to" in one for one in output)
        if difference is None and not is_telling:
            continue
        lines = [_cause(row)]
        if difference is not None:
            if difference.is_restart:
                how = "Changed since its crash:" if difference.texts else "No attribute is lost."
                lines = [f"{difference.node} restarts. {how}"]
            lines += first_lines(difference.texts)
        lines += first_lines([_output(one, row) for one in output])
        yield Step(number, "change", tuple(part for line in lines for part in ("\n", line))[1:])


def first_lines(lines: list[str], most: int = LINES_MAX) -> list[str]:
    more = len(lines) - most
    return [*lines[:most], f"… and {more:,} more"] if more > 1 else lines


def outputs_of(entries: Iterable[Entry], row_of: Callable[[int], int]) -> dict[int, list[Entry]]:
    """Return the messages and errors that each row causes at once."""
    found: defaultdict[int, list[Entry]] = defaultdict(list)
    cause: Entry = {}
    for entry in entries:
        if entry["event"] in _CAUSES:
            cause = entry
        elif entry["event"] in ("send", "error") and all(
            cause.get(key) == entry[key] for key in ("node", "time_us")
        ):
            found[row_of(cause["index"])].append(entry)
    return found


def _cause(row: TimelineEvent) -> str:
    if row.entries[0]["event"] == "durable":
        stored = ("".join(one) for one in row.details[:LINES_MAX])
        is_file = "says" in row.entries[0]  # that is durable only after an fsync
        when = "its files are changed" if is_file else "its write is durable"
        return f"{row.node}, when {when}: {'; '.join(stored)}"
    if row.peer is None:
        return f"{row.node}: {''.join(row.details[0])}"
    sender = "itself" if row.peer == row.node else row.peer
    age = f"  (sent {format_duration(row.took_us)} earlier)" if row.took_us else ""
    message = "a duplicate of " * row.is_duplicate + whole_message(row.message, row)
    return f"{row.node} ← {sender}  {message}{age}"


def whole_message(message: object, row: TimelineEvent) -> str:
    kind, fields = message_type(message), row.wording.fields(message)
    return f"{kind} ({fields})".removesuffix(" ()") if " " in kind else f"{kind}({fields})"


def _output(entry: Entry, row: TimelineEvent) -> str:
    if entry["event"] == "error":
        return "; ".join((shortened(entry["error"]), *entry.get("traceback", ())[-3:]))
    return f"sends {whole_message(entry['message'], row)} to {join_names(entry['to'])}"


def _of_client(row: TimelineEvent) -> Iterator[str]:
    for entry in row.entries:
        if entry["event"] in ("invoke", "complete"):
            request = describe_name(entry["command"])
            if entry["event"] == "invoke":
                yield f"{row.node} requests {request}"
            elif entry["outcome"] == "ok":
                result = describe_data(entry.get("result"))
                yield f"{row.node} receives the result {result} for {request} from {row.peer}"
            else:
                yield f"{row.node} gives up on {request}: its outcome is unknown"
