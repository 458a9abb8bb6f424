"""Figures: what is drawn is what the table says, and the same table gives the same files."""

from pathlib import Path

import pandas as pd
import pytest

from paxos_des import Scenario, __version__
from paxos_des.errors import InputError
from paxos_des.sweep import sweep
from paxos_des.sweep.plot import COLOURS, new_figure, plot_metric, plot_service, save


@pytest.fixture
def table() -> pd.DataFrame:
    """Three and five acceptors, of which up to two have failed; two runs with two requests each."""
    rows = [
        {
            "acceptors": acceptors, "failed_acceptors": failed, "seed": seed, "deadline_us": 10_000,
            "availability": float(2 * failed < acceptors),
            "latency_us": [1_000 * (1 + failed), 2_000] if 2 * failed < acceptors else [99_000] * 2,
        }
        for acceptors in (3, 5) for failed in (0, 1, 2) for seed in (0, 1)
    ]  # fmt: skip
    return pd.DataFrame(rows)


def test_points_stand_where_they_were_measured(table: pd.DataFrame) -> None:
    _, axes = new_figure()

    plot_metric(table, axes, x="failed_acceptors", y="latency_us", by="acceptors")

    three, five = (line for line in axes.lines if line.get_label().startswith("acceptors"))
    assert (list(three.get_xdata()), list(three.get_ydata())) == ([0, 1], [1.5, 2])
    assert (list(five.get_xdata()), list(five.get_ydata())) == ([0, 1, 2], [1.5, 2, 2.5])
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("failed acceptors", "latency (ms)")


def test_what_is_beyond_the_deadline_is_marked_and_not_drawn_as_a_number(
    table: pd.DataFrame,
) -> None:
    _, axes = new_figure()

    plot_metric(table, axes, x="failed_acceptors", y="latency_us", by="acceptors", statistic="p99")

    (mark,) = axes.texts
    assert mark.get_text() == "△"
    assert mark.xy == (2, 1)  # at the upper edge
    assert axes.get_title("right") == "△ lower bound (top: over 10 ms)"


def test_the_title_has_the_time_of_the_earliest_fault() -> None:
    faults = [{"at": "900ms", "fail": "acceptor-0"}, {"at": "80ms", "fail": "acceptor-1"}]

    figure = plot_service(sweep({"drop": [0]}, faults=faults, replications=1), details=True)

    assert figure.get_suptitle().endswith("faults begin at 80 ms")


def test_theory_is_a_line_in_the_colour_of_its_series(table: pd.DataFrame) -> None:
    _, axes = new_figure()

    plot_metric(
        table, axes, x="failed_acceptors", y="availability", by="acceptors",
        theory=lambda point: float(2 * point["failed_acceptors"] < point["acceptors"]),
    )  # fmt: skip

    lines = [line for line in axes.lines if line.get_linestyle() == "-"]
    assert [(line.get_color(), list(line.get_ydata())) for line in lines] == [
        (COLOURS[0], [1, 1, 0]), (COLOURS[1], [1, 1, 1])
    ]  # fmt: skip


def test_texts_stand_on_the_axis_in_their_order(table: pd.DataFrame) -> None:
    _, axes = new_figure()
    named = table.assign(shape=table["failed_acceptors"].map({0: "none", 1: "few", 2: "many"}))

    plot_metric(named[named["acceptors"] == 5], axes, x="shape", y="availability")

    assert [label.get_text() for label in axes.get_xticklabels()] == ["none", "few", "many"]


def test_the_same_table_gives_the_same_files_with_their_origin(
    table: pd.DataFrame, tmp_path: Path
) -> None:
    varied = ["acceptors", "failed_acceptors"]

    first = save(plot_service(table, varied), tmp_path / "first")
    second = save(plot_service(table, varied), tmp_path / "second")

    assert [file.suffix for file in first] == [".png", ".svg", ".pdf"]
    for one, other in zip(first, second, strict=True):
        assert one.read_bytes() == other.read_bytes()
        assert f"paxos_des {__version__}".encode() in one.read_bytes()


def test_an_unknown_column_is_refused(table: pd.DataFrame) -> None:
    _, axes = new_figure()

    with pytest.raises(InputError, match=r"unknown column 'availabilty' .did you mean 'availab"):
        plot_metric(table, axes, x="acceptors", y="availabilty")


def test_lines_say_what_is_between_measurements() -> None:
    """Steps and theory are solid, and dotted lines only connect. Runs that agree have no bar."""
    table = pd.DataFrame({"acceptors": [3, 3, 5, 5], "availability": [1.0, 1.0, 0.0, 0.5]})

    for steps, style in ((True, ("steps-mid", "-")), (False, ("default", ":"))):
        _, axes = new_figure()
        plot_metric(table, axes, x="acceptors", y="availability", steps=steps)

        assert (axes.lines[0].get_drawstyle(), axes.lines[0].get_linestyle()) == style
        (bars,) = axes.containers
        assert [len(bar) for bar in bars[2][0].get_segments()] == [0, 2]


def drawn_values(axes):
    return {value for line in axes.lines for value in line.get_ydata()}


def test_known_latencies_beyond_the_deadline_are_drawn(table):
    _, latency = plot_service(table.assign(unanswered=0), ["acceptors", "failed_acceptors"]).axes

    assert {2, 99} <= drawn_values(latency)
    assert (latency.get_yscale(), list(latency.texts)) == ("log", [])


def test_without_any_answer_the_lower_bounds_are_drawn(table):
    _, latency = plot_service(table.query("availability == 0"), ["acceptors"]).axes

    assert (drawn_values(latency), latency.get_title("right")) == ({99}, "△ lower bound")


def test_violated_runs_have_a_panel_and_unmeasured_columns_have_none(table):
    some = table.assign(verdict=["violated"] * 3 + ["ok"] * 9)
    every = table.assign(verdict="violated", availability=None, latency_us=None, deadline_us=None)

    violated, availability, _ = plot_service(some, ["acceptors"]).axes
    (only,) = plot_service(every, ["acceptors"]).axes

    assert list(violated.lines[0].get_ydata()) == [0.5, 0]
    assert [list(one.get_xdata()) for one in availability.lines if one.get_marker() == "x"] == [[3]]
    assert list(only.lines[0].get_ydata()) == [1, 1]


def test_durations_are_numbers_on_their_axis(table):
    timed = table.assign(delay=table["failed_acceptors"].map({0: "1s", 1: "500us", 2: "20ms"}))

    top, bottom = plot_service(timed, ["delay"]).axes

    assert top.lines[0].get_xydata().tolist() == [[0.5, 1], [20, 0.5], [1_000, 1]]
    assert (bottom.get_xlabel(), bottom.get_xscale()) == ("delay (ms)", "log")


@pytest.mark.parametrize(
    ("drops", "scale"), [([0.001, 0.01, 0.1], "log"), ([0.001, 0.05, 0.1], "linear")]
)
def test_powers_of_ten_are_evenly_spaced(drops, scale):
    (axes,) = plot_service(pd.DataFrame({"drop": drops, "chosen": 1}), ["drop"]).axes

    assert (axes.get_xlabel(), axes.get_xscale()) == ("probability of message loss", scale)


def test_utilisation_is_shown_from_none_to_all():
    table = pd.DataFrame({"x": [1, 2], "utilisation": [0.005, 0.5]})

    (axes,) = plot_service(table, ["x"], details=True).axes

    assert (axes.get_yscale(), axes.get_ylim()) == ("linear", (-0.07, 1.07))


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_the_caption_says_how_a_shipped_scenario_was_changed():
    faults = [{"at": "1s", "pause": "primary"}]
    scenario = Scenario.named("steady").replace(acceptors=3, requests=2, faults=faults)
    table = sweep({"acceptors": [1, 3]}, scenario, replications=1)

    caption = plot_service(table, ["acceptors"]).get_supxlabel().replace("\n", " ")

    assert "steady, multi-paxos, custom faults, requests = 2, seeds" in caption


def test_many_lines_are_spread_over_facets():
    rows = [
        {"a": a, "b": b, "x": x, "chosen": 100 * a + 10 * b + x}
        for a in range(2) for b in range(4) for x in range(2)
    ]  # fmt: skip

    _, second = plot_service(pd.DataFrame(rows), ["a", "b", "x"]).axes

    lines = [list(one.get_ydata()) for one in second.lines if one.get_linestyle() == ":"]
    assert lines == [[100, 101], [110, 111], [120, 121], [130, 131]]
    assert second.texts[0].get_text() == "a = 1"


def test_labels_are_shown_as_typed(tmp_path):
    names = ["$5 (10%) or $9", r"\$x^$", "_low"]
    table = pd.DataFrame({"$a%$": names, "$b%$": names, "chosen": 1})
    figure, axes = new_figure()
    plot_metric(table, axes, x="$a%$", y="chosen", by="$b%$")

    for one in (figure, plot_service(table, ["$a%$", "$b%$"])):
        (file,) = save(one, tmp_path / "figure", ["svg"])
        assert all(f" {name}</text>" in file.read_text(encoding="utf-8") for name in names)


def test_a_legend_that_finds_no_room_stands_beside_the_data(tmp_path):
    table = pd.DataFrame([{"x": x, "line": y, "y": y} for x in (0, 1) for y in range(6)])
    figure, axes = new_figure()
    plot_metric(table, axes, x="x", y="y", by="line")

    save(figure, tmp_path / "figure", ["svg"])

    figure.draw_without_rendering()
    box = axes.get_legend().get_window_extent()
    assert axes.bbox.x1 <= box.x0 < box.x1 <= figure.bbox.x1


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("more", [{}, {"acceptors": [3, 5, 7], "leaders": [1, 2, 3]}])
def test_the_figure_of_the_command_fits_a_slide_and_says_what_was_measured(more):
    scenario = Scenario.named("steady").replace(failed_at="1s", arrivals="poisson", arrival_rate=5)
    vary = more | {"failed_acceptors": [0, 3]}

    figure = plot_service(sweep(vary, scenario, replications=1), [*vary], details=True)

    assert 1.5 < figure.get_figwidth() / figure.get_figheight() < 2.2
    title, caption = (
        one.replace("\n", " ") for one in (figure.get_suptitle(), figure.get_supxlabel())
    )
    assert title.startswith("What clients see, by failed acceptors")
    assert title.endswith("; nodes fail at 1 s")
    assert "requests that arrive from 1 s to 3 s" in caption


def test_a_violated_point_without_a_value_is_marked_at_the_upper_edge():
    table = pd.DataFrame({"drop": [0, 1], "availability": [1, None], "verdict": ["ok", "violated"]})

    (mark,) = plot_metric(table, new_figure()[1], x="drop").texts

    assert (mark.get_text(), mark.xy) == ("\N{MULTIPLICATION SIGN}", (1, 1))


@pytest.mark.parametrize("column", ["throughput", "availability"])
def test_only_throughput_is_annotated_with_a_growing_queue(column):
    table = pd.DataFrame({"drop": [0, 1], column: 1.0, "queue_grows": 1.0})

    axes = plot_metric(table, new_figure()[1], x="drop", y=column)

    assert ("queue grows" in axes.get_title("right")) == (column == "throughput")


def test_a_logarithmic_axis_has_plain_numbers():
    table = pd.DataFrame({"clients": [1, 10, 100, 1000], "availability": 1.0})

    axes = plot_service(table, ["clients"]).axes[-1]

    assert (axes.get_xscale(), axes.xaxis.get_major_formatter()(1000)) == ("log", "1,000")


@pytest.mark.parametrize(("more", "axis"), [(0, "leaders"), (1, "clients")])
def test_a_key_with_more_values_than_colours_becomes_the_axis(more, axis):
    rows = [(clients, leaders, 1.0) for clients in range(len(COLOURS) + more) for leaders in (1, 2)]
    table = pd.DataFrame(rows, columns=["clients", "leaders", "availability"])

    assert plot_service(table, ["clients", "leaders"]).axes[-1].get_xlabel() == axis


def test_the_notes_above_a_panel_are_on_separate_lines(table: pd.DataFrame) -> None:
    _, axes = new_figure()

    plot_metric(table, axes, x="failed_acceptors", y="latency_us", by="acceptors", statistic="p99")

    assert axes.get_title("left").count("\n") > axes.get_title("right").count("\n")
    assert axes.get_title("right")


@pytest.mark.parametrize("keys", [["acceptors", "drop"], ["drop", "acceptors"]])
def test_of_two_keys_one_has_the_colours_and_the_other_the_line_styles(table, keys):
    table = pd.concat([table.assign(drop=drop) for drop in (0, 0.1, 0.2)], ignore_index=True)
    _, axes = new_figure()
    plot_metric(table, axes, x="failed_acceptors", by=keys)
    figure = plot_service(table, [*keys, "failed_acceptors"])

    expected = [(colour, style) for colour in COLOURS[:3] for style in ("-", "--")]
    for lines in (axes.lines, figure.legends[0].get_lines(), *(one.lines for one in figure.axes)):
        looks = [(line.get_color(), line.get_linestyle()) for line in lines]
        assert [look for look in looks if look[1] != "None"] == expected
    assert {line.get_drawstyle() for line in axes.lines} == {"default"}
