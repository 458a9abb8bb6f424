"""Old home of `first_lines`."""

from paxos_des.report.value_text import first_lines

__all__ = ["first_lines"]
