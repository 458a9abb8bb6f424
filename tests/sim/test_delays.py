"""Delay tables: close to theory, monotone, and the same integers on every machine."""

import decimal
from hashlib import sha256
from typing import Any

import numpy as np
import pytest
from numpy.typing import NDArray
from theory.moments import mean_and_variance, segments_of

from paxos_des.errors import ScenarioError
from paxos_des.sim import delays as knots
from paxos_des.sim.delays import (
    Bimodal,
    Constant,
    Delay,
    Empirical,
    Exponential,
    Lognormal,
    QuantileFunction,
    Quantiles,
    Uniform,
    median_us,
    quantile_function,
)

ALL = 2**64
MEASURED = Quantiles(((0.0, 1_000), (0.5, 2_000), (0.99, 10_000), (1.0, 50_000)))


PINNED_US: dict[Delay, tuple[int, int, int]] = {
    Constant(7): (7, 7, 7),
    Uniform(low_us=200, high_us=1_000): (200, 600, 1_000),
    Exponential(mean_us=10_000, minimum_us=500): (500, 7_431, 166_855),
    Lognormal(median_us=5_000, sigma=1.0): (25, 5_000, 996_393),
    Bimodal(fast_us=1, slow_us=9, slow_share=0.5): (1, 1, 9),
    Bimodal(fast_us=1, slow_us=9, slow_share=0.51): (1, 9, 9),
    Bimodal(fast_us=1, slow_us=9, slow_share=1.0): (9, 9, 9),
    MEASURED: (1_000, 2_000, 49_999),
    Empirical((9, 1, 5)): (1, 5, 9),
    Empirical((9, 1)): (1, 1, 9),
}
CURVES: dict[Delay, str] = {
    Exponential(mean_us=10_000, minimum_us=5): "82117149737765ff",
    Lognormal(median_us=10_000, sigma=0.5): "8cb086185ed07861",
}


DELAYS: tuple[Delay, ...] = (
    *PINNED_US, *CURVES, Uniform(low_us=0, high_us=2**31 - 1), Exponential(mean_us=0),
    Lognormal(median_us=100, sigma=3.0), Empirical((3_000, 1_000, 2_000, 2_000, 50_000, 0, 9)),
    Uniform(low_us=1, high_us=2**32), Uniform(low_us=0, high_us=2**32 + 1),
    Exponential(mean_us=10**13),
)  # fmt: skip


def bits_of_interest(delays: QuantileFunction) -> NDArray[np.uint64]:
    """Return the ends of all segments and their neighbours, and bits spread over all of 2**64."""
    starts = [0]
    for width, _, _ in segments_of(delays):
        starts.append(starts[-1] + width)
    edges = {start + step for start in starts for step in (-1, 0, 1)}
    spread = {place * 0x9E3779B97F4A7C15 % ALL for place in range(5_000)}
    return np.array(sorted(bits for bits in edges | spread if 0 <= bits < ALL), dtype=np.uint64)


def test_a_table_maps_all_bits_to_delays_that_never_fall() -> None:
    for delay in DELAYS:
        delays = quantile_function(delay)
        bits = bits_of_interest(delays)
        before = bits.tolist()

        many = delays.sample_many(bits).tolist()

        assert many == [delays.sample(one) for one in before], delay
        assert many == sorted(many), delay
        assert many[0] >= 0, delay
        assert bits.tolist() == before, delay
        widths = [width for width, _, _ in segments_of(delays)]
        assert sum(widths) == ALL, delay
        assert min(widths) > 0, delay


def test_answers_in_the_shape_of_the_question() -> None:
    for shape in ((0,), (3,), (2, 5)):
        bits = np.full(shape, ALL // 2, dtype=np.uint64)

        assert (
            quantile_function(MEASURED).sample_many(bits).tolist() == np.full(shape, 2_000).tolist()
        )


def test_the_ends_and_the_median_are_pinned() -> None:
    """Other values would be other runs under the same seeds."""
    for delay, pinned_us in PINNED_US.items():
        delays = quantile_function(delay)

        found_us = (delays.sample(0), median_us(delay), delays.sample(ALL - 1))
        assert found_us == pinned_us, delay


def test_curves_are_pinned() -> None:
    """Of all their segments, a digest: they must be the same on every machine."""
    found = {
        delay: sha256(repr(segments_of(quantile_function(delay))).encode()).hexdigest()[:16]
        for delay in CURVES
    }

    assert found == CURVES


# Theory, in the same order: 1053.6 2876.8 13862.9 23025.9 46051.7 92103.4 µs, and
# 5268.8 7137.3 14010.8 18979.5 32000.7 64205.8 µs: chords lie a little beside a curve.


def test_curves_have_the_moments_of_theory() -> None:
    """Of a lognormal: exp(sigma²/2) and (exp(sigma²) - 1) · exp(sigma²), for a median of 1."""
    for delay, mean_in_theory, variance_in_theory in (
        (Exponential(mean_us=10_000), 1, 1),
        (Lognormal(median_us=10_000, sigma=0.5), 1.1331484530668263, 0.3646958540123867),
        (Lognormal(median_us=10_000, sigma=1.0), 1.6487212707001282, 4.670774270471604),
    ):
        mean, variance = mean_and_variance(delay)

        assert float(mean) / 10_000 == pytest.approx(mean_in_theory, rel=0.0005), delay
        assert float(variance) / 10_000**2 == pytest.approx(variance_in_theory, rel=0.005), delay


def test_each_value_has_its_share_of_all_bits() -> None:
    for delay, of_eighths in (
        (Uniform(low_us=0, high_us=3), [0, 0, 1, 1, 2, 2, 3, 3]),
        (Empirical((5, 1, 5, 9)), [1, 1, 5, 5, 5, 5, 9, 9]),
        (Bimodal(fast_us=1, slow_us=9, slow_share=0.25), [1, 1, 1, 1, 1, 1, 9, 9]),
        (Quantiles(((0.0, 0), (0.5, 8), (1.0, 8))), [0, 2, 4, 6, 8, 8, 8, 8]),
    ):
        assert [
            quantile_function(delay).sample(ALL * eighth // 8) for eighth in range(8)
        ] == of_eighths


def test_delays_are_equal_where_they_mean_the_same() -> None:
    several: Any = [5, 1, 9]
    points: Any = [[0, 1_000], [1, 2_000]]

    assert Empirical(several) == Empirical((9, 5, 1))
    assert quantile_function(Quantiles(points)) is quantile_function(
        Quantiles(((0.0, 1_000), (1.0, 2_000)))
    )


def test_a_uniform_reaches_both_of_its_ends() -> None:
    delays = quantile_function(Uniform(low_us=200, high_us=1_000))
    each = ALL // 801

    assert delays.sample(each - 1) == 200
    assert delays.sample(each + 2**33) == 201
    assert delays.sample(ALL - each + 2**33) == 1_000
    assert delays.sample(ALL - each - 2**33) == 999


STRANGE = decimal.Context(
    prec=4,
    rounding=decimal.ROUND_UP,
    Emin=-5,
    Emax=5,
    clamp=1,
    traps=[decimal.Inexact, decimal.FloatOperation, decimal.Rounded, decimal.Subnormal],
)


def test_a_callers_decimal_context_changes_no_table_and_stays_as_it_was() -> None:
    curved = (Exponential(mean_us=10_000), Lognormal(median_us=10_000, sigma=0.5))
    before = [segments_of(quantile_function(delay)) for delay in curved]
    forget_tables()

    with decimal.localcontext(STRANGE) as context:
        found = [segments_of(quantile_function(delay)) for delay in curved]
        flags = [signal for signal, is_raised in context.flags.items() if is_raised]

    forget_tables()
    assert found == before
    assert flags == []


def forget_tables() -> None:
    quantile_function.cache_clear()
    knots._exponential_deviates.cache_clear()
    knots._normal_deviates.cache_clear()


def refusals() -> list[tuple[str, type[Delay], dict[str, object]]]:
    nan = float("nan")
    most = 1_000 * 365 * 86_400 * 1_000_000 + 1
    return [
        ("delay", Constant, {"delay_us": -1}),
        ("delay", Constant, {"delay_us": True}),
        ("delay", Constant, {"delay_us": most}),
        ("delay", Constant, {"delay_us": 10**5_000}),
        ("low up to high", Uniform, {"low_us": 2, "high_us": 1}),
        ("mean", Exponential, {"mean_us": -1}),
        ("minimum", Exponential, {"mean_us": 1, "minimum_us": -1}),
        ("sigma", Lognormal, {"median_us": 1, "sigma": True}),
        ("sigma", Lognormal, {"median_us": 1, "sigma": 0.0}),
        ("sigma", Lognormal, {"median_us": 1, "sigma": 3.5}),
        ("tail", Lognormal, {"median_us": most // 2, "sigma": 1.0}),
        ("fast up to slow", Bimodal, {"fast_us": 2, "slow_us": 1, "slow_share": 0.5}),
        ("slow_share", Bimodal, {"fast_us": 1, "slow_us": 2, "slow_share": 1.5}),
        ("slow_share", Bimodal, {"fast_us": 1, "slow_us": 2, "slow_share": nan}),
        ("two or more", Quantiles, {"points": ()}),
        ("first 0", Quantiles, {"points": ((0.5, 1), (1.0, 2))}),
        ("last 1", Quantiles, {"points": ((0.0, 1), (0.5, 2))}),
        ("share", Quantiles, {"points": ((0.0, 1), (nan, 2), (1.0, 3))}),
        ("rising", Quantiles, {"points": ((0.0, 1), (0.5, 2), (0.5, 2), (1.0, 3))}),
        ("do not fall", Quantiles, {"points": ((0.0, 2), (1.0, 1))}),
        ("quantile", Quantiles, {"points": ((0.0, -2), (1.0, 1))}),
        ("pairs", Quantiles, {"points": 5}),
        ("no samples", Empirical, {"delays_us": ()}),
        ("500,001 samples", Empirical, {"delays_us": (1,) * 500_001}),
        ("sample", Empirical, {"delays_us": (1, -1)}),
        ("measured delays", Empirical, {"delays_us": 5}),
    ]


def test_refuses_a_delay_that_cannot_be() -> None:
    for says, kind, parts in refusals():
        with pytest.raises(ScenarioError) as refused:
            kind(**parts)  # type: ignore[arg-type] # what is wrong is the point

        for part in (says, "expected", "got"):
            assert part in str(refused.value), (kind, parts)
