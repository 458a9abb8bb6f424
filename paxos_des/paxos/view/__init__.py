"""What reports show of Paxos beyond any protocol: ballots, votes, and steps for TLA+."""
