"""The table of verdicts. To add a row, put a small protocol into `protocols/`, and list it here.

`Row` describes the columns. Whether a protocol is correct is model-labelled. Keep a row under two
CPU-seconds: give it only the tools that can see its point, and few seeds.
"""

from verdicts.row import NO_NUMBER, broken, correct, everywhere

# fmt: off
MORE = range(30)
UNCHECKED = ("unchecked-write",)
REPLIES = [
    # Without a model, a reply that the log does not account for is unknown.
    correct("replies.py:Local", **everywhere("unknown"), availability=1.0, in_ci=True),
    correct("replies.py:Local", label="waived", ignore=UNCHECKED, **everywhere("ok")),
    correct("replies.py:Writes", label="one request", sweep="ok", scenario="own",
            keys=("requests=1", "nemesis=none"), in_ci=True),
    correct("replies.py:Writes", run="ok", fuzz="ok", sweep="ok"),
    correct("replies.py:Values", **everywhere("ok"), availability=1.0),
    correct("replies.py:Tickets", run="ok", fuzz="ok", sweep="ok", availability=1.0),
    correct("replies.py:Decree", run="ok", fuzz="ok", sweep="ok", in_ci=True),
    correct("replies.py:Queued", run="ok", fuzz="ok", sweep="ok"),
    correct("jobs.py:Queue", run="ok|unknown", fuzz="unknown", sweep="unknown", seeds=MORE),
    correct("shared_reads.py:Store", run="unknown", fuzz="unknown", hypothesis="unknown"),
    correct("orders.py:PLAIN", run="unknown", fuzz="unknown", hypothesis="unknown"),
    correct("busy.py:Refuses", run="ok", fuzz="ok"),
    broken("replies.py:Hasty", fuzz="unknown", hypothesis="unknown"),
    broken("replies.py:HastyWrites", fuzz="unknown", seeds=MORE),
    broken("replies.py:HastyValues", fuzz="unknown", sweep="unknown", in_ci=True),
    broken("replies.py:Stale", fuzz="unknown"),
    broken("replies.py:ForgetsDeletes", run="unknown", fuzz="unknown"),
    broken("busy.py:Early", **everywhere("unknown")),
    # A model says which requests are writes.
    correct("replies.py:LocalModel", **everywhere("ok"), availability=1.0, in_ci=True),
    correct("replies.py:TwoPaths", run="ok", fuzz="ok", sweep="ok", in_ci=True),
    correct("replies.py:QueuedSet", run="ok", fuzz="ok", in_ci=True),
    correct("jobs.py:QueueModel", run="ok", fuzz="ok", seeds=range(12), in_ci=True),
    correct("shared_reads.py:StoreModel", **everywhere("ok")),
    correct("orders.py:TRUSTING", run="ok", fuzz="ok", hypothesis="ok"),
    correct("orders.py:COUNTING", run="ok", fuzz="ok", in_ci=True),
    broken("orders.py:COMMITS_EARLY", fuzz="violated", in_ci=True),
    broken("replies.py:HastyModel", fuzz="violated", hypothesis="violated", in_ci=True),
    broken("replies.py:HastyWritesModel", fuzz="violated", seeds=MORE, in_ci=True),
    broken("replies.py:StaleModel", fuzz="violated"),
    # If the log cannot show a write, the workload needs a read.
    correct("replies.py:ValuesModel", run="unknown", fuzz="unknown", sweep="unknown"),
    correct("replies.py:ValuesRead", **everywhere("ok")),
    correct("replies.py:ValuesRead", label="no read by chance", run="ok", seeds=range(1),
            keys=("clients=1", "requests=3"), in_ci=True),
    broken("replies.py:HastyValuesModel", fuzz="unknown", hypothesis="unknown", in_ci=True),
    broken("replies.py:HastyValuesRead", fuzz="violated"),
    broken("replies.py:ForgetsDeletesModel", run="unknown", fuzz="unknown", seeds=MORE,
           in_ci=True),
    broken("replies.py:ForgetsDeletesRead", fuzz="violated", seeds=MORE),
]

LOAD = ("clients=3", "requests=60", "max_in_flight=1", "think_max=20ms", "delay=1ms")
LOAD += ("nemesis=none", "drop=0", "duplicate=0")
CRASH = (*LOAD, 'faults=[{at="105ms", crash="node-0", duration="5ms"}]')
HASTY = (*CRASH, "params.is_hasty=true")
ALONE = (*LOAD, "clients=1", "requests=12")
ABORT = (*ALONE, "think_min=20ms", 'faults=[{at="5ms", crash="node-0", duration="5ms"}]')
SHORTCUTS = [
    correct("shortcuts.py:ShortLease", keys=CRASH, run="unknown"),
    correct("shortcuts.py:Conflicts", keys=CRASH, run="unknown"),
    correct("shortcuts.py:LogsOperations", keys=CRASH, run="unknown"),
    correct("shortcuts.py:LogsPairs", keys=CRASH, run="ok", in_ci=True),
    correct("shortcuts.py:HasNamedLog", keys=CRASH, run="ok"),
    correct("shortcuts.py:SkipsKnownMembers", keys=ALONE, run="unknown"),
    correct("shortcuts.py:Shop", keys=LOAD, run="ok", in_ci=True),
    correct("shortcuts.py:RarelyRewrites", keys=(*ALONE, "requests=6"), scenario="own",
            fuzz="unknown", seeds=range(12)),
    correct("shortcuts.py:Coordinator", keys=ABORT, run="ok", in_ci=True),
    correct("shortcuts.py:Coordinator", label="a receipt", run="ok|unknown",
            keys=(*ABORT, "params.is_hasty=true", "params.says=seen")),
    correct("shortcuts.py:DecidesOnce", run="ok",
            keys=(*ALONE, 'faults=[{at="5ms", leave="node-0", state="crash"}]')),
    broken("shortcuts.py:ShortLease", label="hasty", keys=HASTY, run="unknown"),
    broken("shortcuts.py:Conflicts", label="hasty", keys=HASTY, run="unknown"),
    broken("shortcuts.py:LogsOperations", label="hasty", keys=HASTY, run="unknown"),
    broken("shortcuts.py:LogsPairs", label="hasty", keys=("params.is_hasty=true",), fuzz="unknown",
           seeds=MORE),
    broken("shortcuts.py:HasNamedLog", label="hasty", keys=("params.is_hasty=true",),
           fuzz="violated", seeds=MORE),
    correct("shortcuts.py:ShedsLoad", keys=LOAD, run="unknown"),
    correct("shortcuts.py:Aborts", keys=LOAD, run="unknown", fuzz="unknown", in_ci=True),
    correct("shortcuts.py:NamesAborts", keys=LOAD, run="ok", fuzz="ok", in_ci=True),
    broken("shortcuts.py:NamesAborts", label="hasty", keys=("params.is_hasty=true",),
           fuzz="violated", seeds=MORE),
    correct("shortcuts.py:NamesAbortsInRegister", keys=LOAD, run="ok", fuzz="ok"),
    correct("first_request.py:Store", keys=ALONE, run="unknown", in_ci=True),
    broken("first_request.py:LosesFirst", keys=ALONE, run="unknown", fuzz="unknown", in_ci=True),
    broken("shortcuts.py:SaysOk", keys=("params.is_hasty=true",), fuzz="violated", seeds=MORE,
           in_ci=True),
    broken("shortcuts.py:Server", label="replies with its index", keys=("params.is_hasty=true",),
           fuzz="unknown", seeds=MORE),
    correct("shortcuts.py:Merges", keys=LOAD, run="unknown", in_ci=True),
    correct("shortcuts.py:LeavesGaps", keys=CRASH, run="ok", in_ci=True),
    correct("shortcuts.py:Elects", keys=LOAD, run="unknown"),
    correct("shortcuts.py:ElectsWithModel", keys=LOAD, run="ok", fuzz="ok", in_ci=True),
    correct("shortcuts.py:MostlyUndecided", keys=("liveness_deadline=none", "horizon=8s"),
            fuzz="unknown", seeds=range(16), in_ci=True),
    broken("shortcuts.py:DropsEveryThird", keys=ALONE, run="unknown"),
    broken("shortcuts.py:Coordinator", label="hasty", keys=(*ABORT, "params.is_hasty=true"),
           run="unknown", in_ci=True),
]

SLOW = ("delay=20ms",)
NO_LOG = {"keys": SLOW, "ignore": ("nothing-learned",)}
OUTAGE = ("failed_nodes=2", "failed_at=1s", "horizon=3s")
BACKUPS_DOWN = ('faults=[{at="0s", crash="node-0"}, {at="0s", crash="node-1"}]', "warm_start=off")
ONE_BY_ONE = ("clients=1", "requests=4", "max_in_flight=1", "first_contact=node-2", "delay=1ms")
ONE_BY_ONE += ("drop=0", "duplicate=0", "think_max=0ms", "liveness_deadline=none")
ONE_SLOT = (*ONE_BY_ONE, 'faults=[{at="4ms", crash="node-0"}, {at="4ms", crash="node-1"}]')
NO_SLOT = {"keys": (*ONE_BY_ONE, *BACKUPS_DOWN), "ignore": ("nothing-learned",)}
STUCK = (
    'faults=[{at="100ms", cut=["node-0", "node-2"], duration="100ms"}]', "nemesis=none", "drop=0",
    "duplicate=0", "delay=1ms", "clients=1", "requests=20", "arrivals=open", "max_in_flight=all",
    "interarrival_min=20ms", "interarrival_max=20ms", "liveness_deadline=5s", "horizon=10s",
)
"""A put is lost on its way to node-0, after which `Sheds` declines all others."""
SERVICE = [
    correct("service.py:Store", keys=SLOW, sweep="unknown", availability=1.0),
    correct("service.py:Store", label="reads without a quorum", ignore=UNCHECKED, sweep="ok",
            keys=(*SLOW, "failed_nodes=2", "failed_at=100ms", "horizon=4s"), availability=0.5),
    correct("service.py:Validates", keys=SLOW, sweep="unknown", availability=1.0),
    correct("service.py:Validates", label="a lost message", keys=STUCK, ignore=UNCHECKED, run="ok"),
    correct("service.py:Refuses", keys=(*SLOW, "client_retries=off"), ignore=UNCHECKED,
            sweep="ok", availability=0.75),
    correct("service.py:Cache", **NO_LOG, sweep="ok", availability=1.0, in_ci=True),
    correct("service.py:MakesNames", **NO_LOG, sweep="ok", availability=1.0),
    correct("service.py:Acknowledges", keys=SLOW, sweep="ok", availability=1.0),
    broken("service.py:Sheds", keys=SLOW, sweep="unknown", availability=NO_NUMBER),
    broken("service.py:Sheds", label="stuck", keys=STUCK, run="unknown"),
    broken("service.py:Refuses", label="stuck", keys=STUCK, run="violated"),
    broken("service.py:Throttles", keys=SLOW, sweep="unknown"),
    broken("service.py:Unnamed", keys=SLOW, sweep="unknown"),
    broken("service.py:ShedsWithoutLog", **NO_LOG, sweep="unknown", availability=NO_NUMBER,
           in_ci=True),
    broken("service.py:GivesUp", **NO_LOG, sweep="unknown", availability=NO_NUMBER),
    broken("service.py:GivesUp", label="waived", keys=SLOW, sweep="ok", availability=1.0,
           ignore=("unmarked-refusal", "nothing-learned")),
    broken("service.py:Limits", keys=SLOW, sweep="unknown", availability=NO_NUMBER),
    broken("service.py:Limits", label="three clients", keys=(*SLOW, "clients=3"), sweep="unknown",
           availability=NO_NUMBER),
    broken("service.py:Elects", keys=(*SLOW, "warm_start=off"), sweep="unknown",
           availability=NO_NUMBER),
    broken("busy.py:Log", keys=OUTAGE, sweep="unknown", availability=NO_NUMBER, in_ci=True),
    correct("busy.py:Refuses", label="outage", keys=OUTAGE, sweep="ok", availability=0.0),
    broken("primary.py:Busy", keys=OUTAGE, sweep="unknown", availability=NO_NUMBER),
    broken("primary.py:GivesUpWithOk", keys=OUTAGE, sweep="violated"),
    broken("primary.py:GivesUpWithOk", label="never learns", keys=BACKUPS_DOWN, sweep="unknown",
           ignore=("nothing-learned",), availability=NO_NUMBER, in_ci=True),
    broken("primary.py:GivesUpWithOk", label="one slot", keys=ONE_SLOT, scenario="own",
           run="unknown", fuzz="unknown|violated", sweep="unknown", in_ci=True),
    broken("primary.py:GivesUpWithOk", label="no slot", **NO_SLOT, run="unknown", fuzz="unknown",
           hypothesis="unknown"),
    broken("primary.py:GivesUpWithModel", keys=ONE_SLOT, run="unknown"),
    correct("primary.py:Primary", label="one slot", keys=ONE_SLOT, run="ok"),
    correct("primary.py:Accounts", keys=(*OUTAGE, "max_in_flight=all"), sweep="ok"),
    correct("lock.py", run="ok", fuzz="ok", sweep="ok"),
]

OTHERS = [
    broken("namesake.py", run="violated", fuzz="violated"),
    broken("never_started.py", run="violated", fuzz="violated"),
    broken("late_drop.py", fuzz="unknown", seeds=range(1, 40)),
    correct("resend.py", fuzz="ok", seeds=range(10)),
    correct("lease.py:Peer", run="ok", fuzz="ok", seeds=range(10)),
    broken("lease.py:LatePeer", fuzz="violated", seeds=range(30)),
    broken("cached_reads.py", fuzz="violated", seeds=range(60)),
    broken("stale_copy.py", run="violated", fuzz="violated"),
    broken("counter.py", fuzz="violated"),
]
# fmt: on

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
    correct("spares.py:SmallQuorum", run="unknown", keys=LOSES_ONE, in_ci=True),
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

ROWS = [*REPLIES, *SHORTCUTS, *SERVICE, *OTHERS, *PROGRESS, *MEMBERS]
