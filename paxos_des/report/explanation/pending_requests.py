"""Finds the requests for which clients wait during a stall."""

from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.node.runtime import messages
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.report.wording import Entry


class UnansweredRequest(NamedTuple):
    """An `invoke` entry without a response, and the last step in which a server got its request.
    If none did, that is the step in which the client made it.
    """

    entry: Entry
    last_step: HandlerCall | None


def pending_requests(
    story: Story, before_us: float, end_us: int
) -> dict[NodeId, UnansweredRequest]:
    """Return one request of each client that is pending at `end_us`: first the one that the
    violation names, and then the oldest ones, if they were made by `before_us`.
    """
    named, others = [], []
    for exchange in story.overview.exchanges:
        entry, end = exchange.request, exchange.answer
        if end is None and exchange.given_up is not None:
            end = story.entries[exchange.given_up]
        if end is not None and end["time_us"] <= end_us:
            continue
        if entry["index"] in story.evidence:
            named.append(entry)
        elif entry["time_us"] <= before_us:
            others.append(entry)
    pending: dict[NodeId, UnansweredRequest] = {}
    for entry in (*named, *others):
        if entry["node"] not in pending:
            arrivals = story.origins.arrivals(*entry["command"][:2])
            steps = [call for call in arrivals if call.at_us <= end_us]
            last = steps[-1] if steps else story.recorder.owner(entry["index"])
            pending[entry["node"]] = UnansweredRequest(entry, last)
    return pending


def last_attempt(story: Story, request: Entry, end_us: int) -> HandlerCall | None:
    """Return the step in which the last copy of a request arrives by `end_us`. If it does not,
    return the step in which the client sent it.
    """
    client, number, *_ = request["command"]
    for call in reversed(story.origins.of_node[client]):
        for sent in reversed(call.sent) if call.at_us <= end_us else ():
            if type(sent.message) is messages.Request and sent.message.command.sequence == number:
                arrivals = story.origins.receivers(sent.index, sent.to[0])
                return next((step for step in arrivals if step.at_us <= end_us), call)
    return None
