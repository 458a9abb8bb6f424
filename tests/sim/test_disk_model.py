"""Any sequence of appends, rewrites, waits and crashes does to a disk what it does to a list."""

from hypothesis import given, settings
from hypothesis import strategies as st
from sim.disks import Desk, notes, of_crash

from paxos_des.node import Write
from paxos_des.sim.disk import CorruptDisk

FSYNC_US = 10

steps = st.lists(
    st.one_of(
        st.tuples(st.just("append"), st.integers(1, 3)),
        st.tuples(st.just("rewrite"), st.integers(1, 3)),
        st.tuples(st.just("wait"), st.integers(1, 25)),
        st.tuples(st.just("crash"), st.integers(0, 120)),
    ),
    max_size=20,
)


class Expected:
    """What must be on the disk, and what may be there beyond, in words of lists.

    Attributes
    ----------
    stages
        What is on the disk at first, then after each batch that was asked for.
    """

    def __init__(self) -> None:
        self.stages: list[list[Write]] = [[]]

    def append(self, record: Write) -> None:
        self.stages.append([*self.stages[-1], record])

    def rewrite(self, records: list[Write]) -> None:
        self.stages.append(records)


@settings(max_examples=200)
@given(steps=steps, delay_us=st.sampled_from([0, 1, FSYNC_US]))
def test_a_disk_is_a_list_of_which_a_crash_takes_the_end_that_nobody_was_told_of(
    steps: list[tuple[str, int]], delay_us: int
) -> None:
    kept = [number for action, number in steps if action == "crash"]
    schedule = [
        of_crash("torn-write", answer, copy) for copy, answer in enumerate(kept, 1) if answer
    ]
    desk, expected, number = Desk(delay_us, schedule=schedule), Expected(), 0
    done_before = 0
    for action, amount in steps:
        fresh = notes(*range(number, number + amount))
        if action == "append":
            for record in fresh:
                desk.disk.append(record)
                expected.append(record)
            number += amount
        elif action == "rewrite":
            desk.disk.replace_log(fresh)
            expected.rewrite(fresh)
            number += amount
        elif action == "wait":
            desk.until(desk.env.now + amount)
        else:
            told = stages_told(desk, done_before)
            found = desk.restart()

            assert not isinstance(found, CorruptDisk)
            assert found in expected.stages[told:]
            expected.stages = [found]
            done_before = len(desk.batches)
    desk.until(desk.env.now + 1_000)

    assert desk.disk.batch_in_flight is None
    assert desk.restart() == expected.stages[-1]


def stages_told(desk: Desk, since: int) -> int:
    """Return how many stages have been acknowledged: one for each record, or for a rewrite."""
    batches = desk.batches[since:]
    return sum(1 if batch.is_rewrite else len(batch.records) for batch in batches)
