"""The parts of `paxos_des.sweep.plot`."""
