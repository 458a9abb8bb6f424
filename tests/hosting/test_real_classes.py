"""Hosted code sees the real classes, and its sets still iterate in the order of insertion."""

import ast
import pickle
import sys
from importlib import import_module, invalidate_caches
from pathlib import Path
from textwrap import dedent

import pytest
from programs import results_of

from paxos_des.errors import NotSimulatedError
from paxos_des.hosting.stable_set import StableSet
from paxos_des.node.values import copy_of

GUESTS = Path(__file__).with_name("guests")
FUNCTIONS = [
    node.name
    for node in ast.parse((GUESTS / "ordinary_code.py").read_text(encoding="utf-8")).body
    if isinstance(node, ast.FunctionDef)
]


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Runs `main` of a hosted module. The module `shared` is imported before the run."""
    monkeypatch.syspath_prepend(tmp_path)

    def run(source, shared=""):
        (tmp_path / "guest.py").write_text(dedent(source))
        (tmp_path / "shared.py").write_text(dedent(shared))
        invalidate_caches()
        import_module("shared")
        return results_of(lambda _: import_module("guest").main(), ["guest"])[0]

    yield run
    for name in ("guest", "shared"):
        sys.modules.pop(name, None)


def _results_of_ordinary_code(_=None):
    module = import_module("ordinary_code")
    return {name: getattr(module, name)() for name in FUNCTIONS}


@pytest.mark.parametrize("libraries", [[], ["pydantic", "yaml", "msgpack"]])
def test_ordinary_code_has_the_same_results_as_in_plain_python(monkeypatch, libraries):
    monkeypatch.syspath_prepend(GUESTS)
    plain = _results_of_ordinary_code()
    del sys.modules["ordinary_code"]
    assert results_of(_results_of_ordinary_code, ["ordinary_code", *libraries]) == [plain]


def test_each_way_to_make_a_set_keeps_the_order(host):
    source = """
        import copy, dataclasses, functools, pickle
        from collections import defaultdict
        class Sub(set[str]): pass
        class Groups(defaultdict):
            def __init__(self): super().__init__(set)
        class Holder:
            def __init__(self, kind=set): self.kind = kind
        @dataclasses.dataclass
        class Data: items: set = dataclasses.field(default_factory=set)
        def main():
            alias, text = set, "qwertzuiopasdf"
            empty = [defaultdict(set)[0], Groups()[0], Data().items, Holder().kind(), alias(),
                     set[str](), type({1})(), {1}.__class__(), functools.partial(set)(), Sub(),
                     (set if text else list)(), {"kind": set}["kind"]()]
            for one in empty:
                set.update(one, text)
            full = set(text)
            return {"".join(one) for one in [
                *empty, *map(set, [text]), set.union(full, full), copy.copy(full),
                copy.deepcopy(full), pickle.loads(pickle.dumps(full)), copy.copy(Sub(text))]}
    """
    assert host(source) == {"qwertzuiopasdf"}


def test_the_pickle_of_a_set_is_that_of_saved_failures(host):
    data = host("import pickle\ndef main(): return pickle.dumps({7}, 2)")
    name = b"cpaxos_des.hosting.stable_set\nStableSet\n"
    assert data == b"\x80\x02" + name + b"q\x00]q\x01K\x07a\x85q\x02Rq\x03."
    assert pickle.loads(data) == {7}  # noqa: S301


def test_now_has_the_offset_that_its_zone_chooses(host):
    source = """
        from datetime import UTC, datetime, timedelta, timezone, tzinfo
        class Berlin(tzinfo):  # as in pytz: it has the local mean time until a date is converted
            def utcoffset(self, _): return timedelta(minutes=53)
            def fromutc(self, utc):
                return utc.replace(tzinfo=UTC).astimezone(timezone(timedelta(hours=1)))
        def main(): return (datetime.now(Berlin()) - datetime.now(UTC)).total_seconds()
    """
    assert host(source) == -1e-6  # the time of one read


def test_the_name_of_a_stand_in_does_not_depend_on_its_folder(host):
    source = """
        import pickle, socket
        def main():
            return repr(socket.socket()), pickle.loads(pickle.dumps(socket.socket)) is socket.socket
    """
    text, is_same = host(source)
    assert text.startswith("<paxos_des.hosting.socket_objects.Socket fd=")
    assert is_same


def test_a_reply_keeps_the_order_of_a_set_and_of_its_subclass(host):
    source = "class Sub(set): pass\ndef main(): return set('qwertz'), Sub('qwertz')"
    assert list(map("".join, copy_of(host(source)))) == ["qwertz"] * 2


def test_a_copy_keeps_the_class_of_a_set_whichever_was_copied_before():
    for kind in (set, StableSet, set):
        assert type(copy_of(kind("qwertz"))) is kind


def test_a_shared_unpickler_refuses_all_but_sets(host):
    shared = """
        import io, pickle
        class Plain(pickle.Unpickler):
            def find_class(self, module, name): raise pickle.UnpicklingError(name)
        def clone(value):
            try: return Plain(io.BytesIO(pickle.dumps(value))).load()
            except pickle.UnpicklingError as error: return str(error)
    """
    source = "from shared import clone\ndef main(): return clone({1}), clone(print)"
    assert host(source, shared) == ({1}, "print")


EXACT = """
    def size(message):
        if type(message["items"]) is set:
            return len(message["items"])
        raise TypeError("not a set")
"""


def test_shared_code_that_needs_the_exact_class_gives_no_verdict(host):
    with pytest.raises(NotSimulatedError, match=r"exact class `set`.*shared.py, line 5, in size"):
        host("from shared import size\ndef main(): size({'items': {1}})", EXACT)


def test_an_unpickler_that_shared_code_defines_in_a_node_gives_no_verdict(host):
    shared = """
        import io, pickle
        def clone(value):
            class Plain(pickle.Unpickler):
                def find_class(self, module, name): raise pickle.UnpicklingError("forbidden")
            return Plain(io.BytesIO(pickle.dumps(value))).load()
    """
    with pytest.raises(NotSimulatedError, match=r"exact class `set`.*line 5, in find_class"):
        host("from shared import clone\ndef main(): clone({1})", shared)


def test_the_same_error_for_a_list_is_a_violation(host):
    with pytest.raises(AssertionError, match="not a set"):
        host("from shared import size\ndef main(): size({'items': [1]})", EXACT)


@pytest.mark.parametrize(
    ("package", "call", "said"),
    [
        ("pydantic_core", lambda _: None, "remove pydantic_core from packages"),
        ("yaml", lambda yaml: yaml.CSafeLoader, r"yaml._yaml \(without it: .*CSafeLoader"),
    ],
)
def test_a_compiled_module_that_is_needed_gives_no_verdict(package, call, said):
    with pytest.raises(NotSimulatedError, match=said):
        results_of(lambda _: call(import_module(package)), [package])


def test_a_second_copy_of_a_hosted_package_gives_no_verdict(host):
    source = """
        class Key: pass
        def check(key): assert isinstance(key, Key)
        def main():
            import shared
            shared.check(Key())
    """
    with pytest.raises(NotSimulatedError, match="a copy of guest that all nodes share"):
        host(source, "from guest import check")
