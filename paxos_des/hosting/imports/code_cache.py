"""Compiles the files of hosted packages, and keeps the result in `__pycache__`, as pytest does.

A cached file begins with a hash of its own content and of all that the code depends on. Times of
files play no part. So a file that is stale, or that two workers have written at once, is ignored.
"""

import ast
import marshal
import sys
from contextlib import suppress
from functools import lru_cache
from hashlib import sha256
from importlib.machinery import SourceFileLoader
from importlib.util import cache_from_source
from pathlib import Path
from typing import Any

from paxos_des.hosting.imports import assignments, rewriting
from paxos_des.hosting.threads import stalls, threads

Compiled = tuple[bytes, tuple[str, ...]]
"""The marshalled code of a file, and the lines at which its threads may stall."""
LAZY_MARK = "__lazy_modules__"
"""It is among the `co_names` of a module with lazy imports, however the module declares them."""
_HASH_BYTES = sha256().digest_size
_MAKERS: tuple[Any, ...] = assignments, rewriting, stalls, threads, sys.modules[__name__]
_VERSION = sha256(b"".join(one.__loader__.get_data(one.__file__) for one in _MAKERS)).digest()


@lru_cache(maxsize=4096)
def compiled(file: str, has_threads: bool) -> Compiled:  # noqa: FBT001
    loader = SourceFileLoader("", file)
    source = loader.get_data(file)
    path = cache_from_source(file, optimization="paxosdes" + "threads" * has_threads)
    key = sha256(_VERSION + ascii((sys.version, file, has_threads)).encode() + source).digest()
    with suppress(OSError):
        stored = loader.get_data(path)
        if stored[:_HASH_BYTES] == sha256(key + stored[_HASH_BYTES:]).digest():
            found: Compiled = marshal.loads(stored[_HASH_BYTES:])  # noqa: S302 - written below
            return found
    tree = rewriting.rewritten(ast.parse(source, file), has_threads=has_threads)
    lines = stalls.add_stalls(tree, Path(file).name) if has_threads else ()
    code = compile(tree, file, "exec", dont_inherit=True)
    if any(getattr(one, "is_lazy", False) for one in ast.walk(tree)):
        code = code.replace(co_names=(*code.co_names, LAZY_MARK))
    found = marshal.dumps(code), lines
    if not sys.dont_write_bytecode:
        data, mode = marshal.dumps(found), Path(file).stat().st_mode | 0o200
        loader.set_data(path, sha256(key + data).digest() + data, _mode=mode)  # it never raises
    return found
