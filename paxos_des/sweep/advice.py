"""The words that the warnings of a sweep have in common."""

from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.plan import Point
from paxos_des.sweep.sweep_hooks import Keys


def where(point: Point) -> str:
    cells = ", ".join(f"{key}={cell}" for key, cell in point.cells.items())
    return cells and f"with {cells}, "


def with_cells(point: Point) -> str:
    """Return `where` for the end of a clause."""
    return f" {where(point)}".removesuffix(", ").rstrip()


def likewise(others: int, *, is_all: bool = True) -> str:
    """Return the end of a warning that holds for so many other points, or for at least so many."""
    at_least = "" if is_all else "at least "
    return f"; likewise in {at_least}{pluralize(others, 'other combination')}" if others else ""


def key_words(keys: Keys) -> str:
    return " and ".join(f"{key}={value}" for key, value in keys.items())


def set_keys(keys: Keys, point: Point) -> str:
    """Return the advice to set some keys. A varied key keeps its values, whatever is set."""
    words = key_words(keys)
    remarks = []
    if varied := " and ".join(key for key in keys if key in point.cells):
        remarks.append(f"and do not vary {varied}")
    if keys.get("client_retries") == "on":
        remarks.append("if the protocol deduplicates requests")
    return f"set {words}, {', '.join(remarks)}," if remarks else f"set {words}"


def unlimited_requests(scenario: Scenario) -> Keys:
    """Return the keys that lift `max_in_flight`. A custom protocol may rely on a limit of 1."""
    needs_pool = scenario.definition.kinds and scenario.max_in_flight == 1
    return {"max_in_flight": "all"} | ({"client_pool": "on"} if needs_pool else {})


def open_arrivals(scenario: Scenario) -> Keys:
    """Return the keys that make clients ask while they wait. Such clients do not think."""
    keys: Keys = {"arrivals": "open"}
    if scenario.max_in_flight != "all":
        keys |= unlimited_requests(scenario)
    if scenario.think_min_us:
        keys["think_min"] = "0us"
    if scenario.think_max_us:
        keys["think_max"] = "0us"
    return keys


def percent(share: float) -> str:
    """Only all and none are 100 and 0."""
    return f"{100 * (min(max(share, 0.001), 0.999) if 0 < share < 1 else share):.1f}"


def rounded_time(time_us: float) -> str:
    return format_duration(int(float(f"{time_us:.3g}")))


def time_to_set(time_us: float, digits: int = 3) -> str:
    """Return a time with few digits, as the value of a key."""
    return unparse_duration(int(float(f"{time_us:.{digits}g}")))
