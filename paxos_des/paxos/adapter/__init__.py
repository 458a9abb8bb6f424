"""The parts with which `multi_paxos.Paxos` answers the questions of the framework."""
