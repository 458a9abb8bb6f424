"""The plots of each kind of run. A plot that is listed several times is drawn more often."""

from typing import NamedTuple

from paxos_des.search.fuzzing.strategies.plots.acts import (
    announcer,
    await_rival,
    check,
    crash,
    deafen,
    decider,
    delay_answers,
    doze,
    fell,
    follower,
    hide,
    inform,
    inform_of_answers,
    inform_quorum,
    keep,
    lead,
    linger,
    lose,
    outlast,
    pause,
    probe,
    promote,
    proposer,
    relay,
    replace,
    rest,
    restart_others,
    restart_witnesses,
    reunite,
    revive,
    seclude,
    serve,
    settle,
    standby,
    suspend,
    tempt,
    withhold,
    witness,
    work,
)
from paxos_des.search.fuzzing.strategies.plots.cues import CueKind
from paxos_des.search.fuzzing.strategies.plots.old_messages import Occasions
from paxos_des.search.fuzzing.strategies.plots.plot_director import Act, CueRow, Plot
from paxos_des.search.fuzzing.strategies.step_faults import QUICK, SLOW, Pace


class PlotTable(NamedTuple):
    """Each run uses only a part of its table, because one trick can mask another (Groce et al.,
    *Swarm Testing*, ISSTA 2012).
    """

    rows: dict[CueKind, CueRow] = {}  # noqa: RUF012 - never changed
    scripts: tuple[Plot, ...] = ()  # for half of the runs, if the table also has rows
    openings: tuple[Plot, ...] = ((),)
    interruptions: tuple[tuple[int, ...], ...] = ((0,),)  # see `Repertoire`
    occasions: Occasions | None = Occasions()  # None: partitions hide the nodes
    optional: tuple[Act, ...] = ()  # some runs do without each
    aims_at_writes: bool = False  # or a handler's first writes would mask its later ones
    pace: Pace = Pace(requests_per_client=(4, 8), span=8)


# fmt: off
_LEADS: Plot = (crash, lead, settle, settle)  # only a read shows a wrong checkpoint
_TESTED: Plot = (settle, decider, hide, settle, reunite)  # the others must recover that decision
_FORGETS = ((crash, witness), (crash, witness), (crash,), _LEADS)
_HIDES = (*[(hide,)] * 3, (hide, restart_witnesses), (hide, crash))
_SPLITS = (
    *_HIDES, *[(lead,)] * 3, (lose,), (withhold, crash, lead), (crash, witness), (pause, *_LEADS),
)
_ANSWERS = CueRow((0, 5, 8), (*_FORGETS[1:], (crash,), (witness,), (hide,), (lose,)))

TAKEOVERS = PlotTable(
    rows={
        "decision": CueRow((4, 9, 9), (
            *_HIDES, (hide,), (reunite,), _LEADS, *[(follower, crash, witness)] * 3,
        )),
        "proposal": CueRow((0, 5, 9), _SPLITS),
        "reminder": CueRow((0, 0, 4), _SPLITS),
        "answer": _ANSWERS,
        "question": _ANSWERS,
        "campaign": CueRow((0, 0, 5), ((witness,),)),
        "novelty": CueRow((0, 5), ((witness,), (crash, witness))),
        "write": CueRow((0, 0, 4), _FORGETS),
        "between writes": CueRow((0, 0, 7), _FORGETS),
        "unsaved": CueRow((0, 10, 10), ((crash, witness),), one_in=1, is_urgent=True),
        "task": CueRow((0, 5, 5), (
            (pause,), (pause, crash, witness), (pause, *_LEADS),
            (keep, doze, settle, *_LEADS),
            (keep, doze, settle, crash, witness),
        ), one_in=1, is_urgent=True, favours_rare=True),
    },
    openings=((witness,), (witness,), (witness,), ()),
    interruptions=((0, 1), (0, 1, 1, 2), (1, 2, 4)),
    occasions=Occasions((0, 4, 10), (0, 7, 10), (3, 10, 10), (0, 0, 3), (0, 5, 10), copies=(7,)),
    optional=(crash, restart_witnesses, lose),
)
"""A mixture of most tricks, for the bugs that no other table foresees."""

_BLACKOUTS = CueRow((5, 5, 8), ((hide,), (hide,), (hide,), (hide, restart_others)), one_in=1)
HELD_MESSAGES = PlotTable(
    rows={
        "decision": CueRow((10,), ((hide, settle), (hide, settle), (hide, restart_others, settle))),
        "proposal": _BLACKOUTS,
        "reminder": _BLACKOUTS._replace(odds=(0, 5, 8)),
    },
    interruptions=((1, 2), (2, 4), (12,)),
    occasions=Occasions((5, 10), (0, 5), (3, 10, 10), (0, 3)),
    optional=(restart_others, restart_others, restart_others),
)
"""If a node has learned a slot too early, the others choose another value without it."""

SHIFTING_QUORUMS = PlotTable(
    rows={
        "decision": CueRow((10,), ((hide,),)),
        "proposal": CueRow((10,), (
            (hide, proposer, lead, settle, decider, hide, settle), (hide, crash),
            (hide, proposer, restart_others), (hide, restart_witnesses),
        ), one_in=1),
    },
    openings=((keep,),),
    interruptions=((0, 1), (1, 2)),
    occasions=Occasions(restarted=(0, 10), overtaken=(0, 10, 10)),
    pace=QUICK,
)
"""A proposal goes to nodes that have made no promise, and overtakes a rival's older proposal."""

SPLIT_WRITES = PlotTable(
    rows={"between writes": CueRow((6, 10), ((crash,),), one_in=1, is_urgent=True)},
    aims_at_writes=True,
    occasions=None,
    pace=QUICK,
)
"""A crash at a random time never separates the writes that share an fsync."""

LAGGING_SPLITS = PlotTable(
    rows={
        "decision": CueRow((10,), (
            (keep,), (keep, settle), (keep, settle, settle), (hide,), (hide,), (reunite,),
        )),
        "between writes": CueRow((8,), ((crash,),), one_in=1, is_urgent=True),
    },
    occasions=None,
)
"""A node that is up to date loses little in such a crash, unlike one that is catching up."""

EARLY_SENDS = PlotTable(
    rows={
        "decision": CueRow((0, 7), ((hide,), (keep,))),
        "unsaved": CueRow((5,), ((crash, witness), (crash, witness), (crash,)), 1, is_urgent=True),
    },
    openings=((keep,), (keep,), ()),
    pace=QUICK,
)
"""A lost write shows only if some node has also missed the message that overtook it."""

_OUTAGES = ((hide, outlast), (hide, outlast), (keep, outlast), (suspend, outlast),
            (hide, restart_others, outlast))
SLOW_FAULTS = PlotTable(
    rows={"decision": CueRow((7,), _OUTAGES), "reminder": CueRow((0, 5), _OUTAGES)},
    interruptions=((0, 1),),
    occasions=None,
    pace=SLOW,
)
"""A lease runs out, or a silent member is removed, while there are still requests to come."""

STALE_MESSAGES = PlotTable(
    rows={"campaign": CueRow((10,), (
        (lose, crash, relay, settle, settle, reunite, settle, settle, keep),
        *[(lose, crash, relay, crash, relay, settle, settle, reunite, settle, settle, keep)] * 3,
    ), one_in=1)},
    openings=((settle, decider, keep),),
    interruptions=((1,),),
    pace=SLOW._replace(stretches=(2,)),
)
"""A message arrives after its sender has crashed, and has recovered an older state from its peers.
"""

COMEBACKS = PlotTable(
    rows={
        "decision": CueRow((0, 8, 8), (
            *[(proposer, withhold, crash, lead, *_TESTED)] * 3,
            *[(proposer, pause, *_LEADS, *_TESTED)] * 2,
        )),
        "write": CueRow((5,), ((crash, lead, *_TESTED), (*_LEADS, *_TESTED)), one_in=3),
    },
    pace=Pace(requests_per_client=(8,), span=8),
)
"""A node is stopped at an awkward moment, and then every quorum needs it."""

_ASKERS = CueRow((5,), (
    (hide, fell, settle, revive, lead), (crash, witness), (hide, crash, lead),
    (keep, crash, settle, settle, crash, witness),
))
OLD_ANSWERS = PlotTable(
    rows={"proposal": _ASKERS, "reminder": _ASKERS, "question": _ASKERS, "decision": _ASKERS},
    scripts=(
        (serve, crash, probe, seclude, replace, crash, probe, reunite),
        (serve, standby, crash, probe, seclude, replace, crash, probe, reunite),
        (serve, seclude, fell, replace, revive, linger, probe, reunite),
        (serve, standby, tempt, proposer, seclude, fell, replace, revive, probe, reunite),
    ),
    openings=((keep,), ()),
    interruptions=((0, 1),),
    occasions=Occasions(repeated=(10,)),
)
"""A restarted node takes an old answer for the answer to a new question."""

_DEPOSALS = (
    *[(linger, suspend, replace, probe)] * 2,
    (linger, deafen, replace, inform_of_answers, probe),
    *[(delay_answers, replace, probe)] * 2,
    (hide, tempt, replace, linger, inform, linger, probe),
    (hide, tempt, replace, linger, inform, linger, probe),
    (seclude, replace, probe),
    (seclude, restart_others, replace, probe),
    (hide, tempt, replace, crash, inform_quorum, probe),
    *[(await_rival, restart_others, hide, inform_quorum, replace, probe)] * 2,
    *[(announcer, lose, linger, linger, seclude, inform_quorum, replace, probe)] * 2,
)
DEPOSED_LEADERS = PlotTable(
    scripts=tuple((serve, *plot, reunite, linger, check) for plot in _DEPOSALS),
)
"""A leader is replaced without its knowledge, and then acts on what it still believes."""

_MISSED: Plot = (work, work, rest, check, check, rest)
_TAKES_OVER: Plot = (rest, promote, check, check, reunite)
CATCH_UPS = PlotTable(
    scripts=(
        *[(serve, work, linger, standby, fell, *_MISSED, revive, *_TAKES_OVER)] * 3,
        (serve, work, linger, standby, seclude, *_MISSED, reunite, *_TAKES_OVER),
    ),
    occasions=Occasions(),
)
"""A wrong snapshot leaves the logs in agreement. It shows only if the node that has installed it
leads before the keys are written again."""
# fmt: on
