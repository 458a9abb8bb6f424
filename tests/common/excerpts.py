"""Excerpts of outputs, as pages show them: whether one is still true, and how it reads now."""

import re
from difflib import SequenceMatcher
from functools import cache
from itertools import accumulate, pairwise

_PART = re.compile(r"[^\s…](?:[^\n…]*[^\s…])?")
"""Lines, and `…`, divide an excerpt into parts. Any text may be between two parts."""
_WORD = re.compile(r"\w+(?:[.,]\d+)*|\S")
_LINE_END = 0.4
"""The cost of a part that goes on in the next line. Adding or removing a word costs 1."""


def is_shown(excerpt, printed):
    """Return whether the parts of an excerpt are in an output, in their order."""
    rest = " ".join(printed.split())
    for part in _PART.findall(excerpt):
        _, found, rest = rest.partition(" ".join(part.split()))
        if not found:
            return False
    return True


def renewed(excerpt, printed):
    """Return an excerpt that is true. Each part becomes the passage that is most like it."""
    if is_shown(excerpt, printed):
        return excerpt
    parts, words = list(_PART.finditer(excerpt)), list(_WORD.finditer(printed))
    passages = iter(_passages([_WORD.findall(part[0]) for part in parts], words))

    def passage(part):
        if not (found := next(passages)):
            return ""
        start, end = found[0].start(), found[-1].end()
        if excerpt[part.end() :].startswith("…"):  # it may cut a word, such as a digest
            end = min(end, found[-1].start() + len(_WORD.findall(part[0])[-1]))
        return re.sub(r"\s*\n\s*", " ", printed[start:end])

    lines = zip(excerpt.split("\n"), _PART.sub(passage, excerpt).split("\n"), strict=True)
    return "\n".join(new for old, new in lines if new.strip(" …") or not old.strip(" …"))


def _passages(parts, words):
    """Return the words of the output for each part, such that the fewest words are changed."""
    spaces = (one.string[before.end() : one.start()] for before, one in pairwise(words))
    breaks = [0, *(_LINE_END * ("\n" in space) for space in spaces)]
    # For each place in the output: the least cost up to it, and the passages of that choice.
    best = [(0, ())] * (len(words) + 1)
    for part in parts:
        row = [(cost, at, spans) for at, (cost, spans) in enumerate(best)]
        for wanted in part:
            above, row = row, [(row[0][0] + 1, *row[0][1:])]
            for at, word in enumerate(words):
                steps = (above[at], _change(wanted, word[0])), (row[at], 1)
                ways = [
                    (one[0] + more + breaks[at] * (one[1] < at), *one[1:]) for one, more in steps
                ]
                row.append(min(*ways, (above[at + 1][0] + 1, *above[at + 1][1:]), key=_cost))
        ends = [(cost, (*spans, (start, at))) for at, (cost, start, spans) in enumerate(row)]
        # A part that is not half there is gone.
        gone = [(cost + 0.6 * len(part) + 0.35, (*spans, (0, 0))) for cost, spans in best]
        best = list(accumulate(map(_cheaper, ends, gone), _cheaper))
    return [words[start:end] for start, end in best[-1][1]]


def _cost(choice):
    return choice[0]


def _cheaper(one, other):
    return min(one, other, key=_cost)


@cache
def _change(old, new):
    """Return the cost of replacing a word. Numbers change most often."""
    if old == new:
        return 0
    if old[0].isdigit() and new[0].isdigit():
        return 0.2
    return 0.9 - 0.5 * SequenceMatcher(None, old, new).ratio()
