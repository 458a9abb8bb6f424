"""If only an early timer ends a stall, the reason names that timer and keys that resolve it."""

import re
from typing import ClassVar

import pytest

from paxos_des import Node
from paxos_des.search import fuzz

pytestmark = pytest.mark.usefixtures("stalls_confirmed", "no_fresh_process")


class Repairs(Node):
    """Serves requests after its repair. Its compaction is even slower, but changes nothing."""

    params: ClassVar = {"repair": 0}

    def on_start(self):
        self.is_repaired = False
        self.learned(0, "value")
        self.set_timer("repair", self.params["repair"])
        self.set_timer("compact", 1e7)
        self.on_timer("tick")

    def on_timer(self, timer):
        self.is_repaired |= timer == "repair"
        if timer == "tick":
            self.set_timer("tick", 0.1)

    def on_request(self, request):
        if self.is_repaired:
            self.reply(request)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("repair_s", [3_000, 1_000_000])
def test_following_the_reason_once_gives_a_verdict(repair_s, snapshot):
    def search(**keys):
        return fuzz(
            protocol=Repairs, params={"repair": repair_s}, nodes=1, clients=1, requests=1,
            nemesis="none", time_scale=1, seeds=1, checks=["liveness"], ignore=["no-response"],
            **keys,
        )  # fmt: skip

    first = search()
    suggested = dict(re.findall(r'(\w+)="?(\w+)', first.reason))

    assert (first.verdict, first.reason) == ("unknown", snapshot)
    if suggested == {"liveness_deadline": "none"}:  # nothing is left for this search to check
        return
    assert search(**suggested).verdict == "ok"
