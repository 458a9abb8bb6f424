"""Turns a protocol's values into bytes that the processes of one run can read."""

import gc
import pickle
from enum import Enum
from io import BytesIO
from types import FunctionType
from typing import Any

from paxos_des import InputError

_SHARED = (type, FunctionType, Enum, sentinel)


class Codec:
    """Pickles values. Every server is a fork of the process that created the codec, so classes,
    functions, enum members and sentinels are sent as references, and need no importable name.
    """

    def __init__(self) -> None:
        self._shared = {id(one): one for one in gc.get_objects() if issubclass(type(one), _SHARED)}

    def encode(self, value: object) -> bytes:
        file = BytesIO()
        try:
            _Pickler(file, self._shared).dump(value)
        except Exception as error:  # noqa: BLE001 - a class may define how it is pickled
            message = f"a real run cannot serialize a value of the protocol: {error}"
            raise InputError(message) from None
        return file.getvalue()

    def decode(self, data: bytes) -> Any:  # noqa: ANN401 - data of any protocol
        try:
            return _Unpickler(BytesIO(data), self._shared).load()
        except Exception as error:  # noqa: BLE001 - likewise
            message = f"a real run cannot deserialize a value of the protocol: {error}"
            raise InputError(message) from None


def _shared_object(address: int) -> object:
    """Mark a reference in a pickle. `_Unpickler` replaces this function with a lookup."""
    raise NotImplementedError(address)  # only its name is pickled, so it is never called


class _Pickler(pickle.Pickler):
    def __init__(self, file: BytesIO, shared: dict[int, object]) -> None:
        super().__init__(file)
        self._shared = shared

    def reducer_override(self, value: Any) -> Any:  # noqa: ANN401 - as in `pickle`
        if id(value) in self._shared and value is not _shared_object:
            return _shared_object, (id(value),)
        if issubclass(type(value), tuple):  # a named tuple's own `__new__` must not run again
            return tuple.__new__, (type(value), tuple(value)), getattr(value, "__dict__", None)
        return NotImplemented


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: BytesIO, shared: dict[int, object]) -> None:
        super().__init__(file)
        self._shared = shared

    def find_class(self, module: str, name: str) -> Any:  # noqa: ANN401 - as in `pickle`
        if (module, name) == (__name__, _shared_object.__name__):
            return self._shared.__getitem__
        return super().find_class(module, name)
