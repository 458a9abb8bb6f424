"""Reads how a user's function or class is declared, without evaluating its annotations.

From Python 3.14 on, they are evaluated when they are read, and may name what does not exist then.
"""

import inspect
import sys
from collections.abc import Callable, Collection
from typing import Any

if sys.version_info >= (3, 14):
    from annotationlib import Format, get_annotations

    _OPTIONS: dict[str, Any] = {"annotation_format": Format.STRING}

    def annotated_names(kind: type) -> Collection[str]:
        """Return the attributes that a class annotates itself."""
        return get_annotations(kind, format=Format.FORWARDREF).keys()

else:
    _OPTIONS: dict[str, Any] = {}

    def annotated_names(kind: type) -> Collection[str]:
        """Return the attributes that a class annotates itself."""
        return inspect.get_annotations(kind).keys()


def signature_of(
    function: Callable[..., object], *, follow_wrapped: bool = True
) -> inspect.Signature:
    return inspect.signature(function, follow_wrapped=follow_wrapped, **_OPTIONS)
