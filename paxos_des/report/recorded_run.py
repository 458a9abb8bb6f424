"""Draws a saved trace whose run cannot be repeated, from its events alone."""

from collections.abc import Iterable
from functools import cached_property
from pathlib import Path

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.cluster.narrator import Narrator
from paxos_des.cluster.result import Stats
from paxos_des.cluster.run import Run
from paxos_des.report.explanation.explain import Explanation
from paxos_des.report.page.page import page_of
from paxos_des.report.page.size_limit import warn_if_slow
from paxos_des.report.picture import Picture, picture_of, title_of
from paxos_des.report.run_overview import Overview
from paxos_des.report.story.recorder import Recorder
from paxos_des.report.story.story import Story
from paxos_des.report.timeline import with_deliveries
from paxos_des.report.view import view_of
from paxos_des.report.wording import Entry
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.trace import TraceHeader
from paxos_des.support.files import output_path, write_text


class RecordedRun(Run):
    """The part of a `Run` that its report and its picture need. It is never simulated, so they have
    no code, node attributes or alternatives. `head` is the verdict, followed by a note about this.
    """

    def __init__(
        self,
        scenario: Scenario,
        header: TraceHeader,
        entries: Iterable[Entry],
        violation: Violation | None,
        head: tuple[str, str],
    ) -> None:
        self.scenario, self.seed, self.head = scenario, header.seed, head
        self._title = title_of(self, header.protocol)  # the scenario may have a stand-in
        self.overrides, self.gap, self.finished = (), None, False
        self._entries, numbers = _with_each_delivery(entries)
        self._violations = ()
        if violation is not None:
            evidence = tuple(numbers[index] for index in violation.evidence if index in numbers)
            self._violations = (replace(violation, evidence=evidence),)
        end_us = max((entry["time_us"] for entry in self._entries), default=0)
        overview = Overview((), self._entries, end_us)
        self.stats = Stats(
            events=len(self._entries), simulated_us=end_us, answered=len(overview.answered_us),
            unanswered=len(overview.unanswered_us),
            # No report reads the other fields.
            messages={}, chosen=0, chosen_slots=0, leased_reads=0, choose_us=(), reply_us=(),
            elections=0,
        )  # fmt: skip

    @cached_property
    def story(self) -> Story:
        view, recorder = view_of(self.scenario), Recorder()
        recorder.narrator = Narrator(self.scenario)
        return Story(self, recorder, view.wording, view.reader, entries=self._entries)

    @property
    def _explanation(self) -> Explanation:
        return Explanation(self.head, story=self.story, diagnosis=self.head[1:])

    def timeline(self, path: str | Path, *, command: str = "", inspect: str = "") -> None:
        warn_if_slow(len(self._entries), steps=0)
        page = page_of(self, self._title, command, self._explanation, inspect)
        write_text(output_path(path, "html"), page)

    def picture(self, path: str | Path | None = None) -> Picture:
        picture = picture_of(self, self.story.overview, self._explanation, self._title)
        if path is not None:
            write_text(output_path(path, "svg"), picture)
        return picture


def _with_each_delivery(entries: Iterable[Entry]) -> tuple[list[Entry], dict[int | None, int]]:
    """Return entries as a `Story` needs them: each delivery is one, and their indexes are their
    positions. Also return the new index for each recorded one.
    """
    renumbered: list[Entry] = []
    numbers: dict[int | None, int] = {}
    for position, entry in enumerate(with_deliveries(entries)):
        numbers[entry.get("index")] = position
        changes = {"index": position}
        if "message_id" in entry:
            changes["message_id"] = numbers.get(entry["message_id"], position)
        renumbered.append({**entry, **changes})
    return renumbered, numbers
