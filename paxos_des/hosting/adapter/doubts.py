"""Why an attribute of a `Program` or a fault may have had no effect, or a packet no receiver."""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.idle_settings.idle_keys import NEEDS_THREADS, Doubt
from paxos_des.errors import short_repr
from paxos_des.hosting.hosted_state import hosted_state, is_program
from paxos_des.names import NodeId
from paxos_des.scenario.scenario import Scenario

if TYPE_CHECKING:
    from paxos_des.hosting.program import Program

_CAUSES = {
    "hidden": "{node} listens on port {port} only as localhost, which is the node itself. Bind "
    "to 0.0.0.0 or to the node's name, or set shares_localhost = True",
    "refused": "they send to ports on which nothing listens, such as port {port} of {node}",
    "local": "they send only to themselves, such as {node} to its own port {port}. localhost and "
    "127.0.0.1 are the node itself: use node names as hosts, or set shares_localhost = True",
    "unbound": "they send to ports of localhost that no other node has bound, such as {node} to "
    "port {port}",
}
"""By what became of a packet, the most telling first: see `HostedState.contacts`."""


def programs_among(classes: Iterable[type]) -> "list[type[Program]]":
    return [*filter(is_program, classes)]


def why_unreached(cluster: Cluster, *, has_sent: bool) -> str | None:
    contacts = hosted_state(cluster.roster).contacts
    if "reached" in contacts or not cluster.protocol.declared.has_programs:
        return None
    for outcome, cause in _CAUSES.items():
        if outcome in contacts and not (has_sent and outcome in ("local", "unbound")):
            node, port = contacts[outcome]
            return cause.format(node=node, port=port)
    return "nothing that they sent has arrived" if has_sent else None


def doubts_about_classes(scenario: Scenario) -> Iterator[Doubt]:
    why = "it sent no data to another node over TCP"
    yield from _doubts_about_switch(scenario, "splits_sends", why, _has_used_tcp, default=None)
    yield from _doubts_about_threads(scenario)
    why = "no two asyncio tasks or sockets were ready together"
    yield from _doubts_about_switch(scenario, "shuffles_tasks", why, _has_shuffled)
    why = "no node sent to a port of localhost that another had bound"
    yield from _doubts_about_switch(scenario, "shares_localhost", why, _has_shared_localhost)


def _doubts_about_switch(
    it: Scenario, name: str, why: str, has_effect: Callable[..., bool], *, default: object = False
) -> Iterator[Doubt]:
    """Doubt an attribute of a `Program` that is True or False, unless it has its default."""
    allowed = "True, False or None" if default is None else "True or False"
    for kind in programs_among(it.definition.classes):
        subject, value = f"{kind.__name__}.{name}", getattr(kind, name, default)
        if value is default or hasattr(value, "__get__"):  # a method is the adapter's own
            continue
        if type(value) is bool:
            yield Doubt(subject, why, partial(has_effect, kind))
        else:
            yield Doubt(subject, f"it needs {allowed}, not {short_repr(value)}")


def _doubts_about_threads(it: Scenario) -> Iterator[Doubt]:
    for kind in programs_among(it.definition.classes):
        value = getattr(kind, "threads", False)
        if isinstance(value, int | str) and not isinstance(value, bool):
            yield Doubt(f"{kind.__name__}.threads", f"it needs True, not {short_repr(value)}")
        owns = (vars(one).get("stall_max") for one in kind.__mro__)
        if any(isinstance(one, int | float) for one in owns):
            yield Doubt(f"{kind.__name__}.stall_max", NEEDS_THREADS, kind._has_threads())


def _has_used_tcp(kind: type, cluster: Cluster) -> bool:
    return kind in hosted_state(cluster.roster).tcp_senders


def _has_shuffled(kind: type, cluster: Cluster) -> bool:
    return kind in hosted_state(cluster.roster).shuffled


def _has_shared_localhost(_: type, cluster: Cluster) -> bool:
    return hosted_state(cluster.roster).has_shared_localhost


def doubts_about_fault(kind: str, names: Iterable[NodeId], subject: str) -> Iterator[Doubt]:
    if kind == "fsync-fails":
        why = "the Program called no fsync while it lasted"
        yield Doubt(subject, why, partial(_has_failed_fsync, names))
    elif kind == "power-loss":
        why = "no file was written, and no TCP was used"
        yield Doubt(subject, why, partial(_has_files_or_streams, names), " beyond a crash")


def _has_failed_fsync(names: Iterable[NodeId], cluster: Cluster) -> bool:
    machines = [cluster.machines[name] for name in names]
    disks = [one.disk for one in machines if is_program(one.node)]
    return not disks or any(one.disk is not None and one.disk.has_failed for one in machines)


def _has_files_or_streams(names: Iterable[NodeId], cluster: Cluster) -> bool:
    nodes = (cluster.machines[name].node for name in names)
    logs = (one.storage.get("files", ()) for one in nodes if is_program(one))
    return any(logs) or has_connections(cluster)


def has_connections(cluster: Cluster) -> bool:
    if hosted_state(cluster.roster).tcp_senders:
        return True
    sent = (kind.__name__ for kind in cluster.network.sent_by_type)
    return cluster.protocol.declared.has_programs and "Connected" in sent
