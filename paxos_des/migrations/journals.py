"""Reads the first line of a journal that an earlier release wrote. Its seeds are run again.

Releases 0.1.0 and 0.2 wrote versions 1, 4 and 6. Version 1 is a file of its own, `hunt.jsonl`.
Releases 0.3 to 0.10 wrote versions 7 to 14, release 0.12 version 15, release 0.13 version 16,
release 0.14 version 17, and release 0.15 version 18.
"""

from collections.abc import Mapping
from typing import Any

from paxos_des.migrations.rule_versions import without_rules

_OLDEST_VERSION = 4


def current_header(
    header: Mapping[str, Any], wanted: Mapping[str, Any], where: str, *, is_drawn: bool
) -> dict[str, Any]:
    """Return a header as today's release would have written it for the same command.

    `wanted` is the header of the search that continues, and `is_drawn` says whether that search
    generates its scenarios. The header keeps its `code`, so that its results are discarded.
    """
    found = without_rules(header, where)
    if wanted.get("protocol") == f"node={found.get('protocol')}":  # up to 0.16, `nodes` said that
        found["protocol"] = wanted["protocol"]
    if "default search" not in found:  # before version 10, the same command searched a preset
        if is_drawn:
            found = {key: found[key] for key in found if key in wanted} | {"name": wanted["name"]}
        found["default search"] = wanted["default search"]
    if found.get("version") in range(_OLDEST_VERSION, wanted["version"]):
        found["version"] = wanted["version"]
        if not is_drawn and found.get("nodes"):  # a named scenario had a search of its own
            found["default search"] = wanted["default search"]
    return found
