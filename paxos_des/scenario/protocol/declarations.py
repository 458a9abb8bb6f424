"""What the node classes of a protocol declare, taken together."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import chain
from typing import Any

from paxos_des.names import invariant_name
from paxos_des.node import Node
from paxos_des.node.runtime.own_methods import eventually_of, listed_in_eventually, must_reach_of
from paxos_des.program_hooks import program_hooks


@dataclass(frozen=True)
class Declarations:
    """Reads the classes each time: a notebook or a test may change their attributes."""

    classes: tuple[type[Node], ...]

    @property
    def operations(self) -> list[Any] | Callable[..., object]:
        """What clients ask for: the lists of all classes, or the function that draws it."""
        listed: list[Any] = []
        for kind in self.classes:
            if callable(kind.operations):
                return kind.operations
            listed += kind.operations
        return listed

    @property
    def invariant_names(self) -> tuple[str, ...]:
        found = [invariant_name(one) for kind in self.classes for one in kind.invariants]
        return tuple(dict.fromkeys(found))

    @property
    def eventually(self) -> tuple[Callable[..., object], ...]:
        """The functions that the classes list in `eventually`, as far as they are checked."""
        return tuple(dict.fromkeys(chain.from_iterable(map(eventually_of, self.classes))))

    @property
    def eventually_names(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(map(invariant_name, self.eventually)))

    @property
    def unclear_names(self) -> tuple[str, ...]:
        """The names of the others. The nodes use that list themselves, so it may hold callbacks."""
        listed = [
            invariant_name(one) for kind in self.classes for one in listed_in_eventually(kind)
        ]
        if not listed:
            return ()
        taken = *self.eventually_names, *self.invariant_names
        return tuple(name for name in dict.fromkeys(listed) if name not in taken)

    @property
    def must_reach(self) -> tuple[str, ...]:
        """The marks that the classes list in `must_reach`."""
        return tuple(dict.fromkeys(one for kind in self.classes for one in must_reach_of(kind)))

    @property
    def has_programs(self) -> bool:
        """Whether one of the classes is a `Program`, even one without packages."""
        return any(map(program_hooks().is_program, self.classes))

    @property
    def hosted_packages(self) -> tuple[str, ...]:
        """The packages that the `Program` classes run."""
        return program_hooks().packages(self.classes)
