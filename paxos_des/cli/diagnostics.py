"""Diagnostics in a command's report, JSON document and exit code."""

from collections.abc import Container

from paxos_des.cli.console import print_text
from paxos_des.support.diagnostic_kinds import KINDS
from paxos_des.support.diagnostics import StrictResult, current_reporter


def tagged(text: str, kind: str, subjects: Container[str] | None = None) -> str:
    """Add the kind to a line that shows diagnostics, so that they need no line of their own."""
    reporter = current_reporter()
    of_kind = [one for one in reporter.diagnostics if one.kind == kind]
    shown = [one for one in of_kind if subjects is None or one.subject in subjects]
    reporter.unshown = [one for one in reporter.unshown if one not in shown]
    return f"{text} [{kind}]" if shown else text


def strict_key(result: StrictResult) -> dict[str, object]:
    """Return the part of a JSON document that `--strict` and `--error` add."""
    policy = current_reporter().policy
    return {"strict": result._asdict()} if policy.is_strict or policy.fatal else {}


def print_strict(result: StrictResult) -> None:
    """Say which warnings have changed the verdict."""
    reporter = current_reporter()
    kinds = sorted({one.kind for one in reporter.diagnostics if KINDS[one.kind].level == "unknown"})
    if kinds and result.verdict == "unknown":
        waiver = f"If it is a false alarm, pass --ignore {','.join(kinds)}."
        print_text("", f"A warning makes the verdict unknown. {waiver}")
    elif result.reasons:
        option = "--strict" if reporter.policy.is_strict else "--error"
        reasons = "; ".join(result.reasons)
        print_text("", f"With {option}, the verdict is {result.verdict}: {reasons}.")
