"""A row of the table of verdicts."""

from dataclasses import KW_ONLY, dataclass

TOOLS = ("run", "fuzz", "hypothesis", "sweep")
SEARCHES = ("fuzz", "hypothesis")
NO_NUMBER = "no number"


@dataclass(frozen=True)
class Row:
    """A protocol, and the verdicts that it may get. A tool without verdicts is not run.

    Write several verdicts as "ok|unknown". The class refuses a row that blames a correct protocol,
    or lets a broken one pass a search. A single run or a sweep may miss a bug.
    """

    protocol: str  # `FILE.py:CLASS` in `protocols/`, or a built-in name
    is_correct: bool
    _: KW_ONLY
    run: str = ""
    fuzz: str = ""
    hypothesis: str = ""
    sweep: str = ""
    availability: float | str | None = None  # of the sweep: within 0.1 of this, or `NO_NUMBER`
    label: str = ""  # tells rows of the same protocol apart
    scenario: str | None = None  # a preset, or a file in `protocols/`
    keys: tuple[str, ...] = ()  # each as after `--set`
    ignore: tuple[str, ...] = ()
    seeds: range = range(4)  # `run` takes the first, and Hypothesis as many examples
    in_ci: bool = False

    def __post_init__(self):
        assert self.tools, f"{self.name}: no tool has a verdict"
        for tool in self.tools:
            allowed = self.allowed(tool)
            assert allowed <= {"ok", "unknown", "violated"}, f"{self.name}: {allowed}"
            if self.is_correct:
                assert "violated" not in allowed, f"{self.name} is correct, but {tool} may blame it"
            elif tool in SEARCHES:
                assert "ok" not in allowed, f"{self.name} is broken, but {tool} may pass it"

    @property
    def name(self):
        return f"{self.protocol}, {self.label}" if self.label else self.protocol

    @property
    def tools(self):
        return [tool for tool in TOOLS if getattr(self, tool)]

    def allowed(self, tool):
        return set(getattr(self, tool).split("|"))


def correct(protocol, **columns):
    return Row(protocol, is_correct=True, **columns)


def broken(protocol, **columns):
    return Row(protocol, is_correct=False, **columns)


def everywhere(verdicts):
    """Return the columns of a row that gets the same verdicts from every tool."""
    return dict.fromkeys(TOOLS, verdicts)
