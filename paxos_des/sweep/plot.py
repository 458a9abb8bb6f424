"""Figures of sweeps, in one style.

    figure, axes = new_figure()
    plot_metric(table, axes, x="failed_acceptors", y="latency_us", by="acceptors", statistic="p99")
    save(figure, "latency")

A figure fits a column of a paper. Points have 95 % confidence intervals over runs, and stand where
they were measured. If all runs have the same mean, no interval is drawn. Colours are told apart by
colour-blind readers, and markers by everybody.
"""

# ruff: noqa: E402 - the packages are checked before they are imported
from paxos_des.support.extras import require_packages

require_packages("a figure", "matplotlib")

import matplotlib as mpl
from matplotlib.ticker import PercentFormatter

from paxos_des.sweep.figures.canvas import COLOURS, MARKERS, STYLE, new_figure, save
from paxos_des.sweep.figures.overview import plot_service
from paxos_des.sweep.figures.panel import plot, plot_metric

__all__ = [
    "COLOURS",
    "MARKERS",
    "STYLE",
    "PercentFormatter",
    "mpl",
    "new_figure",
    "plot",
    "plot_metric",
    "plot_service",
    "save",
]
