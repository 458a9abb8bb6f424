"""Saves a trace as a file."""

from pathlib import Path

import msgspec

from paxos_des.cluster.trace_reader import LINE_MAX
from paxos_des.sim.trace import Trace, TraceHeader
from paxos_des.support.files import reject_os_errors, replacing, short_path
from paxos_des.support.text import warn_about_input


def save_trace(trace: Trace, header: TraceHeader, path: Path) -> None:
    """Write a trace completely or not at all. Warn if an entry is too long to be read again."""
    where = short_path(path)
    with reject_os_errors(f"{where}: cannot write file"), replacing(path) as part:
        trace.save(part, header)
    if line := next((line for line in trace.lines() if len(line) > LINE_MAX), None):
        entry = msgspec.json.decode(line)
        message = entry.get("message")
        name = message.get("type") if isinstance(message, dict) else None
        subject = f"{name} message" if name else f"{entry['event']} event"
        warn_about_input(
            f"{where}: `check` and `show` cannot read this trace, because the {subject} of "
            f"{entry.get('node')} takes {len(line):,} bytes (the limit is {LINE_MAX:,}); "
            "make it smaller, or use `show --seed`",
            "usage",
        )
