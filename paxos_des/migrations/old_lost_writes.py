"""Reads which write was lost from a message of release 0.15 or 0.16.

Those releases inferred which operations are writes. Today only a model says that, so their failures
keep their message in the key `saved_write`.
"""

import re

from paxos_des.checks.saved_write import SavedWrite, first_word, without_numbers

_HINT = re.compile(r" \(if the reply (.*) declines it, call self\.refuse\)$")
_CONTRADICTION = re.compile(r" got the reply .*, but \S+ learned ")


def parse_saved_write(message: str) -> SavedWrite:
    hint = _HINT.search(message)
    reply = without_numbers(hint[1]) if hint else None
    is_contradicted = _CONTRADICTION.search(message) is not None
    return SavedWrite(message, first_word(message), reply, is_contradicted)
