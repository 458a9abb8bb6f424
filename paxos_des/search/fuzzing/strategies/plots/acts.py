"""What plots are made of. Each act applies to the *subject*, which is the node of the plot's cue
until an act chooses another one. An act that returns a `Wait` takes time.
"""

from itertools import permutations, product

from paxos_des.cluster.director import BEGINS_AFTER_US
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.faults import Fault
from paxos_des.search.fuzzing.strategies.plots.clients import SentRequest
from paxos_des.search.fuzzing.strategies.plots.cues import Cue
from paxos_des.search.fuzzing.strategies.plots.plot_director import PlotDirector, Wait
from paxos_des.sim.delays import ALL, quantile_function
from paxos_des.sim.storage import RESTART_US

# In how many of ten cases each thing happens.
LEAK_ODDS = 3  # the message at which a node is hidden still reaches one member
HEARD_ODDS = 7  # a restarted node's answers to old messages reach hidden nodes too
TOLD_ODDS = (6, 10, 10)  # `inform` delivers a type
GREETING_ODDS = 3  # a candidate gets a read as soon as it campaigns
ALWAYS = 10
SPARE_CLIENTS = 2
"""A greeting leaves one client for the write, and one for the read that follows."""


# Acts that choose another subject.


def decider(play: PlotDirector) -> None:
    play.cue = play.last_decision


def standby(play: PlotDirector) -> None:
    """Choose a node that could replace the subject."""
    play.cue = Cue("decision", play.random.choice(_peers(play) or [play.cue.node]))


def follower(play: PlotDirector) -> None:
    """Choose another member of the quorum."""
    others = [node for node in play.quorum.members if node != play.cue.node]
    play.cue = Cue("decision", play.random.choice(others or [play.cue.node]))


def proposer(play: PlotDirector) -> Wait:
    """Wait for a member's next proposal of a type that gets answers."""

    def fits(cue: Cue) -> bool:
        is_answered = cue.sends in play.old.answer_types
        return cue.kind == "proposal" and is_answered and cue.node not in play.quorum.hidden

    return play.wait_for_step(play.longest_us, fits)


def announcer(play: PlotDirector) -> Wait:
    """Wait until a node sends a type that it has not sent for long."""
    return play.wait_for_step(play.longest_us // 2, lambda cue: cue.quiet_us > 2 * play.while_us)


def _peers(play: PlotDirector) -> list[NodeId]:
    group = play.scenario.groups.get(group_of(play.cue.node), ())
    return [node for node in group if node != play.cue.node]


# Acts that change the quorum.


def hide(play: PlotDirector) -> None:
    """Do without the subject. A decision that it has just made stays secret."""
    cue = play.cue
    play.take_over(hiding=cue.node)
    _reopen(play)
    if cue.slot is not None and play.decided_us == play.env.now:
        play.secret = cue.slot
        play.decisions_due = play.random.randrange(2) if play.scenario.total_requests else 0
    elif cue.sends and play.random.happens(LEAK_ODDS) and (members := play.quorum.members):
        play.quorum.let_through([(cue.node, play.random.choice(members))], 0)


def seclude(play: PlotDirector) -> None:
    """Hide only the subject."""
    play.hide_only({play.cue.node})


def keep(play: PlotDirector) -> None:
    """Make the subject the only informed member of a new quorum."""
    play.take_over(keeping=play.cue.node)


def witness(play: PlotDirector) -> None:
    """Keep the subject, and often let others lead."""
    keep(play)
    _reopen(play)
    if play.random.chance(2):
        play.quorum.mute([play.cue.node], play.longest_us // 2)


def lead(play: PlotDirector) -> None:
    """Let the subject lead a new quorum, which has missed its earlier messages."""
    keep(play)
    play.quorum.mute(_peers(play), play.longest_us // 2)


def promote(play: PlotDirector) -> None:
    """Let the subject replace the leader."""
    play.take_over(
        hiding=play.leader if play.leader != play.cue.node else "", keeping=play.cue.node
    )
    play.quorum.mute(_peers(play), play.longest_us // 2)
    play.leader = play.cue.node


def await_rival(play: PlotDirector) -> Wait:
    """Hide some nodes until one of them campaigns. That one joins the next quorum."""
    subject = play.cue
    keep(play)
    yield from play.wait_for_step(play.longest_us // 2, lambda cue: cue.kind == "campaign")
    play.suspect = play.leader = play.cue.node
    play.cue = subject


def reunite(play: PlotDirector) -> None:
    play.hide_only(set())


def _reopen(play: PlotDirector) -> None:
    for node in play.quorum.members if play.old.reopened else ():
        play.old.release_stopped(node, play.old.reopened, is_sample=True)


# Acts on single messages.


def lose(play: PlotDirector) -> Wait:
    """Stop the subject's messages of the cue's type, for an instant or a few round trips."""
    lasts_us = play.random.choice((0, play.random.randrange(2 * play.trip_us + 1)))
    play.quorum.lost_until_us[play.cue.node, play.cue.sends] = play.env.now + lasts_us
    return play.wait(lasts_us)


def withhold(play: PlotDirector) -> Wait:
    """Stop them likewise, and later deliver them instead of the next ones."""
    play.old.withhold(play.cue.sends, 2 * play.trip_us)
    return lose(play)


def deafen(play: PlotDirector) -> None:
    """Seclude the subject, but let its own messages out for a while."""
    seclude(play)
    links = product([play.cue.node], play.quorum.members)
    play.quorum.let_through(links, play.random.randrange(2 * play.while_us + 1))


def delay_answers(play: PlotDirector) -> Wait:
    """Seclude the subject after a periodic question, and hold the answers for most of a period."""
    subject, answered = play.cue.node, play.old.answer_types
    yield from play.wait_for_step(
        play.longest_us // 2,
        lambda cue: cue.node == subject and cue.kind == "reminder" and cue.sends in answered,
    )
    seclude(play)
    play.quorum.let_through(product([subject], play.quorum.members), 0)
    period_us = min(play.cue.quiet_us, play.longest_us)
    yield from play.wait(period_us - play.random.randrange(period_us // 4 + 1) - play.trip_us)
    inform_of_answers(play)


def inform(play: PlotDirector) -> None:
    """Give the subject all or some types of the messages that it has missed."""
    play.old.age()
    play.old.release_stopped(play.cue.node, play.random.choice(TOLD_ODDS))


def inform_of_answers(play: PlotDirector) -> None:
    play.old.age()
    for kinds in play.old.answer_types.values():
        play.old.release(play.cue.node, ALWAYS, kinds)


def inform_quorum(play: PlotDirector) -> None:
    play.old.age()
    for node in play.quorum.members:
        play.old.release_stopped(node, ALWAYS, is_sample=True)


def relay(play: PlotDirector) -> Wait:
    """Hide another node instead, which becomes the subject and gets the messages that it missed."""
    standby(play)
    seclude(play)
    play.old.release_stopped(play.cue.node, ALWAYS)
    return play.wait(2 * play.trip_us)


# Acts that stop nodes.


def crash(play: PlotDirector) -> Wait:
    """Crash the subject briefly."""
    return _crash(play, play.cue)


def restart_witnesses(play: PlotDirector) -> Wait:
    for node in play.quorum.witnesses:
        yield from _crash(play, Cue("write", node))


def restart_others(play: PlotDirector) -> Wait:
    """Crash each member but the subject briefly, without changing who stays in the next quorum."""
    suspect = play.suspect
    for node in play.quorum.members:
        if node != play.cue.node:
            yield from _crash(play, Cue("write", node))
    play.suspect = suspect


def _crash(play: PlotDirector, cue: Cue) -> Wait:
    fault, (down_us, longest_us) = Fault(0, "crash", (cue.node,)), play.lasts_us
    if cue.kept_writes:  # they take up to two fsyncs
        fault = Fault(0, "crash", (cue.node,), when="between-writes", writes=cue.kept_writes)
        fsync_us = quantile_function(play.scenario.fsync).sample(ALL - 1)
        down_us = min(down_us + 2 * fsync_us + RESTART_US, longest_us)
    if play.stop(fault, down_us):
        if cue.node not in play.quorum.hidden and play.random.happens(HEARD_ODDS):
            links = product([cue.node], play.scenario.roles.servers)
            play.quorum.let_through(links, down_us + play.trip_us)
        yield from _await_restart(play, cue.node, down_us)


def fell(play: PlotDirector) -> None:
    """Crash the subject until `revive`."""
    play.stop(Fault(0, "crash", (play.cue.node,)), play.longest_us)


def revive(play: PlotDirector) -> Wait:
    play.end_faults("crash")
    return _await_restart(play, play.cue.node, play.lasts_us[0])


def _await_restart(play: PlotDirector, node: NodeId, down_us: int) -> Wait:
    play.suspect = node
    yield from play.wait(down_us + 2 * BEGINS_AFTER_US)
    play.old.age()
    play.old.release(node, play.old.restarted)
    yield from play.wait(2 * play.trip_us, lambda: not play.injector.recovering)
    if play.injector.recovering:  # it may need more than a bare quorum
        reunite(play)
        yield from play.wait(play.longest_us, lambda: not play.injector.recovering)


def pause(play: PlotDirector) -> Wait:
    """Pause the subject until a chore is due or messages have piled up, so that they overlap."""
    shortest_us, longest_us = play.lasts_us
    chores_us = [one for one in play.cues.chores_in_us(play.cue.node) if one <= longest_us]
    pause_us = min(
        max(shortest_us, play.random.choice(chores_us or [2 * play.trip_us])), longest_us
    )
    if play.stop(Fault(0, "pause", (play.cue.node,)), pause_us):
        yield from play.wait(pause_us + play.trip_us)  # the result of its work gets out


def doze(play: PlotDirector) -> Wait:
    """Pause the subject for as long as a failover takes, while its messages pile up."""
    if play.stop(Fault(0, "pause", (play.cue.node,)), play.lasts_us[1]):
        yield from play.wait(play.lasts_us[1] + BEGINS_AFTER_US)


def suspend(play: PlotDirector) -> None:
    """Hide and pause the subject. Only the answers to its last messages wait for it."""
    play.take_over(hiding=play.cue.node)
    play.quorum.let_through(permutations(play.scenario.roles.servers, 2), play.trip_us // 2)
    play.stop(Fault(0, "pause", (play.cue.node,)), play.longest_us)


# Acts that let time pass.


def settle(play: PlotDirector) -> Wait:
    """Wait for the quorum's next decision."""
    yield from play.wait(play.longest_us, play.has_decided)
    play.decisions_due = 1


def linger(play: PlotDirector) -> Wait:
    return play.wait(play.random.randrange(3 * play.while_us // 2 + 1))


def rest(play: PlotDirector) -> Wait:
    """Wait for long enough that periodic work, such as a snapshot, gets done."""
    return play.wait(2 * play.while_us + play.random.randrange(play.while_us + 1))


def outlast(play: PlotDirector) -> Wait:
    """Wait until a lease may have run out, or a silent member has been removed."""
    return play.wait(play.longest_us - play.random.randrange(play.longest_us // 2 + 1))


# Acts of scripts.


def serve(play: PlotDirector) -> Wait:
    """Get a write and a read answered. The node that answers becomes the subject."""
    yield from _complete(play, writes=True)
    yield from check(play)
    is_known = play.injector.has_primary and play.random.chance(2)  # a node may pass answers on
    play.cue = Cue("decision", play.injector.primary if is_known else play.leader)


def work(play: PlotDirector) -> Wait:
    """Get a write of any key answered."""
    return _complete(play, writes=True, is_apart=play.random.chance(2))


def check(play: PlotDirector) -> Wait:
    """Get a read answered. Consecutive ones read different keys."""
    return _complete(play, writes=False)


def _complete(play: PlotDirector, *, writes: bool, is_apart: bool = False) -> Wait:
    yield from play.wait(play.while_us, lambda: play.clients.free)
    leader = "" if play.leader in play.quorum.hidden else play.leader
    request = play.clients.ask(leader, writes=writes, is_apart=is_apart)
    yield from play.wait(play.longest_us, lambda: not request.is_pending)


def replace(play: PlotDirector) -> Wait:
    """Send writes to the quorum until one is answered. Each candidate gets one as it may win."""
    clients, end_us = play.clients, play.env.now + play.longest_us
    play.candidate = "" if play.leader in play.quorum.hidden else play.leader
    writes: list[SentRequest] = []
    greeted: NodeId | None = None

    def is_done() -> bool:
        return any(request.is_answered for request in writes)

    def is_due() -> bool:
        if not any(request.is_pending for request in writes):
            return clients.free > 0
        return play.candidate != greeted and clients.free > 1  # one client stays free to read

    while not is_done() and play.env.now < end_us:
        greeted = play.candidate
        if greeted and clients.free > SPARE_CLIENTS and play.random.happens(GREETING_ODDS):
            clients.ask(greeted, writes=False)
        yield from play.wait(play.trip_us)
        writes.append(clients.ask(greeted, writes=True))
        yield from play.wait(end_us - play.env.now, lambda: is_done() or is_due())


def tempt(play: PlotDirector) -> None:
    """Send the subject a write of another key, unless that leaves no client for the quorum."""
    if play.clients.free > 1:
        play.clients.ask(play.cue.node, writes=True, is_apart=True)


def probe(play: PlotDirector) -> Wait:
    """Send the subject a read, and resume it if it is paused."""
    play.clients.ask(play.cue.node, writes=False)
    yield from play.wait(play.trip_us)
    play.end_faults("pause")
    yield from play.wait(2 * play.trip_us)
