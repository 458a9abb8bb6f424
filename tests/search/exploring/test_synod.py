"""Single-decree Paxos has the same states and verdicts as processes and as handlers."""

# ruff: noqa: PYI024 - as in the guide

import re
import warnings
from collections import defaultdict, namedtuple

import pytest
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import Node, PromiseMade, Scenario, VoteCast
from paxos_des.search import explore

Prepare = namedtuple("Prepare", "ballot")
Promise = namedtuple("Promise", "ballot vote")
Accept = namedtuple("Accept", "ballot value")
Accepted = namedtuple("Accepted", "ballot")
PARAMS = {"bug": "none", "reports": False}


class Acceptor(Node):
    params = PARAMS

    def on_start(self):
        self.env.process(self.serve())

    def serve(self):
        bug = self.params["bug"]
        promised, vote = self.storage.get("state", ((0, ""), None))
        while True:
            sender, message = yield self.receive(Prepare, Accept)
            is_accept = isinstance(message, Accept)
            if message.ballot < promised:
                continue
            if not (is_accept and bug == "vote-is-no-promise"):
                promised = max(promised, message.ballot)
            if is_accept:
                vote = tuple(message)
            self.storage["state"] = promised, vote
            if self.params["reports"]:
                self.emit(VoteCast(0, *vote) if is_accept else PromiseMade(promised))
            self.send(sender, Accepted(message.ballot) if is_accept else Promise(promised, vote))


class Proposer(Node):
    params = PARAMS
    nodes_needed = 1

    def on_start(self):
        self.acceptors = [name for name in self.nodes if name.startswith("acceptor")]
        self.env.process(self.propose())

    def propose(self):
        bug = self.params["bug"]
        number = 0 if bug == "reuses-ballot" else self.storage.get("round", 0)
        while True:
            number = self.storage["round"] = number + 1
            ballot = (number, self.name)
            promises = yield from self.ask(Prepare(ballot), Promise)
            if promises is None:
                continue
            votes = [one.vote for one in promises if one.vote and bug != "ignores-votes"]
            value = max(votes)[1] if votes else self.name
            if (yield from self.ask(Accept(ballot, value), Accepted)):
                self.learned(0, value)
                return

    def ask(self, message, kind):
        self.send(self.acceptors, message)
        replies, deadline = {}, self.sleep(0.1, 0.3)
        while len(replies) <= len(self.acceptors) // 2:
            arrival = self.receive(kind)
            if arrival not in (yield arrival | deadline):
                return None
            sender, reply = arrival.value
            if reply.ballot == message.ballot:
                replies[sender] = reply
        return list(replies.values())


class HandlerAcceptor(Node):
    params = PARAMS

    def on_start(self):
        self.promised, self.vote = self.storage.get("state", ((0, ""), None))

    def on_message(self, sender, message):
        bug, is_accept = self.params["bug"], isinstance(message, Accept)
        if message.ballot < self.promised:
            return
        if not (is_accept and bug == "vote-is-no-promise"):
            self.promised = max(self.promised, message.ballot)
        if is_accept:
            self.vote = tuple(message)
        self.storage["state"] = self.promised, self.vote
        if self.params["reports"]:
            self.emit(VoteCast(0, *self.vote) if is_accept else PromiseMade(self.promised))
        reply = Accepted(message.ballot) if is_accept else Promise(self.promised, self.vote)
        self.send(sender, reply)


class HandlerProposer(Node):
    params = PARAMS
    nodes_needed = 1

    def on_start(self):
        self.acceptors = [name for name in self.nodes if name.startswith("acceptor")]
        self.round = 0 if self.params["bug"] == "reuses-ballot" else self.storage.get("round", 0)
        self.on_timer("retry")

    def on_timer(self, _):
        self.round = self.storage["round"] = self.round + 1
        self.ask(Prepare((self.round, self.name)), Promise)

    def ask(self, message, kind):
        self.asked, self.kind, self.replies = message, kind, {}
        self.send(self.acceptors, message)
        self.set_timer("retry", 0.1, 0.3)

    def on_message(self, sender, reply):
        bug = self.params["bug"]
        if type(reply) is not self.kind or reply.ballot != self.asked.ballot:
            return
        self.replies[sender] = reply
        if len(self.replies) <= len(self.acceptors) // 2:
            return
        if self.kind is Promise:
            votes = [
                one.vote for one in self.replies.values() if one.vote and bug != "ignores-votes"
            ]
            value = max(votes)[1] if votes else self.name
            self.ask(Accept(self.asked.ballot, value), Accepted)
        else:
            self.learned(0, self.asked.value)
            self.asked = self.kind = self.replies = None
            self.cancel_timer("retry")


class Backoff(HandlerProposer):
    def ask(self, message, kind):
        super().ask(message, kind)
        self.unused = defaultdict(lambda: 0)
        self.set_timer("retry", self.random.uniform(0.1, 0.3))


class Late(Proposer):
    def propose(self):
        yield self.sleep(0, 0.1)
        yield from super().propose()


class LateAndTelling(Late):
    def learned(self, slot, value):
        super().learned(slot, value)
        self.send(["proposer-0", "proposer-1"], value)

    def on_message(self, _, message):
        if isinstance(message, str):
            super().learned(0, message)


def synod(proposer=Proposer, acceptor=Acceptor, acceptors=3, **params):
    protocol = {"acceptor": acceptor, "proposer": proposer}
    return Scenario(protocol=protocol, nodes={"acceptor": acceptors, "proposer": 2}, params=params)


@pytest.mark.parametrize("scope", [{}, {"timeouts": 1}, {"crashes": 1}], ids=str)
def test_the_style_does_not_change_the_states(scope):
    size = sized(ci=2, full=3) if scope else 3
    styles = (Proposer, Acceptor), (HandlerProposer, HandlerAcceptor), (Backoff, HandlerAcceptor)

    found = [explore(synod(*style, size), **scope) for style in styles]

    assert {(one.verdict, one.states) for one in found} == {
        ("ok", found[0].states if scope else 1097)
    }


def test_a_reused_ballot_needs_a_crash():
    scenario = synod(bug="reuses-ballot", reports=True)

    assert explore(scenario).verdict == "ok"
    assert (
        explore(scenario, crashes=1, crashing="proposer-1").failure.replay().verdict == "violated"
    )


class Peer(HandlerProposer):
    """Both roles, so that it sends messages to itself."""

    def on_start(self):
        HandlerAcceptor.on_start(self)
        self.acceptors, self.round = self.nodes, self.storage.get("round", 0)
        self.on_timer("retry")

    def on_message(self, sender, message):
        role = HandlerAcceptor if isinstance(message, Prepare | Accept) else HandlerProposer
        role.on_message(self, sender, message)


def test_the_reason_describes_the_last_of_the_listed_events():
    scenario = Scenario(protocol=Peer, nodes=2, params={"bug": "ignores-votes", "reports": True})

    found = explore(scenario, crashes=1)

    node, ballot = re.match(r"(\S+) gets Accept\(ballot=(\(.*?\))", found.steps[-1]).groups()
    assert re.search(rf"{node} voted for \S+ in ballot {re.escape(ballot)}", found.reason)
    assert found.failure.replay().verdict == "violated"
    assert found.reason.endswith("different schedule")


def test_reports_are_checked_unless_they_are_left_out():
    scenario = synod(bug="vote-is-no-promise", reports=True)

    assert explore(scenario).failure.check == "promises"
    assert explore(scenario, checks="safety").reason.endswith("stable-history, no-exceptions")
    assert (
        explore(scenario, checks=["ballots"]).reason == "all schedules pass no-exceptions, ballots"
    )
    assert explore(synod(acceptors=1), checks=["ballots"]).verdict == "unknown"
    assert_refuses("check: expected one of", in_process("explore", "duel", "--check", "liveness"))


@pytest.mark.parametrize(("proposer", "lack"), [(Late, "nodes"), (LateAndTelling, "values")])
def test_following_the_warning_about_a_small_scope_finds_the_bug(proposer, lack):
    buggy, correct = (
        synod(proposer, acceptors=1, reports=True, bug=bug) for bug in ("ignores-votes", "none")
    )

    with pytest.warns(UserWarning, match=f"no two {lack} .* try --timeouts 2"):
        assert explore(buggy, timeouts=1).verdict == "unknown"
    with warnings.catch_warnings(action="error"):
        assert explore(buggy, timeouts=2).verdict == "violated"
        assert explore(correct, timeouts=2).verdict == "ok"
