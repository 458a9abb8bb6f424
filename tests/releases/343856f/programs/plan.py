from paxos_des.study import Plan, Results, sweep
from paxos_des.study.compare import compare

plan = Plan(
    name="mine",
    scenario={"values": 20, "in_flight": 1, "heartbeats": "off"},
    axes=[{"key": "drop", "list": [0.04, 0.05]}],
    metrics=["reply"],
    replications=40,
)
results = sweep(plan, "in-python", jobs=1).results()
less, more = plan.points
found = compare(results, "reply_mean_us", point=more, base=less)
print(f"{found.value:.0f} µs more, ± {found.paired.width / 2:.0f}")
print(f"± {found.unpaired.width / 2:.0f}, were the runs strangers")
