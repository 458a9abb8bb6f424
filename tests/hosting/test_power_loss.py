"""After a crash or a loss of power, the files are in a state that POSIX allows."""

# These calls of files are the subject.
# ruff: noqa: PTH102, PTH104, PTH106, PTH107, PTH120, PTH123, S311

import asyncio
import os
from itertools import product
from pathlib import Path
from random import Random

import pytest
from programs import results_of

NAMES = ("a", "b", "d/a")
STEP_MS = 10
FAULTS = {"torn": 0.8, "lost_names": 0.4}


def draw_steps(random):
    """Return possible calls, each of which is one change."""
    steps, names = [], set()
    while len(steps) < random.randrange(4, 30):
        name, other = random.sample(NAMES, 2)
        kind = random.choice(["write"] * 5 + ["truncate", "fsync", "folder", "rename", "remove"])
        if name not in names:
            kind = "create"
        names = names - {name} if kind in ("rename", "remove") else names | {name}
        names |= {other} if kind == "rename" else set()
        place, size = (random.choice([0, 3, 700, 5000]) for _ in range(2))
        steps.append((kind, name, other, place, bytes([len(steps) + 1]) * (size + 1)))
    return steps


def sync(path):
    os.fsync(number := os.open(path, os.O_RDONLY))
    os.close(number)


def call(kind, name, other, place, data):
    {
        "create": Path(name).touch,
        "write": lambda: os.pwrite(os.open(name, os.O_WRONLY), data, place),
        "truncate": lambda: os.truncate(name, place),
        "fsync": lambda: sync(name),
        "folder": lambda: sync(Path(name).parent),
        "rename": lambda: os.rename(name, other),
        "remove": lambda: os.remove(name),
    }[kind]()


def all_files():
    return {str(one): one.read_bytes() for one in Path().rglob("*") if one.is_file()}


class Model:
    """A file is the list of its contents since its last fsync."""

    def __init__(self, steps):
        self.names, self.changes = {}, []  # a change: its unsynced folders, and its new entries
        for kind, name, other, place, data in steps:
            file = self.names.get(name, [b""])
            start = file[-1][:place].ljust(place, b"\0")
            if kind == "write":
                file.append(start + data + file[-1][place + len(data) :])
            elif kind == "truncate":
                file.append(start)
            elif kind == "fsync":
                del file[:-1]
            elif kind == "folder":
                for folders, _ in self.changes:
                    folders.discard(os.path.dirname(name))
            else:
                entries = {name: file if kind == "create" else None}
                entries |= {other: file} if kind == "rename" else {}
                self.changes.append(({*map(os.path.dirname, entries)}, entries))
                self.names = {key: one for key, one in (self.names | entries).items() if one}

    def possible_names(self):
        for kept in product(*([True, False] if one else [True] for one, _ in self.changes)):
            names = {}
            for is_kept, (_, entries) in zip(kept, self.changes, strict=True):
                names |= entries if is_kept else {}
            names = {name: file for name, file in names.items() if file}
            if len({*map(id, names.values())}) == len(names):  # a rename is atomic
                yield names

    def state(self, version):
        return {name: file[version] for name, file in self.names.items()}

    def allows(self, found, *, loses_names):
        return any(
            names.keys() == found.keys() and all(is_mixed(found[one], names[one]) for one in names)
            for names in (self.possible_names() if loses_names else [self.names])
        )


def is_mixed(content, versions):
    """Whether each byte is that of some version."""
    return content in versions or (
        min(map(len, versions)) <= len(content) <= max(map(len, versions))
        and all(
            any(one[at : at + 1] == content[at : at + 1] for one in versions)
            for at in range(len(content))
        )
    )


def after(fault, steps, done, seed, disk_faults):
    """Return the files that a fault leaves which comes while step number `done` is stored."""

    async def main(node):
        if node.now:
            return all_files()
        os.mkdir("d")
        sync(".")
        for step in steps:
            await asyncio.sleep(STEP_MS / 1000)
            call(*step)
        return await asyncio.sleep(9)

    faults = [
        {"at": at, kind: "node-0", "duration": "1ms"}
        for at, kind in (
            (f"{done * STEP_MS + 2}ms", fault),
            ("1s", "crash"),
            ("2s", "power-loss" if fault == "power-loss" else "crash"),
        )
    ]
    keys = {"fsync": "uniform 1ms 4ms", "disk_faults": disk_faults}
    first, *later = results_of(main, seed=seed, faults=faults, **keys)
    assert later == [first, first]
    return first


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    ("fault", "disk_faults"),
    [("crash", FAULTS), ("power-loss", {}), ("power-loss", {"torn": 0.8}), ("power-loss", FAULTS)],
)
def test_a_drawn_fault_leaves_a_possible_state_for_all_later_lives(fault, disk_faults):
    unusual = 0
    for seed in range(60):
        steps = draw_steps(random := Random(seed))
        done = random.randrange(len(steps) // 2, len(steps)) + 1
        found = after(fault, steps, done, seed, disk_faults)
        models = Model(steps[: done - 1]), Model(steps[:done])
        loses_names = "lost_names" in disk_faults
        assert any(one.allows(found, loses_names=loses_names) for one in models), seed
        unusual += found not in [one.state(-1 if fault == "crash" else 0) for one in models]
    assert unusual > 10 if fault == "power-loss" and disk_faults else unusual == 0


def states_after(change, disk_faults, seeds=40):
    """Return the different files that a loss of power leaves of what `change` has done."""
    loss = [{"at": "1s", "power-loss": "node-0", "duration": "1ms"}]
    lives = (
        results_of(
            lambda node: all_files() if node.now else change(),
            seed=seed,
            faults=loss,
            disk_faults=disk_faults,
        )
        for seed in range(seeds)
    )
    return {tuple(sorted(found.items())) for _, found in lives}


def put(name, data, mode="wb", *, syncs=True):
    with open(name, mode) as file:
        file.write(data)
    if syncs:
        sync(name)


def test_files_keep_any_start_of_their_appends_independently():
    def append():
        put("a", b"12", syncs=False)
        put("b", b"3", syncs=False)

    starts = product((b"", b"1", b"12"), (b"", b"3"))
    assert states_after(append, {"torn": 0.7}) == {(("a", a), ("b", b)) for a, b in starts}


def test_a_truncation_can_be_kept_without_the_new_content():
    found = states_after(lambda: (put("a", b"old"), put("a", b"n", syncs=False)), {"torn": 0.9})
    assert found == {(("a", content),) for content in (b"old", b"", b"n")}


def test_an_overwrite_is_torn_only_between_sectors_and_its_pages_have_no_order():
    def overwrite():
        put("a", bytes(8192))
        os.pwrite(os.open("a", os.O_WRONLY), b"abcd", 4094)

    found = {content[4094:4098] for [(_, content)] in states_after(overwrite, {"torn": 0.7})}
    assert found == {b"\0\0\0\0", b"ab\0\0", b"\0\0cd", b"abcd"}


def test_a_file_that_moves_between_folders_is_always_in_one_of_them():
    def move():
        os.mkdir("old")
        put("old/a", b"x")
        os.sync()
        os.mkdir("new")
        os.rename("old/a", "new/a")
        os.rmdir("old")

    assert states_after(move, {"lost_names": 0.3}) == {(("old/a", b"x"),), (("new/a", b"x"),)}


def test_a_removal_can_be_kept_although_an_earlier_creation_is_lost():
    def replace():
        put("old", b"")
        sync(".")
        put("new", b"")
        os.remove("old")

    found = {" ".join(dict(one)) for one in states_after(replace, {"lost_names": 0.5})}
    assert found == {"", "old", "new", "new old"}
