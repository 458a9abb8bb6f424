"""The list of a whole run on its page. It describes a step in the words of the summary."""

from collections.abc import Iterator
from functools import partial

from paxos_des.report.differences import describe_update
from paxos_des.report.explanation.step_text import StepWriter
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.story.reader import Step
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import (
    DATA_MAX,
    describe_data,
    describe_name,
    first_lines,
    shortened,
)
from paxos_des.sim.events import ErrorEvent

_FRAMES = 3  # of a traceback, the innermost ones


def listed_steps(story: Story) -> list[Step]:
    """Return the items of a story, with the steps and the requests of a custom protocol."""
    items = list(story.steps)
    if story.has_attributes:
        writer = _ListWriter(story, None)
        items += _requests(story)
        for call in story.active_calls:
            text = "\n".join((writer.cause(call), *writer.effects(call)))
            items.append(Step(story.first_row_of(call), "change", (text,), number=call.number))
    return sorted(items, key=Step.order)


class _ListWriter(StepWriter):
    """Shows all changes of a step, but not what it learns or reports: those are separate items."""

    def effects(self, call: HandlerCall) -> list[str]:
        changes = [
            describe_update(update, partial(self.words.value_in, call, DATA_MAX, old=update.old))
            for update in self._story.updates_of(call)
        ]
        if call.kind == RESTART:
            changes.insert(0, "changed since its crash:" if changes else "no attribute is lost")
        outputs = [self.words.answer(reply, DATA_MAX) for reply in call.replies]
        outputs += self._sends(call, call.sent)
        for event in call.outputs:
            if type(event) is ErrorEvent:
                error = shortened(self.words.error(event))
                outputs.append("; ".join((error, *event.traceback[-_FRAMES:])))
        return first_lines(changes + self.words.remarks(call)) + first_lines(outputs)


def _requests(story: Story) -> Iterator[Step]:
    for exchange in story.overview.exchanges:
        client, request = exchange.request["node"], describe_name(exchange.request["command"])
        texts = {exchange.request["index"]: f"requests {request}"}
        if answer := exchange.answer:
            result = describe_data(answer.get("result"))
            server = story.rows[story.row_of(answer["index"])].peer
            sender = f" from {server}" if server else ""
            texts[answer["index"]] = f"receives the result {result} for {request}{sender}"
        elif exchange.given_up is not None:
            texts[exchange.given_up] = f"gives up on {request}: its outcome is unknown"
        for index, text in texts.items():
            yield Step(story.row_of(index), "event", (f"{client} {text}",))
