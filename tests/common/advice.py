"""A reader who does what the command line recommends, word for word.

It knows only the printed text. If that names a key without a value, as in "set a later failed_at",
the reader picks a generous one.
"""

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property

from shell import in_process

from paxos_des.support.diagnostic_kinds import KINDS

_CITIES = '{"*"="Dallas","*-1"="Tokyo","*-2"="Frankfurt"}'
_PHRASES: dict[str, dict[str, object]] = {
    "two leaders": {"leaders": 2},
    "a batch_size above 1": {"batch_size": 3},
    "a batch_wait": {"batch_wait": "5ms"},
    "a snapshot_interval": {"snapshot_interval": 1},
    "a state_machine": {"state_machine": "kv"},
    "a link that loses messages": {"drop": 0.1},
    "latency_matrix": {"latency_matrix": "ibm-cloud-2024-08-25"},
    "regions": {"regions": _CITIES},
    "links": {"links": '[{from="*",to="*-1",delay="9ms"},{from="*",to="*-2",delay="5ms"}]'},
    "acceptors and leaders": {"acceptors": 3, "leaders": 2, "nodes": None},
    "failed_acceptors": {"failed_acceptors": 1},
    "failed_nodes": {"failed_nodes": 1},
    "failed_for": {"failed_for": "1ms"},
    "a later failed_at": {"failed_at": "700ms"},
    "nodes": {"nodes": 5},
    "max_in_flight": {"max_in_flight": "all"},
    "an fsync above 0": {"fsync": "5ms"},
    "its duration": {"faults.duration": "2s"},
    "a longer duration": {"faults.duration": "2s"},
    "a duration": {"faults.duration": "5ms"},
    "default_seed": {"default_seed": 1},
    "clock-rate in nemesis.kinds": {"nemesis.kinds": '["clock-rate"]'},
    "a horizon of liveness_deadline after the last fault and the last response": {"horizon": "60s"},
}
"""What the reader makes of advice without a value. None takes a key back."""
_NEEDS_CODE = r"a custom protocol|a Program|a model|declare nodes_needed"
_VERB = r"(?:\(|[:;,] (?:or )?)(?:set|add|raise|(?:it|they|that) needs?) (?!--)"


@dataclass(frozen=True)
class Command:
    """A command line, and what it prints."""

    words: tuple[str, ...]
    keys: dict[str, object] = field(default_factory=dict)  # for --set

    @classmethod
    def of_line(cls, line: str) -> "Command":
        return cls(tuple(shlex.split(line)[1:]))

    def __str__(self) -> str:
        return shlex.join(("paxos-des", *self.arguments))

    @property
    def arguments(self) -> list[str]:
        name, *rest = self.words
        first = ["--jobs", "1"] if name == "fuzz" else []
        for key, value in self.keys.items():
            first += ["--set", f"{key}={value}"]
        return [name, *first, *rest]

    def with_keys(self, keys: dict[str, object]) -> "Command":
        both = self.keys | keys
        return replace(self, keys={key: one for key, one in both.items() if one is not None})

    def with_words(self, *words: str) -> "Command":
        return replace(self, words=(*self.words, *words))

    @cached_property
    def _said(self) -> tuple[int, str, str]:
        code, *texts = in_process(*self.arguments)
        return code, *(re.sub(rf"(?m) \[({'|'.join(KINDS)})\]$", "", one) for one in texts)

    @property
    def code(self) -> int:
        return self._said[0]

    @property
    def text(self) -> str:
        return self._said[1].replace("\\\n", "")

    @property
    def complaints(self) -> list[str]:
        """Its warnings, and its refusal."""
        return re.findall(r"(?m)^paxos-des: (.*)", self._said[2])

    @property
    def refusal(self) -> str | None:
        return self.complaints[-1] if self.code == 2 else None

    def rows(self, label: str) -> list[str]:
        return re.findall(rf"(?m)^{label}  +(.*)", self.text)

    def printed_commands(self) -> Iterator[tuple[str, "Command"]]:
        """Yield each command that it prints, with its title."""
        for title, line in re.findall(r"(?m)^(\w.*?)(?::\n)?  +(paxos-des .*)", self.text):
            yield title, Command.of_line(line)


def settings_advised(sentence: str) -> Iterator[dict[str, object]]:
    """Yield the keys of each way that a sentence offers. Advice that this reader does not
    understand is an error, so that none goes untried.
    """
    for advice in re.findall(rf"{_VERB}([^();]*)", sentence):
        for way in re.split(r",? or (?:set )?", advice.strip(". ")):
            if re.match(_NEEDS_CODE, way):
                continue
            keys: dict[str, object] = {}
            for item in [way] if way in _PHRASES else re.split(", | and ", way):
                key, has_value, value = item.partition("=")
                assert has_value or item in _PHRASES, f"cannot follow {item!r} of: {sentence}"
                keys |= {key.strip(): value.strip()} if has_value else _PHRASES[item]
            yield keys


def options_in(sentence: str) -> list[str]:
    """Return the options that a sentence spells out, with their values."""
    found = re.findall(r"(--[a-z-]+) ('[^']*'|[^\s,;)]+)", sentence)
    return [word.strip("'") for pair in found for word in pair]


def subjects_of(complaint: str) -> set[str]:
    """Return the settings that a warning calls idle."""
    found = re.match(r"(.*?) (?:ha(?:s|ve) no effect|is never used)", complaint)
    return set(re.split(", | and ", found[1])) if found else set()
