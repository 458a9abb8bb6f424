"""The style of figures, and their files."""

from collections.abc import Sequence
from io import BytesIO
from pathlib import Path
from typing import Any

import matplotlib as mpl
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
lazy from matplotlib import pyplot as plt

from paxos_des.support.file_formats import FIGURE_FORMATS
from paxos_des.support.files import write_bytes
from paxos_des.support.outputs import require_own
from paxos_des.support.version import __version__

WIDTH_IN, HEIGHT_IN = 3.4, 2.3
"""A column of a paper with two."""
FORMATS = ("png", "svg", "pdf")
COLOURS = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#56b4e9", "#e69f00", "#000000")
"""The colours of the series in a figure, from Okabe and Ito, *Color Universal Design*, 2008."""
MARKERS = "osDvPX*"
"""The Matplotlib markers of the series in a figure."""
STYLE = {
    "axes.formatter.min_exponent": 5,  # a logarithmic axis has 100, not 10²
    "axes.grid": True,
    "axes.spines.right": False,
    "axes.spines.top": False,
    "errorbar.capsize": 2,
    "figure.dpi": 150,
    "figure.constrained_layout.use": True,
    "font.size": 8,
    "grid.alpha": 0.3,
    "legend.frameon": False,
    "savefig.dpi": 300,
    "svg.fonttype": "none",  # text can be searched
    "svg.hashsalt": "paxos_des",  # the same figure gives the same file
}
"""The Matplotlib settings of the figures, for `matplotlib.rc_context`."""

MOVABLE = "movable-legend"
"""The id of a legend that `save` moves if it covers data."""


class SweepFigure(Figure):
    """A figure that knows the provenance of its tables, and that notebooks display."""

    sources: tuple[str, ...] = ()

    def _repr_png_(self) -> bytes:
        return _rendered(self, "png", dpi="figure")


def new_figure(rows: int = 1, height_in: float = HEIGHT_IN) -> tuple[Figure, Any]:
    """Return a Matplotlib figure that fits one column of a paper, and its axes. With several
    `rows`, the axes are an array and share their x-axis.
    """
    with mpl.rc_context(STYLE):
        figure = SweepFigure(figsize=(WIDTH_IN, height_in * rows))
        return figure, figure.subplots(rows, sharex=True)


def pyplot_axes() -> Axes:
    """Return the axes of a new figure that notebooks, `plt.show` and `plt.savefig` know."""
    # Outside of the style, whose end would undo the settings of a notebook's backend.
    figure = plt.figure(
        figsize=(WIDTH_IN, HEIGHT_IN), dpi=150, layout="constrained", FigureClass=SweepFigure
    )
    with mpl.rc_context(STYLE):
        axes: Axes = figure.add_subplot()
    return axes


def legend_above(axes: Axes) -> None:
    """Move the legend above the only axes of a figure, which stays in its column if that fits."""
    if (legend := axes.get_legend()) is None:
        return
    figure = axes.figure.figure
    across = max(int(0.8 * figure.bbox.width / legend.get_window_extent().width), 1)
    top = 1.18 if axes.get_title("left") or axes.get_title("right") else 1
    legend = axes.legend(
        loc="lower center", bbox_to_anchor=(0.5, top), ncols=across, columnspacing=1
    )
    width_in, height_in = np.divide(legend.get_window_extent().size, figure.dpi)
    figure.set_size_inches(max(WIDTH_IN, width_in + 0.7), HEIGHT_IN + height_in)


def save(figure: Figure | Axes, path: str | Path, formats: Sequence[str] = FORMATS) -> list[Path]:
    """Save a figure (or the figure containing the given axes) to `path` in each format, and return
    the files. A path with a suffix, such as `latency.pdf`, produces one file.

    The output is reproducible. Its metadata contains the package version and a JSON list of each
    table's provenance.
    """
    if isinstance(figure, Axes):
        figure = figure.figure.figure  # the first may be a subfigure
    files = figure_files(path, formats)
    for file in files:
        write_bytes(file, _rendered(figure, file.suffix[1:]))
    return files


def figure_files(path: str | Path, formats: Sequence[str] = FORMATS) -> list[Path]:
    """Return the files that `save` writes. Refuse a name that it derives from `path`, if another
    program wrote that file.
    """
    if formats is FORMATS and Path(path).suffix[1:] in FORMATS:
        return [Path(path)]
    files = [Path(f"{path}.{form}") for form in formats]
    for file in files:
        if file.suffix in FIGURE_FORMATS:
            require_own(file, FIGURE_FORMATS[file.suffix])
    return files


def _rendered(figure: Figure, form: str, dpi: str | None = None) -> bytes:
    metadata: dict[str, str | None] = {
        "Software" if form == "png" else "Creator": f"paxos_des {__version__}"
    }
    if form != "png":
        metadata["Date" if form == "svg" else "CreationDate"] = None
    if isinstance(figure, SweepFigure) and figure.sources:
        metadata["Subject" if form == "pdf" else "Description"] = f"[{', '.join(figure.sources)}]"
    content = BytesIO()
    with mpl.rc_context(STYLE):
        _move_legends(figure)
        figure.savefig(content, format=form, metadata=metadata, dpi=dpi)
    return content.getvalue()


def _move_legends(figure: Figure) -> None:
    """Put each legend that covers data beside its axes. Only now are their limits known."""
    added_in = 0.0
    for axes in figure.axes:
        legend = axes.get_legend()
        if legend is None or legend.get_gid() != MOVABLE:
            continue
        legend.set_gid(None)
        figure.draw_without_rendering()
        box = legend.get_window_extent()
        if _covers_data(box, axes):
            legend.set_loc("upper left")
            legend.set_bbox_to_anchor((1, 1))
            more_in = max(box.width / figure.dpi - added_in, 0)
            figure.set_figwidth(figure.get_figwidth() + more_in)
            added_in += more_in


def _covers_data(box: Any, axes: Axes) -> bool:  # noqa: ANN401 - a box in pixels
    drawn = [(one, one.get_path(), one.get_linestyle() != "None") for one in axes.lines]
    bars = [(one, path, True) for one in axes.collections for path in one.get_paths()]
    for artist, path, is_connected in (*drawn, *bars):
        pixels = artist.get_transform().transform_path(path)
        if box.count_contains(pixels.vertices):
            return True
        is_whole = is_connected and len(pixels) and np.isfinite(np.asarray(pixels.vertices)).all()
        if is_whole and pixels.intersects_bbox(box, filled=False):
            return True
    return False


def as_typed(text: object) -> str:
    """Return a user's text so that Matplotlib does not take a part of it for a formula."""
    shown = "".join(one if one.isprintable() or one == "\n" else " " for one in str(text))
    return shown.replace("$", r"\$")


def column_title(column: str, statistic: str = "") -> str:
    """Return a column's name for readers: `latency_us` is `latency`."""
    return f"{column.removesuffix('_us').replace('_', ' ')} {statistic}".strip()
