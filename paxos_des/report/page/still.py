"""The parts of a run page that need no script: its explanation, and its picture."""

from html import escape

from paxos_des.report.explanation.explain import Explanation
from paxos_des.report.picture import Picture


def still_of(picture: Picture, told: Explanation | None) -> str:
    """Return HTML that stands for the page in a notebook that runs no scripts."""
    if told is None:
        return picture.image
    return (
        f'<pre style="white-space: pre-wrap">{escape(told.with_next_step())}</pre>{picture.image}'
    )
