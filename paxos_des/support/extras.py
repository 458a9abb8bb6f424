"""Says how to install the optional packages that a feature needs."""

import sys
from importlib.util import find_spec

from paxos_des.errors import InputError
from paxos_des.support.shell_words import quote_word, with_slashes


class MissingPackageError(InputError, ModuleNotFoundError):
    """An optional package is not installed."""


def require_packages(feature: str, *packages: str) -> None:
    """Refuse a feature whose packages are missing, with a command that installs them for this
    Python. It names no extra: this project is not on PyPI.
    """
    if missing := [name for name in packages if find_spec(name) is None]:
        python = quote_word(with_slashes(sys.executable))
        pip = f"{python} -m pip install" if find_spec("pip") else f"uv pip install -p {python}"
        message = f"{feature} needs packages that are missing: {pip} {' '.join(missing)}"
        raise MissingPackageError(message)
