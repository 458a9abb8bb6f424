"""`paxos-des init`: write a Multi-Paxos in SimPy, with a test and a sweep.

The templates have a suffix so that nothing can import them. Inside this package, their classes
would count as built-in code, which explanations leave out.
"""

from os.path import lexists
from pathlib import Path

from paxos_des.cli.console import print_command, print_json, print_text
from paxos_des.errors import InputError
from paxos_des.search.failures.shell_commands import path_word
from paxos_des.support.files import reject_os_errors, short_path, write_bytes
from paxos_des.support.shell_words import quote_word

STARTER = Path(__file__).with_name("starter")
FILES = ("multi.py", "test_multi.py", "sweep.toml")
_COMMANDS = {
    "To simulate it once, with crashes and partitions": "paxos-des run multi.py --seed 7",
    "To search for a failing schedule, and get the command that replays it": (
        "paxos-des fuzz multi.py --seeds 0:100 -x --out found"
    ),
    "To check with Hypothesis that the leaders agree (takes a minute)": ("pytest -q test_multi.py"),
    "To measure it with failed acceptors": "paxos-des sweep sweep.toml",
}


def init(*, directory: Path, as_json: bool) -> int:
    files = [directory / name for name in FILES]
    if existing := [file.name for file in files if lexists(file)]:
        message = f"{short_path(directory)} already contains {', '.join(existing)}: wrote nothing"
        raise InputError(message)
    with reject_os_errors(f"{short_path(directory)}: cannot create directory"):
        directory.mkdir(parents=True, exist_ok=True)
    for file in files:
        write_bytes(file, (STARTER / f"{file.name}.template").read_bytes())
    commands = _COMMANDS
    if not directory.samefile(Path.cwd()):
        commands = {"First": f"cd {quote_word(path_word(directory))}"} | commands
    if as_json:
        print_json({"files": list(map(str, files)), "commands": list(commands.values())})
        return 0
    print_text(f"Wrote {', '.join(FILES)}. The protocol is in multi.py.", "")
    for title, command in commands.items():
        print_command(title, command)
    print_text("", "The last two commands need the extras `testing` and `sweep`.")
    return 0
