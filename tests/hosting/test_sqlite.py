"""SQLite on the files of a node."""

import asyncio
import gc
import shelve
import sqlite3
import threading
import time
from contextlib import closing
from pathlib import Path
from random import Random
from sqlite3 import connect

import pytest
from programs import results_of, scenario_of

from paxos_des import Program, Scenario, simulate
from paxos_des.cluster.guard import guard
from paxos_des.errors import NotSimulatedError
from paxos_des.hosting.files.file_system import FileSystem
from paxos_des.hosting.files.file_words import change_in_words
from paxos_des.hosting.life import outside_node

STATEMENTS = (
    "BEGIN", "BEGIN IMMEDIATE", "BEGIN EXCLUSIVE", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT s",
    "ROLLBACK TO s", "RELEASE s", "VACUUM", "PRAGMA wal_checkpoint(TRUNCATE)",
    "PRAGMA integrity_check", "DELETE FROM t WHERE a % 3 = 0", "UPDATE t SET a = a + 100",
    "INSERT INTO t VALUES ({n}, zeroblob({n} * 900))", "INSERT INTO t VALUES ({n}, 1) RETURNING a",
    "SELECT a, length(b) FROM t", "CREATE TEMP TABLE IF NOT EXISTS u AS SELECT * FROM t",
    "read one row", "reopen",
)  # fmt: skip


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    """The current folder, which stays empty."""
    (work := tmp_path / "work").mkdir()
    monkeypatch.chdir(work)
    yield work
    assert list(work.iterdir()) == []


def three_connections(path, seed, pragmas):
    def opened():
        database = connect(path, timeout=0, isolation_level=None)
        database.execute("PRAGMA cache_size = 2")  # so that open transactions write pages
        return database

    random, results, readers = Random(seed), [], {}  # noqa: S311 - seeded
    databases = [opened()]
    databases[0].executescript(f"{pragmas}; CREATE TABLE t(a PRIMARY KEY, b)")
    databases += opened(), opened()
    for _ in range(120):
        at, sql = random.randrange(3), random.choice(STATEMENTS).format(n=random.randrange(30))
        readers.pop(at, None)
        try:
            if sql == "reopen":
                databases[at].close()
                databases[at] = connect(path, timeout=0, isolation_level=None)
            elif sql == "read one row":
                readers[at] = databases[at].execute("SELECT a FROM t")
                results.append(readers[at].fetchone())
            else:
                results.append(databases[at].execute(sql).fetchall())
        except sqlite3.Error as error:
            results.append((error.sqlite_errorname, str(error)))
    readers.clear()
    for database in databases:
        database.close()
    with closing(opened()) as database:
        return results, database.execute("SELECT * FROM t").fetchall(), Path(path).stat().st_size


@pytest.mark.parametrize(
    "pragmas",
    [
        "",
        "PRAGMA journal_mode = WAL",
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF",
        "PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = PERSIST; PRAGMA synchronous = OFF",
    ],
)
def test_connections_get_the_results_and_errors_of_real_files(tmp_path, pragmas):
    seeds = range(3)
    real = [three_connections(tmp_path / f"{seed}.db", seed, pragmas) for seed in seeds]
    [found] = results_of(lambda _: [three_connections(f"{one}.db", one, pragmas) for one in seeds])
    assert found == real
    assert "database is locked" in str(real)


def test_a_look_for_endless_handlers_keeps_no_lock(monkeypatch):
    monkeypatch.setattr(guard, "STALLED_S", 0)
    thread = threading.get_ident()

    def main(_):
        reader, writer = connect("a.db"), connect("a.db", timeout=0)
        writer.executescript("CREATE TABLE t(a); INSERT INTO t VALUES (1), (2), (3)")
        reader.create_function("look", 0, lambda: outside_node(guard._active[thread]._look, 0))
        reader.execute("SELECT a, look() FROM t")  # nothing keeps the cursor
        writer.executescript("DELETE FROM t")
        return "written"

    monkeypatch.setattr(guard.WATCHDOG, "watch", lambda _: None)
    assert results_of(main) == ["written"]


class Counter(Program):
    packages = ()
    params = {"pragmas": "", "replies_first": False}  # noqa: RUF012

    def main(self):
        self.database = connect("numbers.db")
        self.database.executescript(f"{self.params['pragmas']}; CREATE TABLE IF NOT EXISTS t(a, b)")
        assert self.database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]

    def on_request(self, request):
        [(rows,)] = self.database.execute("SELECT count(*) FROM t")
        assert rows % 2 == 0, "half a transaction"
        with self.database:
            self.database.executemany("INSERT INTO t VALUES (?, zeroblob(3000))", [[rows]] * 2)
            if self.params["replies_first"]:
                self.answer(request, rows // 2)
        if not self.params["replies_first"]:
            self.answer(request, rows // 2)

    def answer(self, request, number):
        self.learned(number, f"{request.client}#{request.number}")
        self.reply(request, number)


def counting(kinds, **params):
    nemesis = {"kinds": kinds, "bounded": "no", "every": "50ms", "lasts": ["1ms", "40ms"]}
    return Scenario(
        protocol=Counter,
        params=params,
        nodes=1,
        clients=1,
        requests=12,
        max_in_flight=1,
        think_max="40ms",
        client_retries="off",
        request_timeout="60ms",
        fsync="uniform 1ms 9ms",
        disk_faults={"torn": 0.9} | ({"lost_names": 0.5} if "power-loss" in kinds else {}),
        nemesis=nemesis | {"until": "600ms"},
    )


@pytest.mark.parametrize(
    ("kind", "wrong", "right"),
    [
        ("crash", {"replies_first": True}, {}),
        (
            "power-loss",
            {"pragmas": "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL"},
            {"pragmas": "PRAGMA journal_mode = WAL"},
        ),
    ],
)
def test_a_reply_before_a_durable_commit_is_found_and_its_twin_passes(kind, wrong, right):
    runs = (simulate(counting([kind], **wrong), seed=seed) for seed in range(60))
    run = next(one for one in runs if one.first_violation)
    assert run.first_violation.check in ("agreement", "stable-history")
    assert simulate(counting([kind], **wrong), schedule=run.schedule).digest == run.digest
    assert simulate(counting([kind], **right), schedule=run.schedule).first_violation is None


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("pragmas", "kinds"),
    [
        ("", ["crash", "power-loss", "fsync-fails"]),
        ("PRAGMA journal_mode = WAL", ["crash", "power-loss", "fsync-fails"]),
        ("PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 5", ["power-loss", "fsync-fails"]),
        ("PRAGMA synchronous = OFF", ["crash"]),
    ],
)
def test_commits_are_atomic_and_durable(pragmas, kinds):
    scenario = counting(kinds, pragmas=pragmas)
    runs = [simulate(scenario, seed=seed) for seed in range(15)]
    assert [(run.first_violation, run.gap) for run in runs] == [(None, None)] * len(runs)


def test_a_crash_takes_the_open_transaction_and_leaves_the_commits():
    def main(node):
        node.database = database = sqlite3.connect("db")
        database.executescript("PRAGMA cache_size = 1; CREATE TABLE IF NOT EXISTS t(a)")
        database.executescript("INSERT INTO t VALUES ('kept')")
        found = database.execute("SELECT * FROM t").fetchall()
        database.execute("INSERT INTO t VALUES (zeroblob(90000))")
        return found

    crash = {"at": "1s", "crash": "node-0", "duration": "1s"}
    assert results_of(main, faults=[crash]) == [[("kept",)], [("kept",)] * 2]


def test_a_commit_is_one_change_with_its_pages_and_statements(monkeypatch):
    changes, change = [], FileSystem.change
    monkeypatch.setattr(FileSystem, "change", lambda *it: (changes.append(it[1:]), change(*it)))

    def main(_):
        database = connect("db")
        database.executescript("CREATE TABLE big AS SELECT zeroblob(99999); CREATE TABLE t(a)")
        database.execute("INSERT INTO t VALUES ('undone')")
        changes.clear()
        database.rollback()
        with database:
            database.execute("INSERT INTO t\n  VALUES (?)", ["x"])

    results_of(main)
    words = [change_in_words(one, "/node/db") for one in changes]
    assert words == ["commit to /node/db (8,192 bytes): INSERT INTO t VALUES ('x')"]


def test_time_and_random_numbers_are_those_of_the_run():
    def main(_):
        database = connect(":memory:")
        return database.execute("SELECT CURRENT_TIMESTAMP, date('now'), random()").fetchone()

    first, second = results_of(main, nodes=2)
    assert first[:2] == ("2023-11-14 22:13:20", "2023-11-14")
    assert results_of(main, nodes=2) == [first, second]
    after = main(None)
    assert len({first[2], second[2], results_of(main, seed=1)[0][2], after[2], main(None)[2]}) == 5


def test_other_files_of_sqlite_are_the_nodes_too():
    class Own(sqlite3.Connection):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            self.row_factory = sqlite3.Row

    def main(_):
        database = connect(Path("a?b #%41"), factory=Own)
        database.executescript("CREATE TABLE t(a); INSERT INTO t VALUES (7); VACUUM INTO 'copy'")
        database.executescript("ATTACH 'other' AS other; CREATE TABLE other.u(a)")
        database.backup(connect("file:backup?mode=rwc", uri=True))
        with pytest.raises(sqlite3.OperationalError, match="unable to open"):
            connect("missing/db")
        with pytest.raises(sqlite3.OperationalError, match="readonly"):
            connect("file:copy?mode=ro", uri=True).execute("DELETE FROM t")
        copies = [connect(name, factory=Own) for name in ("copy", "/node/backup")]
        values = [one.execute("SELECT * FROM t").fetchone()["a"] for one in copies]
        return values, sorted(one.name for one in Path().iterdir())

    assert results_of(main) == [([7, 7], ["a?b #%41", "backup", "copy", "other"])]


@pytest.mark.parametrize(
    ("use", "what"),
    [
        (lambda _: sqlite3.Connection("db"), "without sqlite3.connect"),
        (lambda _: connect("file:db?%76fs=unix", uri=True), "with vfs"),
        (lambda _: connect("file::memory:?cache=shared", uri=True), "cache=shared"),
        (lambda it: it.execute("ATTACH 'file:db?vfs=unix' AS b"), "with vfs"),
        (lambda it: it.execute("VACUUM INTO ?", ["file:db?vfs=unix"]), "with vfs"),
        (lambda it: it.execute("ATTACH ? AS b", ["db"]), "no literal"),
        (lambda it: it.execute("PRAGMA temp_store_directory = '.'"), "temp_store_directory"),
        (
            lambda it: it.executescript(
                "ATTACH 'b' AS b; BEGIN; CREATE TABLE t(a); CREATE TABLE b.t(a); COMMIT"
            ),
            "two databases",
        ),
        (
            lambda it: (it.execute("BEGIN EXCLUSIVE"), connect("a").execute("BEGIN EXCLUSIVE")),
            "a wait for a lock of SQLite",
        ),
    ],
)
def test_what_would_leave_the_node_is_unknown(use, what):
    def main(_):
        (database := connect("a")).set_authorizer(None)
        use(database)

    with pytest.raises(NotSimulatedError, match=rf"{what}.*test_sqlite\.py"):
        results_of(main)


def test_each_life_has_its_own_converters():
    def main(node):
        database = connect(":memory:", detect_types=sqlite3.PARSE_COLNAMES)
        if node.name == "node-0":
            sqlite3.register_converter("own", lambda _: node.name)
        return database.execute('SELECT 1 AS "a [own]"').fetchone()[0]

    assert results_of(main, nodes=2) == ["node-0", 1]
    assert "OWN" not in sqlite3.converters


def in_threads(main, **keys):
    kind = type("Threaded", (Program,), {"packages": (), "threads": True, "main": main})
    run = simulate(scenario_of(kind, **keys))
    assert (run.first_violation, run.gap) == (None, None)


@pytest.mark.parametrize(("timeout", "outcome"), [(2, "written"), (0.5, "database is locked")])
def test_a_thread_waits_for_a_transaction_until_its_timeout(timeout, outcome):
    found = []

    def write(database):
        start = time.monotonic()
        try:
            database.executescript("INSERT INTO t VALUES (2)")
            found.append("written")
        except sqlite3.Error as error:
            found.append(str(error).partition(" objects")[0])
        found.append(round(time.monotonic() - start, 1))

    def main(_):
        first, second = connect("db"), connect("db", timeout, check_same_thread=False)
        first.executescript("CREATE TABLE IF NOT EXISTS t(a); BEGIN; INSERT INTO t VALUES (1)")
        for database in (first, second):
            threading.Thread(target=write, args=[database]).start()
        time.sleep(0.1)
        threading.Thread(target=second.close).start()  # it has to wait for the other thread
        time.sleep(0.9)
        first.commit()

    in_threads(main, faults=[{"at": "200ms", "crash": "node-0", "duration": "1s"}])
    assert found == ["SQLite", 0, "SQLite", 0, outcome, min(timeout, 1)]


@pytest.mark.parametrize("is_collected_outside", [False, True])
def test_a_dropped_connection_gives_up_its_lock(is_collected_outside):
    def collects(_):
        gc.collect()

    class Sloppy(Program):
        packages = ()
        invariants = (collects,) * is_collected_outside

        def main(self):
            connect("db").executescript("CREATE TABLE t(a); BEGIN; INSERT INTO t VALUES (1)")

        def on_request(self, request):
            rows = connect("db").executescript("BEGIN IMMEDIATE").execute("SELECT * FROM t")
            found.append(rows.fetchall())
            self.reply(request)

    found = []
    simulate(scenario_of(Sloppy, requests=1))
    assert found == [[]]


def test_an_invariant_can_read_a_database():
    counts = []

    def count_rows(nodes):
        counts.extend(one.database.execute("SELECT count(*) FROM t").fetchone()[0] for one in nodes)

    kind = type("Watched", (Counter,), {"invariants": [count_rows]})
    assert simulate(scenario_of(kind, requests=2)).first_violation is None
    assert counts[-1] == 4


def test_a_shelf_outlasts_a_loss_of_power():
    def main(_):
        with shelve.open("shelf") as shelf:  # noqa: S301 - its own data
            shelf["lives"] = lives = shelf.get("lives", 0) + 1
        return lives, Path("shelf").read_bytes()[:6]

    loss = {"at": "1s", "power-loss": "node-0", "duration": "1s"}
    assert results_of(main, faults=[loss]) == [(1, b"SQLite"), (2, b"SQLite")]


def test_each_life_has_its_own_adapters_and_converters():
    async def main(node):
        is_new = "OWN" not in sqlite3.converters
        sqlite3.register_adapter(complex, lambda _: node.name)
        sqlite3.register_converter("own", lambda data: (data.decode(), node.name))
        await asyncio.sleep(0.1)
        base = sqlite3.connect(":memory:", detect_types=sqlite3.PARSE_COLNAMES)
        found = base.execute('select ? as "x [own]"', [1j]).fetchone()
        return is_new and found == ((node.name, node.name),)

    before = dict(sqlite3.adapters), dict(sqlite3.converters)
    faults = [{"at": "1s", "crash": "node-0", "duration": "1s"}]
    assert results_of(main, nodes=2, faults=faults) == [True] * 3
    assert (sqlite3.adapters, sqlite3.converters) == before
