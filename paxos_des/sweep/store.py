"""The folder of a sweep: its finished runs, its table, and the results of earlier sweeps."""

import json
from collections.abc import Hashable, Iterable, Iterator
from contextlib import contextmanager, suppress
from io import BytesIO
from itertools import count
from pathlib import Path
from typing import Any

import msgspec
import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from paxos_des.errors import InputError, raise_if_from_outside
from paxos_des.migrations.sweep_tables import warn_of_wrong_numbers
from paxos_des.scenario.parse import read_toml
from paxos_des.scenario.user_code import (
    Hashes,
    are_current,
    hash_of,
    hashes_of,
    portable_hashes,
    user_modules,
)
from paxos_des.search.failures.free_files import write_in_free_file
from paxos_des.support.diagnostics import reporting
from paxos_des.support.file_formats import FIGURE_FORMATS, is_own_file
from paxos_des.support.files import reject_os_errors, short_path, write_bytes
from paxos_des.support.outputs import claim_folder, require_own
from paxos_des.sweep.diagnostics import TaskNotes
from paxos_des.sweep.message_counts import COUNTS, count_columns
from paxos_des.sweep.metrics import Row
from paxos_des.sweep.plan import PlanFile
from paxos_des.sweep.provenance import ATTRIBUTE, readable_provenance, scenarios_of

TABLE, POINTS, FAILURES = "table.parquet", "points", "failures"
FIGURE, EARLIER = "service", "earlier"
DIAGNOSTICS = "diagnostics"
_NOTES, _ATTRS = b"notes", b"PANDAS_ATTRS"


class Values(np.ndarray[Any, Any]):
    """An array in a table. `to_csv` writes its text, which NumPy would cut to six values."""

    def __str__(self) -> str:
        return str(self.tolist())

    def __array_wrap__(self, array: Any, *_: object) -> Any:  # noqa: ANN401
        """Let calculations return plain arrays and numbers."""
        return np.asarray(array)[()]


class ResultStore:
    """The rows of finished tasks, by the key of their point and their seeds. With a folder, each
    task has a file there.

    A file is written completely or not at all, and its name says what it contains. So a sweep can
    be killed at any moment, and two that run in the same folder keep all their runs.
    """

    def __init__(self, folder: Path | None) -> None:
        self._folder = folder
        self._tables: dict[str, Any] = {}
        self._files: set[str] = set()
        if folder is not None:
            require_own(folder / TABLE, "Parquet table")
            with reject_os_errors(f"{short_path(folder)}: cannot use folder"):
                for one in (folder, folder / POINTS, folder / FAILURES):
                    one.mkdir(parents=True, exist_ok=True)
                    claim_folder("out", one)
                self._files = {file.name for file in (folder / POINTS).iterdir()}

    def has(self, key: str, seeds: range) -> bool:
        return self._read(key, seeds) is not None and are_current(self.notes(key, seeds).files)

    def longest_start(self, key: str, seeds: range) -> range | None:
        """Return the longest start of some seeds that one stored task has."""
        starts = (seeds[:length] for length in range(len(seeds), 0, -1))
        return next((one for one in starts if self.has(key, one)), None) if self._files else None

    def add(self, key: str, seeds: range, rows: list[Row], notes: TaskNotes) -> None:
        for row in rows:
            if self._folder is not None and row["failure"] is not None:
                name = f"{row['violation']}-{key[:8]}-{row['seed']}.json"
                file = write_in_free_file(row["failure"], self._folder / FAILURES / name)
                row["failure"] = file.name
        # Arrow takes the columns of the first row, which lacks some if its run has a violation.
        columns = dict.fromkeys(column for row in rows for column in row)
        metadata = {_NOTES: msgspec.json.encode(notes)}
        table = pa.Table.from_pylist([columns | row for row in rows], metadata=metadata)
        if self._folder is None:
            self._tables[_name(key, seeds)] = table
        else:
            write_bytes(self._folder / POINTS / _name(key, seeds), _parquet(table))
            self._files.add(_name(key, seeds))
            self._tables.pop(_name(key, seeds), None)

    def notes(self, key: str, seeds: range) -> TaskNotes:
        return msgspec.json.decode(self._read(key, seeds).schema.metadata[_NOTES], type=TaskNotes)

    def rows(self, key: str, tasks: Iterable[range]) -> Any:  # noqa: ANN401 - Arrow has no types
        """Return the rows of a point, the same however its seeds were divided into tasks."""
        tables = [self._read(key, seeds) for seeds in tasks]
        return pa.concat_tables(tables, promote_options="permissive").combine_chunks()

    @contextmanager
    def table(self, points: list[Any], provenance: str) -> Iterator[pd.DataFrame]:
        """Join the `rows` of several points. Write that table after the block, with its `attrs`."""
        table = pa.concat_tables(points, promote_options="permissive")
        table = _with_count_columns(table)
        found = _with_whole_lists(table)
        found.attrs = {ATTRIBUTE: provenance}
        try:
            yield found
        finally:
            if self._folder is not None:
                _save_table(self._folder, table, dict(found.attrs))

    def _read(self, key: str, seeds: range) -> Any:  # noqa: ANN401 - Arrow has no types
        """Return the rows of a task; None if it is not finished, or its file is damaged."""
        name = _name(key, seeds)
        if self._folder is not None and name in self._files and name not in self._tables:
            try:
                # In one thread: a forked process has no others.
                self._tables[name] = pq.read_table(
                    self._folder / POINTS / name, use_threads=False, page_checksum_verification=True
                )
            except (pa.ArrowException, OSError) as error:
                raise_if_from_outside(error)
        return self._tables.get(name)


class LateFiles:
    """The user's modules that only runs import. They are not in the key of a point, so each task is
    stored with the hashes of those that the sweep has loaded so far.
    """

    def __init__(self, protocols: Iterable[str]) -> None:
        self._known = {file for protocol in set(protocols) for file in user_modules(protocol)}
        self._folders = {Path(file).parent for file in self._known}
        self._hashes: Hashes = {}

    def hashes(self, loaded: Iterable[str]) -> Hashes:
        """Add the files that a task has loaded, and return the hashes of all late ones."""
        new = set(loaded) - self._known
        self._known |= new
        for file in filter(Path.is_file, map(Path, new)):  # a remote worker has its own files, too
            hashes = portable_hashes({str(file): hash_of(file)})
            # The key covers the data beside the other modules, without the sweep's own files.
            self._hashes.update(list(hashes.items())[: 1 if file.parent in self._folders else 2])
        return dict(self._hashes)


def _name(key: str, seeds: range) -> str:
    return f"{key}-{seeds.start}-{seeds.stop}.parquet"


def input_hashes(protocol: str) -> list[Hashes]:
    """Return the hashes of a protocol's files, by folder, but without the folders' locations."""
    folders: dict[Path, Hashes] = {}
    for name, known in hashes_of(protocol).items():
        if not _belongs_to_sweep(file := Path(name)):
            folders.setdefault(file.parent, {})[file.name] = known
    return sorted(folders.values(), key=repr)


def _belongs_to_sweep(file: Path) -> bool:
    """Return whether a file is a plan or a summary. Both change when replications are added."""
    with suppress(OSError, InputError):
        if file.suffix == ".csv":
            with file.open("rb") as lines:
                return b"runs,violated,unknown,deadline_us" in lines.readline()
        if file.suffix == ".toml":
            return {"vary"} <= read_toml(file).keys() <= {*PlanFile.__struct_encode_fields__}
    return False


def load_table(path: str | Path) -> pd.DataFrame:
    """Load the Parquet table that a sweep saved. If you use `pandas.read_parquet` instead,
    exporting to CSV truncates arrays of over 1,000 latencies.

    Raises
    ------
    InputError
        If the file cannot be read, is not Parquet, or has the format of a later release.
    """
    where = short_path(Path(path))
    with reject_os_errors(f"{where}: cannot read file"):
        content = Path(path).read_bytes()
    try:
        table = pq.read_table(BytesIO(content), use_threads=False)
    except (pa.ArrowException, OSError) as error:
        raise_if_from_outside(error)
        message = f"{where}: expected a Parquet table, such as {TABLE}"
        raise InputError(message) from None
    found = _with_whole_lists(table)
    found.attrs = json.loads((table.schema.metadata or {}).get(_ATTRS, "{}"))
    warn_of_wrong_numbers(found, scenarios_of(readable_provenance(found, where)), where)
    return found


def _with_count_columns(table: Any) -> Any:  # noqa: ANN401 - Arrow has no types
    if COUNTS not in table.column_names:  # every run is violated
        return table
    for name, counts in count_columns(table[COUNTS].to_pylist()).items():
        if name not in table.column_names:  # a metric or a varied column keeps its name
            table = table.append_column(name, pa.array(counts, pa.int64()))
    return table.drop_columns(COUNTS)


def _with_whole_lists(table: Any) -> pd.DataFrame:  # noqa: ANN401 - Arrow has no types
    found = table.to_pandas()
    for name in (one.name for one in table.schema if pa.types.is_list(one.type)):
        found[name] = found[name].map(lambda one: one.view(Values), na_action="ignore")
    return found


def _save_table(folder: Path, table: Any, attrs: dict[Hashable, Any]) -> None:  # noqa: ANN401 - as above
    """Write a table. One that differs only in its diagnostics is not worth keeping."""

    def content_with(attrs: dict[Hashable, Any]) -> bytes:
        return _parquet(table.replace_schema_metadata({_ATTRS: json.dumps(attrs)}))

    old: dict[Hashable, Any] = {}
    with suppress(InputError, ValueError), reporting(is_silent=True):
        old = load_table(folder / TABLE).attrs
    has_other_diagnostics = old != attrs and old.get(ATTRIBUTE) == attrs[ATTRIBUTE]
    if has_other_diagnostics and (folder / TABLE).read_bytes() == content_with(old):
        write_bytes(folder / TABLE, content_with(attrs))
    else:
        _replace_table(folder, content_with(attrs))


def _replace_table(folder: Path, content: bytes) -> None:
    """Write a table. Another one that is there moves to a new folder, with its figures."""
    table = folder / TABLE
    with reject_os_errors(f"{short_path(folder)}: cannot keep the earlier results"):
        if table.is_file() and table.read_bytes() == content:
            return
        # The figures go first, so that none is left beside another table if this is interrupted.
        forms = {folder / f"{FIGURE}{suffix}": form for suffix, form in FIGURE_FORMATS.items()}
        files = [figure for figure, form in forms.items() if is_own_file(figure, form)]
        if table.is_file():
            files.append(table)
        if files:
            places = (folder / EARLIER / str(number) for number in count(1))
            place = next(one for one in places if not one.exists())
            place.mkdir(parents=True)
            for file in files:
                file.rename(place / file.name)
    write_bytes(table, content)


def _parquet(table: Any) -> bytes:  # noqa: ANN401 - likewise
    file = BytesIO()
    pq.write_table(table, file, compression="zstd", write_page_checksum=True)
    return file.getvalue()
