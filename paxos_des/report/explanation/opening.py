"""Opens one step of a run, or lists the steps of one node."""

from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, describe_input, mismatch, printable
from paxos_des.names import did_you_mean
from paxos_des.report.explanation.listing import Detail, Listing, lines_of
from paxos_des.report.explanation.moments import Moment, aligned_lines
from paxos_des.report.explanation.step_text import StepWriter
from paxos_des.report.explanation.step_words import StepWords
from paxos_des.report.explanation.watching import WATCHED_STEPS, story_for_steps
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import WHOLE

NO_STEPS = "the run is too long, is not reproducible, or has unprintable values"


def step_text(run: Run, number: object, where: str, *, is_whole: bool = False) -> str:
    """Return a step with its code and values. `where` names the argument in an error."""
    if type(number) is not int or number < 1:
        raise InputError(mismatch(where, "a step number, starting at 1", describe_input(number)))
    watched = range(max(0, number - WATCHED_STEPS), number + 1)
    story = required(story_for_steps(run, watched, detailed={number}), where)
    calls = story.recorder.calls
    if number > len(calls):
        expected = f"at most {len(calls)}, the number of steps in this run"
        raise InputError(mismatch(where, expected, str(number)))
    listing = Listing(calls[number - 1], StepWords(story), Detail(is_whole, is_whole))
    return "".join(f"{line}\n" for line in lines_of(listing.rows()))


def node_text(run: Run, node: object, where: str) -> str:
    """Return the steps of a node, with all their effects."""
    name = known_node(run, node, where)
    story = story_of_all_steps(run, where)
    text = text_of_calls(story, story.origins.of_node[name], StepWriter(story, None))
    return text or f"{name} has no step in this run.\n"


def story_of_all_steps(run: Run, where: str) -> Story:
    return required(story_for_steps(run, range(WHOLE**2), detailed=()), where)


def text_of_calls(story: Story, calls: list[HandlerCall], writer: StepWriter) -> str:
    moments = []
    for call in calls:
        texts = writer.cause(call), *writer.effects(call)
        moments.append(Moment(call.at_us, story.row_of(call.event), texts, call))
    return "".join(f"{printable(line)}\n" for line in aligned_lines(moments))


def known_node(run: Run, node: object, where: str) -> str:
    names = list(dict.fromkeys((*run.scenario.node_names, *run.scenario.client_names)))
    if not isinstance(node, str) or node not in names:
        hint = did_you_mean(str(node), names)
        raise InputError(mismatch(where, f"one of {', '.join(names)}", describe_input(node), hint))
    return node


def required(story: Story | None, where: str) -> Story:
    if story is None:
        message = f"{where}: the steps cannot be shown: {NO_STEPS}"
        raise InputError(message)
    return story
