"""A deterministic simulator on SimPy, which knows nothing of Paxos.

Each node is a SimPy process, whose loop is `Processes._serve` in `sim/processes.py`. For example, a
leader's heartbeat (`paxos/heartbeats.py`) takes this path. Paths are relative to `paxos_des/`.

1. The primary's `beat` timer reaches the front of the event queue in `sim/environment.py`.
   `sim/clock.py` calls `Machine._on_timer`, which resumes the node's process.
2. `Processes._serve` resumes the heartbeat sender, which waits at `yield BEAT`. It calls
   `Leader.send_heartbeat`, and sets the timer again.
3. `Runtime.send` in `node/runtime/runtime.py` copies the message if it is mutable, and holds it
   until the node's earlier writes are durable.
4. For each recipient, `sim/network.py` chooses the delay and whether to drop or duplicate the
   message. It records one trace event and schedules each arrival.
5. On arrival, `Machine.receive` resumes the other leader's process, whose `_serve` calls
   `Leader.on_message`.
6. `Leader._on_heartbeat` restarts the `silence` timer. If that timer ever fires, the heartbeat
   listener starts a failover.

On ordered links, `sim/ordered_network.py` performs step 4.
"""
