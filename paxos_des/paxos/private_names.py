"""Keeps the newer members of the built-in roles apart from a variant's members of the same name.

The roles use such members under mangled names (`self.__name`), which a subclass cannot hit by
accident. The single-underscore names remain for variants that have copied a built-in method.
"""

from typing import Any


class PrivateAlias:
    """Declared as `_name`, it stands for the attribute `__name` of the same class.

    A variant takes the name over by defining it, by assigning it while the leader is being built,
    or by assigning a value that has none of the given types.
    """

    def __init__(self, *types: type) -> None:
        self._types = types

    def __set_name__(self, owner: type, name: str) -> None:
        self._name, self._mangled = name, f"_{owner.__name__}_{name}"

    def __get__(self, part: object, _: object = None) -> Any:  # noqa: ANN401 - a variant's value
        if part is None:
            return self
        own = vars(part)
        return own[self._name] if self._name in own else getattr(part, self._mangled)

    def __set__(self, part: object, value: object) -> None:
        is_built = hasattr(getattr(part, "leader", part), "proposer")
        is_alias = is_built and type(value) in self._types and self._name not in vars(part)
        vars(part)[self._mangled if is_alias else self._name] = value
