"""Says how to install a missing package: one that a feature needs, or that a protocol imports."""

import re
import sys
from collections.abc import Mapping
from importlib.util import find_spec

from paxos_des.errors import InputError, ScenarioError
from paxos_des.support.shell_words import quote_word, with_slashes


class MissingPackageError(InputError, ModuleNotFoundError):
    """An optional package is not installed."""


class MissingLibraryError(ScenarioError):
    """A user's protocol imports a package that Python cannot find."""

    problem = ""  # the start of the message
    package = ""  # the name in an `import`

    @classmethod
    def of(cls, problem: str, package: str, version: str | None = None) -> "MissingLibraryError":
        """Return the error with its advice. `version` is the one with which a file was saved. It
        is empty if the package was not installed, but lay among the user's files.
        """
        own = "put it beside your protocol's file, or add its directory to PYTHONPATH"
        if version == "":
            advice = f"It was not an installed package when this file was saved, so {own}"
        else:
            # A file may come from a stranger, so nothing but a version number enters the command.
            is_number = version is not None and re.fullmatch(r"[0-9][0-9a-z.]{0,30}", version)
            command = install_command(f"{package}=={version}" if is_number else package)
            advice = f"If it is your own code, {own}. If PyPI has it under this name: {command}"
        error = cls(f"{problem}. {advice}")
        error.problem, error.package = problem, package
        return error

    def with_versions(self, versions: Mapping[str, str]) -> "MissingLibraryError":
        return self.of(self.problem, self.package, versions.get(self.package))


def install_command(*packages: str) -> str:
    """Return a command that installs packages for this Python."""
    python = quote_word(with_slashes(sys.executable))
    pip = f"{python} -m pip install" if find_spec("pip") else f"uv pip install -p {python}"
    return f"{pip} {' '.join(packages)}"


def require_packages(feature: str, *packages: str, also: tuple[str, ...] = ()) -> None:
    """Refuse a feature whose packages are missing, with a command that installs them for this
    Python. It names no extra: this project is not on PyPI. The command includes what is missing
    of `also`, which the user is likely to need next.
    """
    if missing := [name for name in packages if find_spec(name) is None]:
        missing += [name for name in also if find_spec(name) is None]
        message = f"{feature} needs packages that are missing: {install_command(*missing)}"
        raise MissingPackageError(message)
