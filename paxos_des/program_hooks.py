"""All that the framework asks about nodes of the class `Program`, which run a library.

The defaults hold while there is no such class. Its import puts other hooks in their place, which
give the same answers for other nodes. So a run without a library imports none of its code.
"""

# ruff: noqa: ANN401, ARG002 - scenarios, clusters and machines are of higher layers

from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from types import FrameType
from typing import Any, Literal, NamedTuple, Protocol

from paxos_des.names import NodeId

Activity = Literal["running", "importing", "ending"]


class ThreadState(NamedTuple):
    """What a thread does between two events."""

    name: str
    activity: str
    place: str
    """The innermost line outside the standard library, and its function; or empty."""
    stalled_until_us: int | None

    @property
    def subject(self) -> str:
        return f"thread {self.name} ({self.place})".removesuffix(" ()")

    def __str__(self) -> str:
        return f"{self.subject} {self.activity}"


class ProgramWords(Protocol):
    """Decodes what the libraries of a run have sent and written."""

    def entries(self, entries: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]: ...
    def change_at(self, node: NodeId, place: object) -> str | None: ...
    def reword(self, sentence: str, key: Any, sent: Any) -> str: ...


class ProgramHooks:
    """Get it from `program_hooks` for each use."""

    folders: tuple[str, ...] = ()
    """Those of this package that simulate an operating system."""

    # Classes and scenarios.

    def is_program(self, node: object) -> bool:
        """Return whether a node, or a class of nodes, is a `Program`."""
        return False

    def packages(self, classes: Iterable[type]) -> tuple[str, ...]:
        return ()

    def has_threads(self, scenario: Any) -> bool:
        return False

    def longest_stall_us(self, scenario: Any) -> int:
        return 0

    def failure_record(self, scenario: Any) -> dict[str, str]:
        """Return what a failure file says about the libraries."""
        return {}

    # A run.

    def prepare(self, cluster: Any) -> None:
        """Take the settings of a cluster that has no nodes yet."""

    def whole_run(self, stop: Callable[[], object]) -> AbstractContextManager[None]:
        """Return the context for a run that has a `Program`. For `stop`, see `Signals`."""
        return nullcontext()

    def part_of_run(self, cluster: Any, stop: Callable[[], object]) -> AbstractContextManager[None]:
        """Likewise for some of its events, so that the process is not prepared anew for each."""
        return nullcontext()

    def on_power_loss(self, machine: Any) -> None:
        """Let the next life of a node lack what it has not synced."""

    def on_wipe(self, machine: Any) -> None:
        """Drop what is known about the files of a node."""

    def gap_behind(self, cluster: Any, violation: Any, repeat: Callable[..., Any]) -> str | None:
        """Return why the violation of a finished run is no bug, if a repetition shows that."""
        return None

    def shared_packages(self, cluster: Any) -> set[str]:
        """Return the packages that the nodes of a finished run have used without a copy each."""
        return set()

    def doubt_about_pass(self, run: Any) -> str | None:
        """Return which shared packages may have kept a run from failing, and what to do."""
        return None

    def kept_between_runs(self, simulate: Callable[[], Any]) -> str | None:
        """Return which packages may make a run depend on earlier ones, and what to do."""
        return None

    # What a run has not tested.

    def doubts_about_classes(self, scenario: Any) -> Iterable[Any]:
        """Return a `Doubt` for each attribute that may have no effect."""
        return ()

    def doubts_about_fault(self, kind: str, names: Iterable[NodeId], subject: str) -> Iterable[Any]:
        """Return a `Doubt` for each thing that a fault needs of a library."""
        return ()

    def may_stall(self, cluster: Any) -> bool:
        return False

    def has_connections(self, cluster: Any) -> bool:
        """Return whether a node has accepted one of TCP, even without data."""
        return False

    def why_unreached(self, cluster: Any, *, has_sent: bool) -> str | None:
        """Return why no packet has reached a socket of another node, if that is known."""
        return None

    def usage(self, roster: Any) -> object:
        """Return what `untried_in_run` needs of a run. It keeps no node alive."""
        return None

    def untried_in_run(self, usage: Any, scenario: Any) -> Iterable[str]:
        """Return a sentence for each fault that is off, although a library has used its subject."""
        return ()

    def untried_in_scenario(self, scenario: Any) -> Iterable[str]:
        return ()

    # Showing a run.

    def wording(self, cluster: Any) -> ProgramWords | None:
        return None

    def watch_files(self, cluster: Any, on_change: Callable[[NodeId, int, str], object]) -> None:
        """Report each change with its node, its place in the node's log, and its words."""

    def files_and_threads(self, node: Any) -> tuple[dict[str, str], list[ThreadState]] | None:
        return None

    # The code that runs at this moment.

    def activity(self) -> Activity | None:
        """Return what a library does in this thread: "importing" is for a shared module."""
        return None

    def refuse_inner_run(self) -> None:
        """End the run of a library that begins a simulation itself."""

    def call_outside(self, call: Callable[[], object], *, is_switching: bool) -> None:
        """Make a call with real clocks and files, even while they are being replaced."""
        call()

    def begins_thread(self, frame: FrameType) -> bool:
        """Return whether the outermost call of a stack is that of a simulated thread."""
        return False

    def lists_garbage(self, frame: FrameType) -> bool:
        return False

    def prepares_import(self, frame: FrameType) -> bool:
        return False

    def safe_to_keep(self, stack: list[FrameType]) -> list[FrameType]:
        """Return the outer calls of a stack, as far as a sample of them cannot change the run."""
        return stack


_installed = [ProgramHooks()]


def program_hooks() -> ProgramHooks:
    return _installed[0]


def install_program_hooks(hooks: ProgramHooks) -> None:
    _installed[0] = hooks
