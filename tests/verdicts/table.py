"""The table of verdicts. To add a row, put a small protocol into `protocols/`, and list it here.

`Row` describes the columns. Whether a protocol is correct is model-labelled. Keep a row under two
CPU-seconds: give it only the tools that can see its point, and few seeds.
"""

from verdicts.row import broken, correct, everywhere

REPLIES = [
    correct("replies.py:LocalModel", **everywhere("ok"), availability=1.0, in_ci=True),
    broken("replies.py:HastyModel", fuzz="violated", hypothesis="violated", in_ci=True),
]

WIPE = 'faults=[{at="1s", wipe="node-1", duration="10ms"}]'
CALM = ("nemesis=none", "drop=0")
TIMED = (*CALM, "liveness_deadline=3s", "horizon=8s")
SPLIT = 'faults=[{at="100ms", partition=[["node-1", "node-2"], ["node-0", "node-3", "node-4"]]}]'
LOSES_ONE = (*TIMED, 'faults=[{at="0s", crash="node-1"}]')
LOSES_TWO = (*TIMED, 'faults=[{at="0s", crash="node-1"}, {at="0s", crash="node-2"}]')
REPLACED = {"keys": (*CALM, WIPE, "grace_period=3s"), "in_ci": True}
MEMBERS = [
    correct("spares.py:Spares", **everywhere("ok"), seeds=range(12)),
    correct("spares.py:Spares", label="two voters down", run="unknown", keys=LOSES_TWO, in_ci=True),
    correct(
        "spares.py:LeavesWhenWiped",
        run="unknown",
        in_ci=True,
        keys=(*TIMED, 'faults=[{at="0s", crash="node-2"}, {at="90ms", wipe="node-1"}]'),
    ),
    correct(
        "spares.py:Spares",
        label="the leader is with the spares",
        run="unknown",
        in_ci=True,
        keys=(*TIMED, SPLIT),
    ),
    broken("spares.py:NeedsAllVoters", run="violated", keys=LOSES_ONE, in_ci=True),
    broken("spares.py:NeedsAllVoters", label="search", fuzz="violated", seeds=range(60)),
    correct("one_decision.py:Decides", fuzz="ok", hypothesis="ok", seeds=range(20)),
    correct(
        "one_decision.py:Decides",
        label="two voters down",
        run="unknown",
        keys=LOSES_TWO,
        in_ci=True,
    ),
    broken("one_decision.py:DecidesWithAll", run="violated", keys=LOSES_ONE, in_ci=True),
    correct("blank.py:Blank", run="ok", fuzz="ok", hypothesis="ok", keys=(WIPE,), in_ci=True),
    broken("blank.py:KeepsIdentity", fuzz="violated", keys=(WIPE,)),
    broken("blank.py:BlankForgets", fuzz="violated", keys=(WIPE,), in_ci=True),
    correct("readmitted.py:Readmitted", run="ok", **REPLACED),
    broken("readmitted.py:NeverAdmitted", run="violated", **REPLACED),
]

STAYS_DOWN = 'faults=[{at="10ms", crash="node-0"}]'
NO_DEADLINE = ("liveness_deadline=none",)
PROGRESS = [
    broken("waits.py:Forgets", run="unknown", fuzz="violated", seeds=range(20), in_ci=True),
    correct("waits.py:Slow", run="ok", fuzz="ok", in_ci=True),
    correct("waits.py:Slow", label="down", run="ok", keys=(*CALM, STAYS_DOWN), in_ci=True),
    correct("waits.py:Blocks", run="unknown", in_ci=True),
    correct("waits.py:Blocks", label="opted out", run="ok", keys=NO_DEADLINE, in_ci=True),
    correct(
        "waits.py:Hourly", run="unknown", fuzz="unknown", hypothesis="unknown", seeds=range(12)
    ),
    correct("waits.py:Hourly", label="opted out", run="ok", fuzz="ok", keys=NO_DEADLINE),
    broken(
        "float-majority",
        label="a file",
        scenario="five.toml",
        fuzz="violated",
        hypothesis="violated",
        seeds=range(40),
    ),
    broken(
        "float-majority",
        label="no heartbeats",
        scenario="five.toml",
        fuzz="unknown",
        hypothesis="unknown",
        keys=("heartbeats=off",),
        in_ci=True,
    ),
    correct(
        "same_paxos.py:Same",
        scenario="five.toml",
        run="ok",
        fuzz="ok",
        hypothesis="ok",
        seeds=range(12),
    ),
]

ROWS = [*PROGRESS, *MEMBERS, *REPLIES]
