"""Each life of a node has the standard library to itself, and sees what is installed."""

import os
import socket
import sys
from importlib import import_module, invalidate_caches
from textwrap import dedent

import pytest
from programs import scenario_of

from paxos_des import Program, simulate
from paxos_des.hosting.adapter import sharing
from paxos_des.hosting.imports import code_cache
from paxos_des.search.failures.fresh_process import RunRequest
from paxos_des.search.failures.reproducibility import find_difference
from paxos_des.support.diagnostic_kinds import InputWarning

CRASH = [{"at": "2s", "crash": "node-0", "duration": "1ms"}]
START = """
import builtins, codecs, copy, copyreg, csv, fractions, gettext, io, json, logging, mimetypes, os
import select, selectors, socket, stat, sys, threading, typing, warnings, weakref
import logging.config, urllib.request
class Own:
    def __call__(self, *_): pass
own, seen = Own(), []
class Audit(logging.Handler):
    def emit(self, record): seen.append(record.msg)
def error_of(function, *arguments):
    try: function(*arguments)
    except Exception as error: return error
"""


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Runs a module in three lives, and a second later an expression that must be true."""
    monkeypatch.syspath_prepend(tmp_path)

    def run(source, check="True", **shared):
        guest = f"{START}{dedent(source)}\ndef check(): return {check}"
        for name, text in (shared | {"guest": guest}).items():
            (tmp_path / f"{name}.py").write_text(dedent(text))
        invalidate_caches()
        results = []

        class Host(Program):
            packages, threads = ("guest",), True

            def main(self):
                module = import_module("guest")
                import_module("time").sleep(1)
                results.append(module.check())
                assert results[-1]

        return simulate(scenario_of(Host, nodes=2, faults=CRASH)), results

    yield run
    for file in tmp_path.glob("*.py"):
        sys.modules.pop(file.stem, None)


def assert_passes_twice(host, *given, **shared):
    (first, results), (second, again) = host(*given, **shared), host(*given, **shared)
    assert [(run.first_violation, run.gap) for run in (first, second)] == [(None, None)] * 2
    assert (first.digest, len(results), results) == (second.digest, 3, again)


LOGS = "(logging.getLogger('a.b').info(own), seen == [own])[1]"
OWN = {
    "handler": (
        "log = logging.getLogger('a'); log.setLevel(1); log.handlers or log.addHandler(Audit())",
        LOGS,
    ),
    "basicConfig": ("logging.basicConfig(handlers=[Audit()], level=1)", LOGS),
    "dictConfig": (
        """logging.config.dictConfig({'version': 1, 'handlers': {'h': {'()': Audit}},
        'loggers': {'a': {'level': 1, 'handlers': ['h']}}})""",
        LOGS,
    ),
    "filter": (
        "log = logging.getLogger('a.b'); log.setLevel(1); log.addFilter(Audit().emit)",
        LOGS,
    ),
    "class of loggers": (
        "class Log(logging.Logger): pass\nlogging.setLoggerClass(Log)",
        "type(logging.getLogger('new')) is Log",
    ),
    "level": (
        "assert logging.getLevelName(5) != 'FINE'; logging.addLevelName(5, 'FINE')",
        "logging.getLevelName(5) == 'FINE'",
    ),
    "disable": (
        "assert not logging.root.manager.disable; logging.disable()",
        "not logging.root.isEnabledFor(50)",
    ),
    "item": (
        "copyreg.dispatch_table[io.BytesIO] = own",
        "copyreg.dispatch_table[io.BytesIO] is own",
    ),
    "method": ("setattr(logging.getLoggerClass(), 'fine', own)", "logging.root.fine is own"),
    "codec": (
        "codecs.register({'own': codecs.CodecInfo(own, own)}.get)",
        "codecs.lookup('own').encode is own",
    ),
    "error handler": (
        "assert error_of(codecs.lookup_error, 'own'); codecs.register_error('own', own)",
        "codecs.lookup_error('own') is own",
    ),
    "typing": (
        "def f(x: typing.List['Own']): pass",
        "typing.get_type_hints(f)['x'].__args__ == (Own,)",
    ),
    "opener": (
        "own.open = lambda *_: own; urllib.request.install_opener(own)",
        "urllib.request.urlopen('memory://') is own",
    ),
    "copyreg": ("copyreg.pickle(io.StringIO, own)", "copyreg.dispatch_table[io.StringIO] is own"),
    "csv": (
        "assert 'own' not in csv.list_dialects(); csv.register_dialect('own')",
        "'own' in csv.list_dialects()",
    ),
    "mimetypes": (
        "assert not mimetypes.guess_type('a.own')[0]; mimetypes.add_type('a/b', '.own')",
        "mimetypes.guess_type('a.own')[0] == 'a/b'",
    ),
    "warnings": (
        "class Mild(Warning): pass\nwarnings.simplefilter('ignore', Mild)",
        "warnings.filters[0][2] is Mild",
    ),
    "timeout": (
        "socket.setdefaulttimeout(os.getpid() / 8)",
        "socket.getdefaulttimeout() == os.getpid() / 8",
    ),
    "environment": ("os.environ['ME'] = str(os.getpid())", "os.getenv('ME') == str(os.getpid())"),
    "hook": ("threading.excepthook = own", "threading.excepthook is own"),
    "patch": ("json.JSONEncoder.default = own", "json.JSONEncoder.default is own"),
    "list": ("sys.path.append('own')", "sys.path.count('own') == 1"),
    "alias": ("sys.modules['alias'] = sys.modules[__name__]", "__import__('alias').own is own"),
    "gettext": ("texts = gettext.NullTranslations(); texts.install()", "_.__self__ is texts"),
    "built-in": ("builtins.input = own", "input is own"),
}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("what", OWN)
def test_what_a_node_changes_in_the_standard_library_is_its_own(host, what):
    assert_passes_twice(host, *OWN[what])


def test_a_shared_import_sees_the_changes_of_its_node_and_registers_for_all(host):
    source = "json.OLD = 1; csv.register_dialect('own'); import dependency"
    shared = "import csv; from json import OLD; csv.register_dialect('shared')"
    assert_passes_twice(host, source, "'shared' in csv.list_dialects()", dependency=shared)
    import_module("csv").unregister_dialect("shared")
    assert "own" not in import_module("csv").list_dialects()


def test_all_code_of_a_node_has_one_id(host):
    source = """
        import dependency
        class Member:
            def __deepcopy__(self, memo):
                new = memo[id(self)] = Member()
                new.peer = copy.deepcopy(self.peer, memo)
                return new
        one = Member(); one.peer = one
        twin = copy.deepcopy(one)
        assert twin.peer is twin
        assert dependency.handle(seen) == id(seen) == builtins.id(seen)
        assert dependency.BY_ID[id(dependency.KEY)] and dependency.HASHED in dependency.SET
        left = [Own()]; copy.deepcopy(left); left = weakref.ref(left[0])
    """
    shared = """
        class Key:
            def __hash__(self): return id(self)
        KEY, HASHED = Key(), Key()
        BY_ID, SET = {id(KEY): True}, {HASHED}
        def handle(one): return id(one)
    """
    assert_passes_twice(host, source, "not left() and dependency.handle(own)", dependency=shared)


def test_a_replaced_class_stays_a_class(host):
    source = """
        class Mine(selectors.DefaultSelector): pass
        selectors.DefaultSelector | getattr(select, "epoll", int) | None
        assert type(selectors.DefaultSelector()) is selectors.DefaultSelector
        assert not isinstance(selectors.DefaultSelector(), Mine)
        assert isinstance(mine := Mine(), selectors.DefaultSelector)
        mine.register(os.pipe()[1], selectors.EVENT_WRITE)
    """
    assert_passes_twice(host, source, "len(mine.select())")


def test_the_installation_is_visible(host, tmp_path):
    (folder := tmp_path / "greeter-1.0.dist-info").mkdir()
    (folder / "METADATA").write_text("Name: greeter\nVersion: 1.0\n")
    (folder / "entry_points.txt").write_text("[greeter]\njson = json:dumps\n")
    source = """
        from datetime import datetime
        from importlib import metadata
        from zoneinfo import ZoneInfo
        assert metadata.entry_points(group="greeter")["json"].load() is json.dumps
        assert next(one for one in metadata.files("simpy") if one.name == "METADATA").read_text()
        with open("/etc/localtime", "rb") as file:
            assert datetime.now(ZoneInfo.from_file(file)).tzname() == "UTC"
    """
    assert_passes_twice(host, source, "datetime.now(ZoneInfo.no_cache('Asia/Tokyo')).hour == 7")


def test_a_pipe_is_a_descriptor_like_any_other(host):
    source = """
        import errno, tempfile
        reader, writer = os.pipe()
        twin = os.dup(reader); os.close(reader)
        assert stat.S_ISFIFO(os.fstat(twin).st_mode)
        assert os.fstat(twin).st_mtime_ns >= 0 and getattr(os.fstat(twin), "st_blksize", 1) > 0
        assert os.dup2(twin, twin) == twin and not os.get_inheritable(twin)
        assert error_of(os.dup2, twin, twin, False).errno == errno.EINVAL
        assert error_of(os.lseek, twin, 0, 0).errno == errno.ESPIPE
        assert error_of(os.fsync, writer).errno == errno.EINVAL
        with tempfile.TemporaryFile() as file:
            assert select.select([file, twin], [], [], 0)[0] == [file]
            os.set_blocking(file.fileno(), False)
            assert not os.get_blocking(file.fileno())
            other = os.dup2(writer, os.dup(file.fileno()))
        assert os.get_inheritable(other) and not os.get_inheritable(writer)
        os.writev(other, [b"a", b"b"]); os.close(other)
        with os.fdopen(writer, "w") as file: file.write("c")
        with open(twin) as file: assert (file.read(), file.seekable()) == ("abc", False)
    """
    exec(START + dedent(source), {})  # noqa: S102 - on the real system
    assert_passes_twice(host, source)


REGISTRIES = {
    "variable": "JOBS = []\ndef add(): JOBS.append(1); return len(JOBS)",
    "class": "class All: n = 0\ndef add(): All.n += 1; return All.n",
    "object": "class A: pass\na = A(); a.b = A(); a.b.n = 0\ndef add(): a.b.n += 1; return a.b.n",
    "counter": "import itertools\nN = itertools.count(1)\ndef add(): return next(N)",
}


@pytest.mark.parametrize("where", REGISTRIES)
def test_a_failure_that_is_due_to_a_shared_package_names_it(host, where):
    shared = {"registry": REGISTRIES[where], "front": "from registry import add", "idle": "N = 1"}
    run, _ = host("import front, idle", "front.add() == 1", **shared)
    assert (run.verdict, run.violations) == ("unknown", ())
    assert "change registry, " in run.gap
    assert run.gap.endswith("add front, registry to packages")


HOLDER = """
import time
BUSY = []
def hold():
    assert not BUSY
    BUSY.append(1)
    try: time.sleep(0.5)
    finally: BUSY.pop()
"""


def test_a_shared_package_is_named_although_it_has_undone_its_change(host):
    run, _ = host("import holder; holder.hold()", holder=HOLDER)
    assert (run.verdict, run.violations) == ("unknown", ())
    assert run.gap.endswith("add holder to packages")


TAKES = """
from paxos_des import Program
class Takes(Program):
    packages = ()
    def on_request(self, request):
        import registry
        is_first = registry.add() == 1
        assert is_first and len(self.nodes) > 1
        self.reply(request)
"""


def test_a_bug_in_one_scenario_does_not_hide_a_shared_package_in_another(host):
    host("", registry="N = []\ndef add(): N.append(1); return len(N)", takes=TAKES)
    kind = import_module("takes").Takes
    runs = [simulate(scenario_of(kind, nodes=nodes, clients=1, requests=1)) for nodes in (1, 2)]
    assert [run.verdict for run in runs] == ["violated", "unknown"]
    assert runs[1].gap.endswith("add registry to packages")


def test_a_bug_is_not_repeated_for_a_module_that_no_import_finds(host, monkeypatch):
    """Compiled packages make such modules."""
    copies, with_copies = [], sharing._with_copies
    monkeypatch.setattr(
        sharing,
        "_with_copies",
        lambda repeat, names: copies.append(names) or with_copies(repeat, names),
    )
    maker = "import sys\npart = sys.modules['made'] = type(sys)('made')"
    monkeypatch.setitem(sys.modules, "made", None)  # so it is removed afterwards
    run, _ = host("import maker", "False", maker=maker)
    assert (run.verdict, copies) == ("violated", [{"maker"}])


def test_a_bug_is_violated_although_a_package_is_shared(host):
    run, _ = host("import idle", "idle.N == 2", idle="N = 1")
    assert (run.verdict, run.gap) == ("violated", None)


COUNTING = """
from paxos_des import Program
class Counts(Program):
    packages = ()
    def on_request(self, request):
        import registry
        self.reply(request, registry.add())
"""


def test_a_run_that_depends_on_an_earlier_one_names_the_package(host, tmp_path, monkeypatch):
    host("", registry=REGISTRIES["counter"], counting=COUNTING)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    scenario = scenario_of(import_module("counting").Counts, clients=1, requests=1)
    found = find_difference(RunRequest.of(scenario, checks=("no-exceptions",)))
    assert found.cause == "the nodes share and change registry: add registry to packages"


def test_a_shared_module_may_import_the_class_of_sockets(host):
    opener = """
    from socket import socket
    def port():
        with socket() as one:
            one.bind(("", 7))
            return isinstance(one, socket) and one.getsockname()[1]
    """
    assert_passes_twice(host, "import opener", "opener.port() == 7", opener=opener)
    with socket.socket() as real:
        assert type(real) is socket.socket


def test_a_bug_is_violated_although_a_shared_package_has_changed(host):
    run, _ = host("import registry", "registry.add() == 0", registry=REGISTRIES["variable"])
    assert (run.verdict, run.gap) == ("violated", None)


def test_a_changed_package_at_the_top_of_the_adapter_is_named(host, monkeypatch):
    host("", registry=REGISTRIES["variable"])
    monkeypatch.setitem(globals(), "registry", import_module("registry"))

    class Adds(Program):
        packages = ()

        def main(self):
            assert registry.add() == 1  # noqa: F821

    with pytest.warns(InputWarning, match="add registry to packages"):
        assert simulate(scenario_of(Adds, nodes=2)).verdict == "violated"


def test_no_warning_advises_to_list_a_package_that_cannot_be_copied(host):
    source = REGISTRIES["variable"] + "\nimport ctypes; ctypes.CDLL(None)"
    with pytest.warns(InputWarning, match="share and change registry.*cannot be simulated"):
        run, _ = host("import registry", "registry.add() == 0", registry=source)
    assert run.verdict == "violated"


def test_code_on_disk_is_used_only_if_it_is_whole_and_current(tmp_path, monkeypatch):
    def is_rewritten(*, has_threads=False):
        calls.clear()
        code_cache.compiled.__wrapped__(str(file), has_threads)
        return bool(calls)

    calls, real, file = [], code_cache.rewriting.rewritten, tmp_path / "guest.py"
    monkeypatch.setattr(
        code_cache.rewriting, "rewritten", lambda tree, **how: calls.append(1) or real(tree, **how)
    )
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    monkeypatch.setattr(sys, "pycache_prefix", None)
    file.write_text("N = 1")
    (tmp_path / "__pycache__").touch()  # nothing can be written there
    assert [is_rewritten(), is_rewritten()] == [True, True]
    (tmp_path / "__pycache__").unlink()
    assert [is_rewritten(), is_rewritten()] == [True, False]
    [stored] = tmp_path.rglob("*.pyc")
    for change in (
        lambda: file.write_text("N = 2"),
        lambda: stored.write_bytes(stored.read_bytes()[:-1]),
        lambda: monkeypatch.setattr(code_cache, "_VERSION", b"another"),
    ):
        change()
        assert [is_rewritten(), is_rewritten()] == [True, False]
    assert is_rewritten(has_threads=True)
