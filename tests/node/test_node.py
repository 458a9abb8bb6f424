"""What a node stores: each change of a map or a log is one write, and a restart restores all."""

from typing import Any

from host import RecordingHost
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des.node import Node, Write

keys = st.integers(0, 3)
values = st.integers(0, 9)
maps = st.dictionaries(keys, values, max_size=3)
logs = st.lists(values, max_size=3)
places = st.integers(-4, 4)
slices = st.slices(4)
names = st.sampled_from(["map", "log"])

Changes = dict[str, list[tuple[st.SearchStrategy[Any], ...]]]
"""By the name of a method: the arguments that it takes, in one way or another."""

CHANGES_OF_A_MAP: Changes = {
    "__setitem__": [(keys, values)],
    "__delitem__": [(keys,)],
    "__ior__": [(maps,)],
    "clear": [()],
    "pop": [(keys,), (keys, values)],
    "popitem": [()],
    "setdefault": [(keys, values)],
    "update": [(maps,)],
}
CHANGES_OF_A_LOG: Changes = {
    "__setitem__": [(places, values), (slices, logs)],
    "__delitem__": [(places,), (slices,)],
    "__iadd__": [(logs,)],
    "__imul__": [(places,)],
    "append": [(values,)],
    "clear": [()],
    "extend": [(logs,)],
    "insert": [(places, values)],
    "pop": [(), (places,)],
    "remove": [(values,)],
    "reverse": [()],
    "sort": [()],
}
CHANGES_OF_ALL: Changes = {
    "__setitem__": [(st.just("map"), maps), (st.just("log"), logs)],
    "__delitem__": [(names,)],
    "clear": [()],
    "pop": [(names,)],
    "update": [(st.fixed_dictionaries({}, optional={"map": maps, "log": logs}),)],
}


def steps_of(target: str, changes: Changes) -> st.SearchStrategy[Any]:
    return st.one_of(
        [
            st.tuples(st.just(target), st.just(method), st.tuples(*arguments))
            for method, ways in changes.items()
            for arguments in ways
        ]
    )


steps = st.lists(
    steps_of("map", CHANGES_OF_A_MAP)
    | steps_of("log", CHANGES_OF_A_LOG)
    | steps_of("all", CHANGES_OF_ALL)
    | st.sampled_from([("node", "restart", ()), ("node", "compact", ())]),
    max_size=12,
)


class Disk(RecordingHost):
    """Keeps what a node writes."""

    def __init__(self) -> None:
        super().__init__()
        self.writes: list[Write] = []

    def write(self, write: Write) -> None:
        assert write, "nothing changes"
        assert len(self.writes) < 100, "this does not end"
        self.writes.append(write)


def restart(disk: Disk) -> tuple[Node, dict[str, Any]]:
    """Return a new node that has restored all writes, and its map and log. Like most roles, it has
    them from its start.
    """
    node = Node()
    node.host = disk
    content = content_of(node)
    node.storage.restore(disk.writes)
    return node, content


def content_of(node: Node) -> dict[str, Any]:
    return {"map": node.storage.map("map"), "log": node.storage.log("log")}


def outcome(target: Any, method: str, arguments: tuple[Any, ...]) -> object:  # noqa: ANN401
    """Return what a method returns, or the type of the error that it raises."""
    try:
        return getattr(target, method)(*arguments)
    except (IndexError, KeyError, ValueError) as error:
        return type(error)


@settings(max_examples=200)
@given(steps=steps)
def test_storage_changes_as_dicts_and_lists_do_and_is_restored_after_any_write(
    steps: list[tuple[str, str, tuple[Any, ...]]],
) -> None:
    """No step needs two writes, so a crash cannot come in the middle of one."""
    disk = Disk()
    node, content = restart(disk)
    model: dict[str, Any] = {"map": {}, "log": []}
    for target, method, arguments in steps:
        written = len(disk.writes)
        if method == "restart":
            node, content = restart(disk)
        elif method == "compact":
            disk.writes = [node.storage.content()]
        else:
            changed, expected = (
                (node.storage, model) if target == "all" else (content[target], model[target])
            )
            assert outcome(changed, method, arguments) == outcome(expected, method, arguments)
            model = {"map": {}, "log": []} | model

        asks_later = Node()
        asks_later.storage.restore(disk.writes)
        assert content == restart(disk)[1] == content_of(asks_later) == model
        assert len(disk.writes) <= written + 1


def test_an_item_can_be_set_to_itself() -> None:
    disk = Disk()
    node, content = restart(disk)
    content["map"][1] = "a"
    content["log"].append("b")

    node.storage.update(content)

    assert content == restart(disk)[1] == {"map": {1: "a"}, "log": ["b"]}
