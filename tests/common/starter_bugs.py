"""Copies of the starter with one edit each."""

from shell import ROOT

SOURCE = ROOT / "paxos_des/cli/starter/multi.py.template"

_SEND, _LOOP = "self.send(self.acceptors, message)\n", "        while True:\n"
_NEEDED = "    nodes_needed = 1\n"
_CAUGHT_UP = """def caught_up(nodes):
    assert len({len(node.log) for node in nodes if isinstance(node, Leader)}) == 1


"""
EDITS = {
    "correct": {},
    "no_resend": {f"{_LOOP}            {_SEND}": f"        {_SEND}{_LOOP}"},
    "half_is_a_quorum": {"len(self.acceptors) // 2 + 1": "(len(self.acceptors) + 1) // 2"},
    "never_converges": {
        "class Leader(Node):": f"{_CAUGHT_UP}class Leader(Node):",
        _NEEDED: f"{_NEEDED}    eventually = [caught_up]\n",
    },
}


def starter_with(name, folder):
    """Write the starter with the edits of this name, and return its file."""
    text = SOURCE.read_text(encoding="utf-8")
    for old, new in EDITS[name].items():
        assert text.count(old) == 1, (name, old)
        text = text.replace(old, new)
    file = folder / f"{name}.py"
    file.write_text(text, encoding="utf-8")
    return str(file)
