"""A disk keeps what it acknowledged, whenever the node crashes, or says that it cannot."""

from itertools import product

import pytest
from sim.disks import Desk, notes, of_append, of_crash

from paxos_des.errors import ScheduleError
from paxos_des.sim.choices import Choice, RecordChoices
from paxos_des.sim.delays import Uniform
from paxos_des.sim.describe import describe
from paxos_des.sim.disk import MARKER_BYTES, CorruptDisk, DiskFaultModel

pytestmark = pytest.mark.smoke
FSYNC_US = 100
BEFORE, BETWEEN = 49, 50
"""Just before the data are synced, and just after: the marker is on its way then."""


def test_without_a_delay_a_record_is_durable_within_the_call() -> None:
    desk = Desk()

    desk.append(1)

    assert desk.done == [(0, notes(1))]
    assert desk.disk.batch_in_flight is None
    assert not desk.env._queue


def test_what_is_appended_during_an_fsync_goes_with_the_next_and_a_rewrite_takes_its_turn() -> None:
    desk = Desk(FSYNC_US)
    desk.append(1)
    desk.append(2, 3)
    desk.disk.replace_log(notes(7, 8))
    desk.append(9)
    desk.until(1_000)

    assert desk.done == [
        (100, notes(1)), (200, notes(2, 3)), (300, notes(7, 8)), (400, notes(9)),
    ]  # fmt: skip
    assert desk.restart() == notes(7, 8, 9)


@pytest.mark.parametrize("remember", ["nothing", "schedule"])
def test_done_may_append_and_is_not_called_from_within_itself(remember: RecordChoices) -> None:
    desk = Desk(remember=remember)
    depth = []

    def append_again(batch: object) -> None:
        depth.append("(")
        desk._record(batch)  # type: ignore[arg-type] # it is a batch
        if len(desk.batches) < 2_000:
            desk.append(len(desk.batches) + 1)
        depth.append(")")

    desk.disk.on_durable = append_again
    desk.append(1)

    assert desk.acknowledged == notes(*range(1, 2_001))
    assert "".join(depth) == "()" * 2_000


def test_what_was_in_memory_is_lost_whatever_the_crash_keeps() -> None:
    desk = Desk(FSYNC_US, schedule=[of_crash("torn-write", MARKER_BYTES)])
    desk.append(1)
    desk.append(2)
    desk.until(BETWEEN)

    assert desk.restart() == notes(1)
    assert desk.disk.unacknowledged == 1


def crashed(at_us: int, kept: int, *, is_rewrite: bool) -> Desk:
    """Return the disk that acknowledged two notes, and crashed while two more were on their way."""
    desk = Desk(FSYNC_US, schedule=[of_crash("torn-write", kept)])
    desk.disk.replace_log(notes(1, 2))
    desk.until(FSYNC_US)
    if is_rewrite:
        desk.disk.replace_log(notes(7, 8))
    else:
        desk.append(7)
    desk.until(FSYNC_US + at_us)
    desk.disk.crash()
    return desk


def every_kept(at_us: int) -> range:
    """Return every number of bytes that a crash then may keep: some answers that are too many
    show where they end, for they stay unused.
    """
    for kept in range(1, 1_000):
        if crashed(at_us, kept, is_rewrite=False).choices.unused_overrides:
            return range(kept)
    raise AssertionError(at_us)


@pytest.mark.parametrize("is_rewrite", [False, True])
@pytest.mark.parametrize("at_us", [BEFORE, BETWEEN])
def test_a_tail_torn_at_any_byte_costs_nothing_that_was_acknowledged(
    at_us: int, *, is_rewrite: bool
) -> None:
    """And the node can go on from what is left."""
    before = notes(1, 2)
    after = notes(7, 8) if is_rewrite else notes(1, 2, 7)
    seen = set()
    for kept in every_kept(at_us):
        desk = crashed(at_us, kept, is_rewrite=is_rewrite)
        found = desk.disk.recover()
        assert found in (before, after), kept
        assert isinstance(found, list), kept
        seen.add(found == after)

        desk.append(9)
        desk.until(10_000)
        assert desk.restart() == [*found, *notes(9)], kept

    assert seen == ({False} if is_rewrite and at_us == BEFORE else
                    {True} if not is_rewrite and at_us == BETWEEN else {True, False})  # fmt: skip


@pytest.mark.parametrize("remember", ["nothing", "decisions"])
def test_a_log_may_be_replaced_by_a_write_without_changes(remember: RecordChoices) -> None:
    """A node may have deleted all that it had stored."""
    desk = Desk(remember=remember)
    desk.append(1)
    desk.disk.replace_log([()])

    assert desk.restart() == [()]


def test_rot_in_any_record_is_found() -> None:
    for back in (1, 2, 3):
        desk = Desk()
        desk.append(1, 2, 3)
        assert desk.disk.corrupt(back)
        refused = desk.restart()

        assert isinstance(refused, CorruptDisk)
        assert f"record {4 - back} of the 3" in refused.reason


def test_a_rewrite_makes_good_what_was_rotten() -> None:
    desk = Desk()
    desk.append(1, 2)
    assert not desk.disk.corrupt(3)
    assert desk.disk.corrupt(2)
    desk.disk.replace_log(notes(1, 2))

    assert desk.restart() == notes(1, 2)


def test_a_log_that_is_replaced_again_and_again_stays_small() -> None:
    desk = Desk()
    for number in range(500):
        desk.append(number)
        if number % 10 == 9:
            desk.disk.replace_log(notes(number))

    assert desk.disk.size < 600
    assert desk.restart() == notes(499)


def test_a_misdirected_write_is_found() -> None:
    """It reaches no further than the first record."""
    for back in (1, 2, 3, 9):
        desk = Desk()
        desk.append(1, 2, 3)
        desk.disk.misdirect_next_write(back)
        desk.append(4, 5)
        refused = desk.restart()

        assert desk.acknowledged == notes(1, 2, 3, 4, 5)
        where = f"record {max(4 - back, 1)} of the 5 that were acknowledged"
        assert refused == CorruptDisk(f"{where} is not there: record 4 was written in its place")


def test_a_misdirected_write_that_a_crash_tore_is_found() -> None:
    desk = Desk(FSYNC_US, schedule=[of_crash("torn-write", 6)])
    desk.append(1)
    desk.until(FSYNC_US)
    desk.disk.misdirect_next_write(1)
    desk.append(2)
    desk.until(FSYNC_US + BEFORE)

    assert isinstance(desk.restart(), CorruptDisk)


@pytest.mark.parametrize("delay_us", [0, FSYNC_US])
def test_a_failed_fsync_is_a_crash(delay_us: int) -> None:
    """It may have written some bytes all the same."""
    desk = Desk(delay_us, schedule=[of_crash("torn-write", 5)])
    desk.append(1)
    desk.until(delay_us)
    desk.disk.fail_next()
    desk.append(2)
    desk.until(1_000)

    assert desk.failed == [2 * delay_us]
    assert desk.disk.recover() == notes(1)
    assert not desk.choices.unused_overrides
    desk.append(3)
    desk.until(2_000)
    assert desk.acknowledged == notes(1, 3)


def test_what_an_ignored_failure_did_not_write_is_missed_after_a_crash() -> None:
    """The last record is gone; of an earlier one, or of a whole log, a hole is left."""
    for delay_us, number in product((0, FSYNC_US), (1, 2)):
        desk = Desk(delay_us)
        desk.disk.ignores_failures = True
        for one in (1, 2):
            if one == number:
                desk.disk.fail_next()
            desk.append(one)
            desk.until(one * max(delay_us, 1))

        assert desk.failed == []
        assert desk.acknowledged == notes(1, 2)
        found = desk.restart()
        assert found == notes(1) if number == 2 else isinstance(found, CorruptDisk)
        assert desk.disk.unacknowledged == 0

    desk = Desk(FSYNC_US)
    desk.disk.ignores_failures = True
    desk.append(1)
    desk.until(FSYNC_US)
    desk.disk.fail_next()
    desk.disk.replace_log(notes(7))
    desk.until(2 * FSYNC_US)

    assert desk.acknowledged == notes(1, 7)
    assert isinstance(desk.restart(), CorruptDisk)


def test_a_slow_disk_is_slow_until_it_is_not() -> None:
    desk = Desk(FSYNC_US)
    desk.disk.slow_by(extra_us=905)
    desk.append(1)
    desk.append(2)
    desk.until(1_005)
    desk.disk.slow_by(0)
    desk.append(3)
    desk.until(10_000)

    assert desk.done == [(1_005, notes(1)), (2_010, notes(2)), (2_110, notes(3))]


def test_an_ideal_disk_that_was_slow_overtakes_nothing_that_is_on_its_way() -> None:
    """Found by a nemesis: what came after would have been durable first."""
    desk = Desk()
    desk.disk.slow_by(extra_us=100)
    desk.append(1)
    desk.disk.slow_by(0)
    desk.append(2)
    at_once = desk.done.copy()
    desk.until(1_000)

    assert at_once == []
    assert desk.done == [(100, notes(1)), (100, notes(2))]


def test_what_was_asked_of_an_fsync_is_taken_back_on_its_way_too() -> None:
    desk = Desk(FSYNC_US)
    desk.disk.fail_next()
    desk.append(1)
    desk.until(10)
    desk.disk.clear_pending_faults()
    desk.until(1_000)

    assert desk.failed == []
    assert desk.acknowledged == notes(1)
    assert desk.restart() == notes(1)


FAULTS = DiskFaultModel(fsync=Uniform(low_us=50, high_us=150), torn=0.5)


def a_hard_life(desk: Desk) -> list[object]:
    """Return all that a disk tells while its node crashes again and again."""
    told: list[object] = []
    for turn in range(60):
        if desk.disk._is_open:
            desk.append(turn, 1000 + turn)
        desk.until(40 * (turn + 1))
        if turn % 5 == 4 or not desk.disk._is_open:
            if desk.disk._is_open:
                desk.disk.crash()
            found = desk.disk.recover()
            told.append((desk.env.now, found))
            if isinstance(found, CorruptDisk):
                break
    return [told, desk.done, desk.failed]


def test_a_schedule_repeats_what_a_seed_did() -> None:
    kinds = set()
    for seed in range(20):
        seeded = Desk(FAULTS, seed=seed)
        remembered = Desk(FAULTS, seed=seed, remember="schedule")
        lived = a_hard_life(seeded)
        assert a_hard_life(remembered) == lived

        replayed = Desk(FAULTS, schedule=remembered.choices.remembered)
        assert a_hard_life(replayed) == lived, seed
        assert replayed.choices.unused_overrides == ()
        kinds |= {decision.key.kind for decision in remembered.choices.remembered}

    assert kinds == {"fsync", "torn-write"}


def test_chances_of_nothing_draw_nothing() -> None:
    desk = Desk(DiskFaultModel(torn=1.0), seed=1)
    desk.append(1)

    assert desk.done == [(0, notes(1))]


def test_a_decision_is_named_by_the_first_item_that_changes() -> None:
    desk = Desk(remember="decisions")
    desk.append(1)
    desk.append(1)
    desk.disk.append((("round", None, 5, False), ("notes", 1, "", False)))
    desk.disk.replace_log(notes(3, 4))
    keys = [decision.key for decision in desk.choices.remembered if decision.key.kind == "fsync"]

    first = '{"append":{"item":"notes","key":1}}'
    assert [(key.what, key.copy) for key in keys] == [
        (first, 1),
        (first, 2),
        ('{"append":{"item":"round"}}', 1),
        ('{"rewrite":{"item":"notes","key":3}}', 1),
    ]


def test_decisions_of_disks_are_said_written_and_read() -> None:
    for decision, sentence in SENTENCES:
        assert describe(decision) == sentence
        assert Choice.from_dict(decision.to_dict(), "schedule") == decision


SENTENCES = [
    (of_append("fsync", 1, 500, copy=2),
     "let acceptor-0's fsync of notes[1] (the 2nd time) take 500 µs"),
    (of_crash("torn-write", 12),
     "let the crash keep 12 bytes on their way to acceptor-0's disk"),
]  # fmt: skip


def test_refuses_decisions_of_disks_that_cannot_be() -> None:
    for kind, place, answer, sentence in (
        ("fsync", ["acceptor-0", "acceptor-1"], 5, "1 node names"),
        ("fsync", ["acceptor-0"], -1, "expected an integer from 0"),
        ("torn-write", ["acceptor-0"], True, "expected an integer from 0"),
    ):
        found = {"key": {"kind": kind, "place": place, "what": {}}, "answer": answer}

        with pytest.raises(ScheduleError, match=sentence):
            Choice.from_dict(found, "schedule")
