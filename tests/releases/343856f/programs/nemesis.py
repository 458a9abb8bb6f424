from paxos_des import Scenario, simulate

run = simulate(Scenario.named("everything"), seed=7)

print(run.verdict, "bounded" if run.nemesis.bounded else "unbounded", run.nemesis.kinds)
print(run.nemesis.happened)
for record in run.client_history[:4]:
    print(record.at_us, record.client, record.type, record.operation, record.result)
