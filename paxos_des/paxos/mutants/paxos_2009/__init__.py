"""A small program of 2009 that agrees on a history of values with Paxos, with all of its bugs.

Its leaders, acceptors and clients use the messages and records of this package, so the same checks
apply. Its proposal id `(port, count)` is a `Ballot(count, index)`. If an exception ends the thread
of a node in the program, the node stops for good here.

The roles are written correctly first (`acceptor`, `leader`), and each bug is a subclass that
replaces one method. `program_2009("mine", ["overwrites-learned-value"])` returns the program with
any selection of its `BUGS`. Without bugs it is safe as long as no node crashes, because it has no
disks.

Some bugs do no harm alone:

- `overwrites-higher-votes`: an acceptor that respects its promise never votes below its last vote.
- `overwrites-learned-value`: no second value is learned if only one is chosen.
- `deletes-accepted-proposals`: late answers are counted again, with the same result.
- `crashes-on-unknown-proposal`: there are no unknown proposals unless proposals are deleted. The
  mutant `paxos-2009-crashes-on-late-answer` combines both bugs.
- `sends-no-nack`: a leader with a lower ballot still hears of the votes for the higher one. It only
  loses time.
- `skips-slot-0`: a value that is not reported is not wrong.

`loses-own-value` and `fills-slots-in-progress` never choose a wrong value, but lose a request. The
check `learned-in-time` finds them.

Differences from the program that cannot be switched off:

- The program fills gaps with the value 0, which a client can request too. Here it uses a no-op.
- Clients get no answer and send each request once, as in the program.
"""

from paxos_des.paxos.mutants.paxos_2009.protocol import BUGS, program_2009, with_bugs

__all__ = ["BUGS", "program_2009", "with_bugs"]
