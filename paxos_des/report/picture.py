"""A run as one picture: its overview or the steps of its violation, and a chart of operations."""

from base64 import b64encode

from paxos_des.cluster.run import Run
from paxos_des.report.charts.drawing import MARGIN, Drawing
from paxos_des.report.charts.operations_chart import chart_of_violation
from paxos_des.report.charts.run_chart import draw_overview
from paxos_des.report.explanation.explain import Explanation, explanation_of
from paxos_des.report.explanation.steps_chart import StepsChart
from paxos_des.report.run_overview import Overview
from paxos_des.scenario.own_protocol import short_name

_DEFAULT_SCENARIOS = "own", "lasting"
"""The tools choose these for a custom protocol, so their names tell its author nothing."""


class Picture(str):
    """The text of an SVG file, which a notebook shows as a picture."""

    __slots__ = ()

    def __repr__(self) -> str:
        return f"<Picture: {len(self):,} characters of SVG>"

    def _repr_svg_(self) -> str:
        return str(self)

    def _repr_html_(self) -> str:
        return self.image

    @property
    def image(self) -> str:
        """An `img` element. A notebook that is not trusted loses `svg` elements, and keeps this."""
        data = b64encode(self.encode()).decode()
        return f'<img alt="Overview of the run" src="data:image/svg+xml;base64,{data}">'


def title_of(run: Run, protocol: str | None = None) -> str:
    seed = "" if run.seed is None else f", seed {run.seed}"
    protocol = short_name(protocol or run.scenario.protocol).rpartition("/")[2]
    if run.scenario.name not in _DEFAULT_SCENARIOS:
        return f"{run.scenario.name}, protocol {protocol}{seed}"
    nemesis, faults = run.scenario.nemesis, run.scenario.faults
    is_permanent = (nemesis and nemesis.leaves) or any(one.kind == "leave" for one in faults)
    return f"Protocol {protocol}{', with permanent faults' if is_permanent else ''}{seed}"


def picture_of(
    run: Run, overview: Overview | None = None, told: Explanation | None = None, title: str = ""
) -> Picture:
    """Return the picture as SVG. Pass the overview and the explanation if they are known."""
    violation, steps = run.first_violation, None
    if violation is not None:
        told = told or explanation_of(run)
        if any(one.call for one in told.moments):
            has_programs = run.scenario.definition.declared.has_programs  # they send bytes
            steps = StepsChart(told.moments, has_fields=not has_programs)
        if told.story is not None:
            overview, violation = told.story.overview, told.story.run.first_violation
    if overview is None:
        overview = Overview(run.scenario.node_names, run.trace, run.ended_us)
    drawing = Drawing(steps.width) if steps else Drawing()
    drawing.paragraph(title or title_of(run))
    if told is not None:
        colour = "bad" if violation or overview.unanswered_us else "text"
        for sentence in told.head:
            drawing.paragraph(sentence, colour)
    elif why := run.gap or run._doubt:
        drawing.paragraph(f"The verdict is unknown: {why}", "bad")
    drawing.y += MARGIN
    if steps is not None:
        steps.draw(drawing)
    else:
        draw_overview(drawing, overview, None if violation is None else violation.time_us)
    chart = chart_of_violation(overview.exchanges, violation, run.scenario)
    if chart is not None:
        drawing.y += MARGIN
        chart.draw(drawing)
    return Picture(drawing.svg())
