"""The trials in section 9.3 of the paper: how long it takes to replace a leader that crashed."""

from raft import Entry, Raft, Vote, counter

from paxos_des import Request


class Trial(Raft):
    """At the start, the first server leads and sends heartbeats. Then the scenario crashes it.

    The other four have logs of different lengths, so two of them cannot win an election.
    """

    def on_start(self) -> None:
        self.heartbeat = self.election_timeout[0] / 2
        super().on_start()
        number = self.nodes.index(self.name)
        for _ in range(number):
            self.log.append(Entry(0, None))
        if number == 0:
            self.save_vote(1, self.name)
            self.votes = set(self.nodes)
            self.on_vote(self.name, Vote(1, granted=True))

    def on_request(self, request: Request) -> None:
        """Answer when there is a new leader, which ends the trial."""
        if self.role == "leader" and self.current_term > 1:
            self.reply(request, counter(None, request.operation)[1])


# Plans of `0139ed0` name these classes. New plans set the params of `Raft` instead.


class From150To150(Trial):
    election_timeout = 0.150, 0.150


class From150To151(Trial):
    election_timeout = 0.150, 0.151


class From150To155(Trial):
    election_timeout = 0.150, 0.155


class From150To175(Trial):
    election_timeout = 0.150, 0.175


class From150To200(Trial):
    election_timeout = 0.150, 0.200


class From150To300(Trial):
    election_timeout = 0.150, 0.300


class From100To200(Trial):
    election_timeout = 0.100, 0.200


class From50To100(Trial):
    election_timeout = 0.050, 0.100


class From25To50(Trial):
    election_timeout = 0.025, 0.050


class From12To24(Trial):
    election_timeout = 0.012, 0.024
