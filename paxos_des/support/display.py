"""Short forms of results for IPython. A class assigns one of these to `_repr_pretty_`."""

from collections.abc import Sequence
from typing import Any


def display_str(result: object, printer: Any, _is_cycle: object) -> None:  # noqa: ANN401 - of IPython
    """Display what `print` shows."""
    printer.text(str(result))


def display_fields(result: Any, printer: Any, _is_cycle: object) -> None:  # noqa: ANN401 - likewise
    """Display the fields of a struct or dataclass, with only the length of each sequence."""
    fields = []
    for name in getattr(result, "__struct_fields__", None) or result.__match_args__:
        value = getattr(result, name)
        is_list = isinstance(value, Sequence) and not isinstance(value, str)
        fields.append(f"{name}=<{len(value):,} items>" if is_list else f"{name}={value!r}")
    printer.text(f"{type(result).__name__}({', '.join(fields)})")
