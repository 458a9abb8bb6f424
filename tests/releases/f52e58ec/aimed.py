from paxos_des import Drop


class TwoVotes:
    def __init__(self):
        self.ballots = []  # in the order of their first Accept

    def __call__(self, message, nodes, random):
        if message.type == "Accept" and message.content.ballot not in self.ballots:
            self.ballots.append(message.content.ballot)
        if message.type not in ("Prepare", "Accept", "Heartbeat") or not self.ballots:
            return None
        if message.content.ballot == self.ballots[0]:
            # Only acceptor-0 votes for the first value, and the other leaders take over.
            is_heard = message.to == "acceptor-0"
        elif len(self.ballots) == 1 or message.content.ballot == self.ballots[1]:
            # The other acceptors choose a second value, and that leader is replaced too.
            is_heard = message.to in ("acceptor-1", "acceptor-2")
        else:
            # The third leader hears of both votes.
            is_heard = message.to != "acceptor-2"
        return None if is_heard else Drop()
