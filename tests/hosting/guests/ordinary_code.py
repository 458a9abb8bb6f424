"""Small functions that look at classes. Each has the same result in plain Python and in a node."""

# ruff: noqa: ARG002, DTZ001, DTZ005, DTZ011, E721, S301, S302, S311, UP006 - they are the subject

import abc
import collections
import collections.abc
import copy
import dataclasses
import datetime as dt
import functools
import io
import json
import marshal
import pickle
import random
import sched
import time
import typing
import uuid
import weakref
from datetime import date, datetime

import msgpack
import msgspec
import pydantic
import yaml

MOMENT = datetime(2030, 1, 2, 3, 4, 5)
KINDS = {set: "a set", datetime: "a time", random.Random: "a generator"}


class Peers(set):
    def __init__(self, names=(), owner=None):
        set.__init__(self, names)
        self.owner = owner


class Slotted(set[str]):
    __slots__ = ("term",)


class Stamp(datetime):
    pass


class Plain(pickle.Unpickler):
    def find_class(self, module, name):
        raise pickle.UnpicklingError(name)


def names_of_classes():
    return [(type(one).__name__, repr(type(one))) for one in ({1}, datetime.now(), random.Random())]


def modules_of_classes():
    return [(one.__module__, one.__qualname__) for one in (*KINDS, sched.scheduler, type({1}))]


def identity_of_classes():
    kind, real = type({1}), {1: 2}.keys() & {1}
    return [
        *(kind is set, kind is not set, kind == set, kind != set, kind in (list, set)),
        *(kind is type(real), {1}.__class__ is set, type(real) is set, type(Peers()) is set),
        *(type(datetime.now()) is datetime, type(date.today()) is dt.date),
        *(type(Stamp.now()) is Stamp, type(Stamp.today()) is Stamp, kind is frozenset),
    ]


def classes_as_keys():
    return [KINDS[type(one)] for one in ({1}, {1: 2}.keys() & {1}, datetime.now(), random.Random())]


def subclasses():
    kinds = set, type({1}), Peers, Slotted, frozenset, collections.abc.MutableSet, datetime, Stamp
    return [[issubclass(one, other) for other in kinds] for one in kinds]


def subclasses_with_other_metaclasses():
    class Own(type):
        pass

    class Abstract(set, collections.abc.MutableSet):
        pass

    class Marked(set, metaclass=Own):
        pass

    class Dated(datetime, abc.ABC):
        pass

    return sorted(Abstract("ab") | Marked("c")), isinstance(Dated.now(), datetime)


def generic_subclass():
    item = typing.TypeVar("item")

    class Bag(set[item], typing.Generic[item]):
        def __new__(cls, *_):
            return set.__new__(cls)

    return sorted(Bag[int]([2, 1]))


def attributes_of_sets():
    items = {1}
    return hasattr(items, "__dict__"), vars(Peers("a")), weakref.ref(items)() is items


def texts():
    return (
        repr({1}),
        repr(set()),
        repr(Peers([1])),
        repr(Peers()),
        repr(collections.defaultdict(set)),
    )


def errors():
    found = []
    for call in (lambda: set()[0], lambda: {{1}}, lambda: json.dumps({1}), lambda: {1} + {2}):
        try:
            call()
        except TypeError as error:
            found.append(str(error).split(" (")[-1])  # 3.14 begins with the class's real module
    return found


def methods_through_the_class():
    items, real = {1}, {2: 0}.keys() & {2}
    set.add(items, 3), set.add(real, 4), set.update(items, [5]), set.discard(items, 1)
    return sorted(functools.reduce(set.union, [items, real])), sorted(set.intersection(real, {4}))


def patterns():
    def kind(value):
        match value:
            case set(items):
                return sorted(items)
            case datetime(year=year):
                return year
        return None

    return [kind(one) for one in ({1}, Peers([2]), {3: 0}.keys() & {3}, MOMENT, frozenset())]


def dispatch():
    found = []
    general = collections.abc.Set, collections.abc.Iterable, collections.abc.MutableSet, date
    for kinds in [
        (),
        (set,),
        (datetime, Peers),
        general,
        general[:2],
        general[1:2],
        (set, *general),
    ]:
        name = functools.singledispatch(lambda _: "object")
        for kind in kinds:
            name.register(kind, lambda _, kind=kind: kind.__name__)
        found.append([name(one) for one in ({1}, Peers(), datetime.now(), frozenset())])
    return found


def annotations():
    def function(one: set[int], other: typing.Set[int] | None, when: datetime) -> set: ...

    hints = typing.get_type_hints(function)
    return repr(hints), typing.get_origin(hints["one"]) is set, hints["return"] is type({1})


def dataclass():
    @dataclasses.dataclass
    class Vote:
        voters: set[str] = dataclasses.field(default_factory=set)
        at: datetime = dataclasses.field(default_factory=datetime.now)

    vote = Vote()
    vote.voters.add("a")
    return dataclasses.asdict(vote)["voters"], Vote().voters, dataclasses.fields(Vote)[1].type


def copies():
    slotted = Slotted("a")
    slotted.term = 3
    found = []
    for clone in (copy.copy, copy.deepcopy, lambda one: pickle.loads(pickle.dumps(one))):
        peers, items = clone(Peers("a", owner="b")), clone({1})
        found += [type(peers).__name__, list(peers), vars(peers), clone(slotted).term]
        found += [type(items) is set, items, clone(MOMENT), type(clone(random.Random())).__name__]
    return found


def pickled_classes_and_functions():
    values = set, datetime, random.Random, time.time, time.monotonic, datetime.now, uuid.uuid1
    return [pickle.loads(pickle.dumps(one)) == one for one in values], time.time.__name__


def bytes_of_pickles():
    return pickle.dumps([MOMENT, datetime, set, random.Random(1)])


def restricted_unpickler():
    return Plain(io.BytesIO(pickle.dumps([{1, 2}, {"a": set()}]))).load()


def marshalled():
    return marshal.loads(marshal.dumps([{1, 2}, ({"a": {3}},)]))


def hooks_for_other_classes():
    def default(value):
        return {set: sorted, datetime: str}[type(value)](value)

    values = [{2, 1}, MOMENT]
    return json.dumps(values, default=default), msgpack.packb(values, default=default)


def as_yaml():
    values = {"items": {2, 1}, "at": MOMENT}
    return yaml.safe_dump(values), yaml.dump(values), yaml.safe_load(yaml.safe_dump(values))


def struct():
    class View(msgspec.Struct):
        at: datetime
        members: set[str] = set()
        renamed: set[int] = msgspec.field(default=set(), name="other")
        made: set[int] = msgspec.field(default_factory=set)

    view = View(MOMENT)
    view.members.add("a"), view.renamed.add(1), view.made.add(2)
    data = msgspec.json.encode([view, View(MOMENT)])
    return data, repr(msgspec.json.decode(data, type=list[View])), msgspec.convert([1], set)


def conversions():
    loose = pydantic.TypeAdapter(typing.Any), pydantic.TypeAdapter(list[int] | set[int])
    return [
        *(msgspec.to_builtins({1}), msgspec.msgpack.encode({1}), msgspec.convert({1}, list[int])),
        *((one.dump_json({1}), one.dump_python({1}), one.validate_python({1})) for one in loose),
    ]


def model():
    class View(pydantic.BaseModel, strict=True):
        members: set[str] = set()
        made: set[int] = pydantic.Field(default_factory=set)
        at: datetime = pydantic.Field(default_factory=datetime.now)
        seconds: float = pydantic.Field(default_factory=time.monotonic, exclude=True)

    View().members.add("shared")
    view = View(made={1}, at=MOMENT)
    again = View.model_validate_json(view.model_dump_json())
    return view.model_dump(), again.made, View.model_json_schema(), view.model_copy(deep=True).made


def scheduler():
    found, queue = [], sched.scheduler()
    queue.enter(0, 1, found.append, ["due"]), queue.enter(99, 1, found.append, ["later"])
    return round(queue.run(blocking=False)), found, type(queue) is sched.scheduler


def generators():
    return random.Random(1).random(), isinstance(random.SystemRandom(), random.Random)


def identifiers():
    first, second = uuid.uuid1(), uuid.uuid1()
    return first.version, first.time < second.time, uuid.uuid1(5, 6).node, uuid.getnode() > 0
