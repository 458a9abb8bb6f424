"""How reports show a protocol. `ProtocolDefinition.view` names an object of this kind."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from pkgutil import resolve_name

from paxos_des.errors import InputError
from paxos_des.node.runtime.events import TraceEvent
from paxos_des.report.story.attributes import AttributeRecorder
from paxos_des.report.story.reader import Reader
from paxos_des.report.story.recorder import Recorder
from paxos_des.report.story.vote_reader import VoteReader
from paxos_des.report.wording import Wording
from paxos_des.scenario.scenario import Scenario


def _refuse_specification(*_: object) -> None:
    message = "--tla: expected a trace of the built-in protocol: this one has no specification"
    raise InputError(message)


@dataclass(frozen=True)
class View:
    """The parts of a report that depend on the protocol. The defaults serve any."""

    wording: Wording = field(default_factory=Wording)
    reader: type[Reader] = VoteReader
    recorder: type[Recorder] = AttributeRecorder
    roles: tuple[str, ...] = ()
    """The files of this package with the correct protocol. Steps show their lines."""
    folders_with_bugs: tuple[str, ...] = ()
    """Likewise, the folders with its variants."""
    round_name: str = "ballot"
    """What a row is in the table of a slot."""
    round_help: str = ""
    write_specification: Callable[[Scenario, Iterable[TraceEvent | None], Path], None] = (
        _refuse_specification
    )
    """Writes a trace to a folder, with a specification in TLA+."""


PLAIN_VIEW = View()


def view_of(scenario: Scenario) -> View:
    view: View = resolve_name(scenario.definition.view)
    return view
