"""What commands print: text, tables, JSON, and progress.

At a terminal, text fits its width and verdicts have colours. In a pipe or a file, every paragraph
and every row of a table is one plain line, so that `grep` and `cut` work.

Rich is imported when something is printed with it: `--json` does without.
"""

import codecs
import json
import os
import re
import shutil
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout, suppress
from contextvars import ContextVar
from io import StringIO
from pathlib import Path
from typing import Any, TextIO
lazy from tempfile import TemporaryDirectory

import msgspec
lazy from rich.console import Console
lazy from rich.progress import BarColumn, TextColumn, TimeRemainingColumn
lazy from rich.progress import Progress as Lines
lazy from rich.table import Column, Table
lazy from rich.text import Text

from paxos_des.checks.check import Verdict, Violation
from paxos_des.cli.options import STANDARD_OUTPUT, wrap_command
from paxos_des.errors import printable
from paxos_des.report.layout import wrap_line
from paxos_des.support.diagnostics import current_reporter, map_prose
from paxos_des.support.shell_words import is_windows

EXIT_CODES: Mapping[Verdict, int] = {"ok": 0, "violated": 1, "unknown": 3}

Row = Sequence[str]

_UNLIMITED = 1_000_000
"""Columns of an output that is no terminal."""
TELL_EVERY_S = 30
SHOW_EVERY_S = 0.1
"""Between two updates of the line at a terminal. An update takes as long as a short run."""
_EVENT_MAX = 200
"""Characters of an event that are printed; the trace has all."""
_CALLS_AT_EACH_END = 10
_COLOURS = {
    r"\bok\b": "green",
    r"(?<!\b0 )\bviolated\b": "bold red",
    r"(?<!\b0 )\bunknown\b": "yellow",
}


_DATA_OUTPUT: ContextVar[TextIO] = ContextVar("data_output")


@contextmanager
def only_data() -> Iterator[None]:
    """Keep standard output for `print_json` or `file_for`. All else that is printed, also by a
    user's code, goes to standard error.
    """
    token = _DATA_OUTPUT.set(sys.stdout)
    try:
        with redirect_stdout(sys.stderr):
            yield
    finally:
        _DATA_OUTPUT.reset(token)


def is_standard_output(path: Path | str | None) -> bool:
    return str(path) == STANDARD_OUTPUT


@contextmanager
def file_for(path: Path) -> Iterator[Path]:
    """Provide the file for an output option. For `-`, that is a temporary file, which is copied to
    standard output after the block.
    """
    if not is_standard_output(path):
        yield path
        return
    with TemporaryDirectory() as folder:
        yield (file := Path(folder, "output"))
        output = _DATA_OUTPUT.get()
        if hasattr(output, "buffer"):  # the same bytes as in a file, whatever the encoding
            with file.open("rb") as content:
                shutil.copyfileobj(content, output.buffer)
        else:
            output.write(file.read_bytes().decode())


def print_json(document: Mapping[str, object]) -> None:
    """Print the result of a command, with its diagnostics."""
    print_listing({**document, "diagnostics": current_reporter().diagnostics})


def print_listing(document: object) -> None:
    """Print JSON as it is, such as a list of built-in things by their names."""
    text = msgspec.json.format(msgspec.json.encode(document), indent=1).decode()
    output = _DATA_OUTPUT.get(sys.stdout)
    if codecs.lookup(getattr(output, "encoding", None) or "utf-8").name != "utf-8":
        text = re.sub(r"[^\0-\x7f]+", lambda found: json.dumps(found[0])[1:-1], text)
    output.write(text + "\n")


def print_text(*paragraphs: str) -> None:
    """Print paragraphs; an empty one is an empty line."""
    print_table([(paragraph,) for paragraph in paragraphs])


def print_table(rows: Iterable[Row]) -> None:
    """Print rows whose columns are aligned; at a terminal, the last column is wrapped."""
    cells = [[map_prose(printable, cell) for cell in row] for row in rows]
    if not cells:
        return
    table = Table(box=None, padding=(0, 2, 0, 0), pad_edge=False, show_header=False)
    for _ in cells[0][:-1]:
        table.add_column(no_wrap=True, style="bold")
    table.add_column(overflow="fold")
    for row in cells:
        texts = [Text(cell) for cell in row]
        for pattern, colour in _COLOURS.items():
            texts[-1].highlight_regex(pattern, colour)
        table.add_row(*texts)
    console = _console()
    with console.capture() as captured:
        console.print(table)
    sys.stdout.write(re.sub(r" +$", "", captured.get(), flags=re.MULTILINE))


def print_command(title: str, command: str, *, apart: bool = False) -> None:
    """Print what to do next: a command that can be copied; with `apart`, after an empty line."""
    print_text(*[""] * apart, f"{title}:")
    sys.stdout.write(wrap_command(printable(command), output_width()))


def print_pictures(*files: Path | None) -> None:
    for file in files:
        if file is not None and not is_standard_output(file):
            print_text(f"Saved {file}: open it in a browser.")


def print_page(text: str) -> None:
    """Print text that has lines already. On a terminal, they are wrapped and highlighted."""
    width, has_colour = output_width(), _console().color_system is not None
    for line in text.splitlines():
        if len(line) > width and (command := re.fullmatch(r"(\w[\w ]*?) {2,}(paxos-des .*)", line)):
            print_command(*command.groups())  # a shell has to read it as one line
            continue
        if len(line) > width and line.startswith("paxos-des "):
            sys.stdout.write(wrap_command(line, width))
            continue
        parts = wrap_line(line, width, has_colour=has_colour)
        sys.stdout.writelines(f"{part}\n" for part in parts)


def print_diagram(text: str) -> None:
    """Print a diagram and, after an empty line, its legend; a narrow terminal cuts it."""
    width = output_width()
    diagram, _, legend = text.rpartition("\n\n")
    lines = diagram.splitlines()
    sys.stdout.writelines(f"{line[:width]}\n" for line in (*lines, ""))
    print_page(legend)
    needed = max(map(len, lines), default=0)
    if needed > width:
        whole = "> diagram.txt" if is_windows() else "| less -S"
        print_text("", f"Cut at {width} of {needed} columns. To see all, add `{whole}`.")


def output_width() -> int:
    """Return the number of columns that text on standard output may use."""
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else _UNLIMITED


def _console() -> Console:
    """Return a console that renders text for standard output; use `capture` to get that text.

    Rich never gets the real stream, because it turns a closed pipe into exit code 1.
    """
    is_terminal = sys.stdout.isatty()
    return Console(
        file=StringIO(),
        force_terminal=is_terminal,
        force_jupyter=False,
        color_system="auto" if is_terminal and not os.environ.get("NO_COLOR") else None,
        width=output_width(),
        height=_UNLIMITED,  # without a height, Rich ignores the width on a dumb terminal
        highlight=False,
    )


def verdict_rows(verdicts: Mapping[str, Verdict]) -> list[Row]:
    """Return a row for each verdict, with its checks. `no-exceptions` runs even if it is not
    selected.
    """
    verdicts = {k: v for k, v in verdicts.items() if (k, v) != ("no-exceptions", "not checked")}
    by_verdict = {
        verdict: [name for name, found in verdicts.items() if found == verdict]
        for verdict in (*EXIT_CODES, "not checked")
    }
    return [(verdict, ", ".join(names)) for verdict, names in by_verdict.items() if names]


def reason_rows(reasons: Mapping[str, str], overall: str | None) -> list[Row]:
    """Return a row for each reason for "unknown", or else for the `overall` one."""
    checks: dict[str, list[str]] = {}
    for check, reason in reasons.items():
        checks.setdefault(reason, []).append(check)
    texts = [f"{', '.join(names)}: {reason}" for reason, names in checks.items()]
    if len(checks) == 1 < len(reasons):  # the row `unknown` lists them all
        texts = [f"unknown because {reason}" for reason in checks]
    if overall and not texts:
        return [("unknown", overall)]
    return [("", text) for text in texts]


def caveat_rows(
    no_contact: str | None, tolerated: Mapping[str, int], logged: Mapping[str, int]
) -> Iterator[Row]:
    """Yield what a verdict does not tell: see `Run`. The most frequent exceptions come first."""
    if no_contact:
        yield "no contact", no_contact
    for label, counts in (("tolerated", tolerated), ("logged", logged)):
        for what in sorted(counts, key=counts.__getitem__, reverse=True):
            yield label, f"{counts[what]:,} {what}"


def reached_rows(counts: Mapping[str, int], unit: str) -> list[Row]:
    """Return a row for each mark, with how many of a unit it has."""
    return [
        ("reached", f"{name}: {count:,} {unit}{'s' * (count != 1)}")
        for name, count in sorted(counts.items())
    ]


def print_violations(violations: Iterable[Violation]) -> None:
    for one in violations:
        print_text("", str(one))
        for entry in one.entries:
            if entry["event"] == "error":  # the message has all of it but the outer calls
                print_text(*traceback_lines(entry))
                continue
            text = msgspec.json.encode(entry).decode()
            print_text(f"  {text[:_EVENT_MAX]}{'…' * (len(text) > _EVENT_MAX)}")


def traceback_lines(entry: Mapping[str, Any]) -> list[str]:
    """Return the calls that led to the exception of a trace entry, if it has one."""
    return [f"  {call}" for call in _some_calls(entry.get("traceback", ()))]


def _some_calls(calls: Sequence[str]) -> Sequence[str]:
    """Return the calls of a traceback; of a deep recursion, the first and the last ones."""
    if (more := len(calls) - 2 * _CALLS_AT_EACH_END) > 1:
        return *calls[:_CALLS_AT_EACH_END], f"… {more:,} more calls", *calls[-_CALLS_AT_EACH_END:]
    return calls


def rate(number: float, seconds: float) -> str:
    per_second = number / max(seconds, 1e-9)
    return f"{per_second:,.0f}" if per_second >= 10 else f"{per_second:.2g}"  # noqa: PLR2004


def _done_of(done: int, total: int | None) -> str:
    return f"{done:,} done" if total is None else f"{done:,} of {total:,}"


class Progress:
    """Tells on standard error how far a command is. If that is no terminal, it writes a line every
    half minute, or `every_s`.
    """

    def __init__(self, unit: str, every_s: float | None = None) -> None:
        self._unit = unit
        self._every_s = TELL_EVERY_S if every_s is None else every_s
        self._began_s = self._told_s = time.monotonic()
        self._done_before: int | None = None

    def show(self, done: int, total: int | None, words: str) -> None:
        """Show how much is done, how much there is to do if that is known, and what else to say."""
        if self._done_before is None or done < self._done_before:
            self._done_before = done  # what was done before counts for no rate
        speed = rate(done - self._done_before, time.monotonic() - self._began_s)
        self.say(f"{words}, {speed} {self._unit}/s, {_done_of(done, total)}")

    def say(self, text: str) -> None:
        """Show what the command is doing. You may call this as often as you like."""
        self.tell_every(self._every_s, text)

    def tell_every(self, seconds: float, text: str) -> None:
        """Write a line, unless the last such line is more recent."""
        if (now_s := time.monotonic()) - self._told_s >= seconds:
            self._told_s = now_s
            self.tell(text)

    def tell(self, text: str) -> None:
        """Write a line that stays."""
        with suppress(OSError):  # nobody reads it
            sys.stderr.write(f"{printable(text)}\n")
            sys.stderr.flush()

    @contextmanager
    def hidden(self) -> Iterator[None]:
        """Make room for standard output, which may be the same terminal."""
        yield


@contextmanager
def progress(
    unit: str, every_s: float | None = None, *, has_bar: bool = False
) -> Iterator[Progress]:
    """Provide a `Progress`; at a terminal, one line that changes."""
    if not sys.stderr.isatty():
        yield Progress(unit, every_s)
        return
    console = Console(stderr=True)
    if console.is_dumb_terminal or not console.width:  # Rich takes COLUMNS=0 literally
        console.size = shutil.get_terminal_size()
    line = Lines(
        *([BarColumn(bar_width=console.width // 4)] if has_bar else []),
        TextColumn("{task.description}", markup=False, table_column=Column(no_wrap=True)),
        TimeRemainingColumn(compact=True, table_column=Column(no_wrap=True)),
        console=console,
        transient=True,
        auto_refresh=False,  # no thread: workers are forked meanwhile
        redirect_stdout=False,
        redirect_stderr=False,
    )

    class AtTerminal(Progress):
        def show(self, done: int, total: int | None, words: str) -> None:
            if not line.tasks:  # what was done before counts for no rate
                line.add_task("", total=total, completed=done)
            (task,) = line.tasks
            speed = "" if task.speed is None else f", {rate(task.speed, 1)} {unit}/s"
            text = f"{words}{speed}, {_done_of(done, total)}"
            line.update(task.id, completed=done, total=total, description=text, refresh=True)

        def say(self, text: str) -> None:
            if line.tasks and (now_s := time.monotonic()) - self._told_s >= SHOW_EVERY_S:
                self._told_s = now_s
                line.update(line.tasks[0].id, description=text, refresh=True)

        def tell(self, text: str) -> None:
            console.print(printable(text), markup=False, highlight=False)

        @contextmanager
        def hidden(self) -> Iterator[None]:
            line.stop()
            yield
            line.start()
            console.show_cursor()

    with line:
        console.show_cursor()  # or it would stay hidden if we are killed
        yield AtTerminal(unit)
