"""Finds the step of a node at which each fault of a schedule takes effect.

Shrinking changes the times of faults, and those of the nemesis have waited for no step. So this is
found in the run itself.
"""

from collections.abc import Collection

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.steps import SendStep, watch_steps
from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.sim.link_words import join_names

_AT_LINKS = {
    "partition": ("is cut off", "from"), "cut": ("is not heard", "by"),
    "hold": ("is heard late", "by"),
}  # fmt: skip

_Begun = tuple[Fault, int]
"""A fault, and when it has begun."""


class FaultSteps:
    """Watches a run. `steps` has that of each fault, and `clauses` continue their sentences.

    A fault of links gets the first step whose message it affects; a partition, the first of its
    smaller side. Its clause says if it affects further ones. A fault that stops a node gets the
    node's last step.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.clauses: dict[_Begun, str] = {}
        self.steps: dict[_Begun, SendStep] = {}
        self._env = cluster.env
        self._last: dict[NodeId, SendStep] = {}
        self._waiting: dict[_Begun, set[tuple[NodeId, ...]]] = {}  # with the links that count
        self._servers = cluster.scenario.roles.servers
        watch_steps((cluster.machines[name] for name in self._servers), self._on_step)

    def on_apply(self, fault: Fault, places: Collection[tuple[NodeId, ...]]) -> None:
        begun = fault, self._env.now
        if fault.kind in _AT_LINKS:
            sources = [place[0] for place in places]
            most = max(map(sources.count, sources), default=0)
            is_apart = fault.kind == "partition"  # a node of the smaller side loses most links
            links = {one for one in places if not is_apart or sources.count(one[0]) == most}
            self._waiting[begun] = links
        elif fault.rule.stops and not (fault.waits_for_write or fault.count) and len(places) == 1:
            ((node,),) = places
            if node in self._last:
                self.steps[begun] = self._last[node]
                self.clauses[begun] = f", after it {self._last[node].describe()}"

    def on_heal(self, link: tuple[NodeId, ...]) -> None:
        for links in self._waiting.values():
            links.discard(link)

    def _on_step(self, step: SendStep) -> None:
        self._last[step.node] = step
        for (fault, at_us), links in tuple(self._waiting.items()):
            is_over = fault.duration_us is not None and self._env.now >= at_us + fault.duration_us
            is_hit = not is_over and any((step.node, one) in links for one in step.targets)
            is_again = is_hit and (fault, at_us) in self.steps
            if is_again:
                self.clauses[fault, at_us] += ", and again later"
            elif is_hit:
                self.steps[fault, at_us] = step
                self.clauses[fault, at_us] = self._clause(fault, links, step)
            if is_again or is_over or not links:
                del self._waiting[fault, at_us]

    def _clause(self, fault: Fault, links: set[tuple[NodeId, ...]], step: SendStep) -> str:
        """Say who misses the messages of a node, unless all other servers do."""
        (result, preposition), node = _AT_LINKS[fault.kind], step.node
        others = sorted(target for source, target in links if source == node)
        if not {*others, node}.issuperset(self._servers):
            result += f" {preposition} {join_names(others)}"
        return f", so {node} {result} when it {step.describe()}"
