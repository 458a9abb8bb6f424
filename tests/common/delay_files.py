"""For tests of a delay file's layout, whose headers often omit the unit or the direction."""

from paxos_des.errors import ScenarioError
from paxos_des.scenario.delay_syntax import parse_delay

ANSWERS = {"unit": "ms", "measured": "one-way"}


def read_delay(path, *, is_link=True, **keys):
    """Read a file. If it is refused for lack of a unit or a direction, supply only that."""
    table = {"kind": "samples", "file": str(path), **keys}
    try:
        return parse_delay(table, "delay", is_link=is_link)
    except ScenarioError as error:
        if "have no clear" not in str(error):
            raise
        table |= {key: value for key, value in ANSWERS.items() if f"`{key}`" in str(error)}
    return parse_delay(table, "delay", is_link=is_link)
