"""What a search asks of a strategy."""

# ruff: noqa: ARG004 - a default does not need all that an override may need

from typing import ClassVar, Literal, Self

from paxos_des.cluster.attempt import Attempt
from paxos_des.scenario.scenario import Scenario

Share = Literal["none", "some", "all"]


class Strategy:
    """Chooses one schedule of a scenario for each seed. A subclass is made from the scenario and
    the names of the checks, and needs only `attempt`.
    """

    learns: ClassVar[bool] = False
    """Whether a schedule depends on the earlier seeds of its round, and not only on its own."""
    round_size = 1
    """The most seeds that a round has."""
    checks_deadlines = True
    """Whether some of its runs are judged by `liveness_deadline`."""
    deadline_us: int | None = None
    """A deadline that it adds to some runs."""

    def attempt(self, seed: int) -> Attempt:
        raise NotImplementedError  # each strategy has its own way to choose a schedule

    def start_round(self) -> None:
        """Discard what was learned. Rounds are independent, so any process can try any of them."""

    def skip(self, seeds: int) -> None:
        """Begin a new round with the kinds of run that would follow this many seeds. Short rounds
        would otherwise consist mostly of the easy runs with which a search starts.
        """

    def continue_round(self, earlier: Self) -> None:
        """Take over a round from the strategy of another variant of the scenario. A round begins
        with one run of every kind, so a variant with a round of its own would get little else.
        """

    @staticmethod
    def varied_keys(scenario: Scenario) -> list[str]:
        """Return the keys of a scenario that differ between its runs."""
        return []

    @staticmethod
    def scheduled_runs(scenario: Scenario) -> Share:
        """Return in how many runs a scheduler picks the order of events, and the crashes."""
        return "none"
