"""The pytest plugin: `pytest --paxos-failures FOLDER` says where `assert_safe` saves failures.

pytest loads it in every project of the same environment. So it imports only the standard library,
and changes no file and no environment variable.
"""

import os
from contextlib import suppress
from pathlib import Path
from tempfile import gettempdir
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

FOLDER = "PAXOS_DES_FAILURES"
"""Name of the environment variable that says the same as the option."""

_CONFIGS: list["pytest.Config"] = []
"""Those of the running pytest sessions, the innermost last."""


def pytest_addoption(parser: "pytest.Parser") -> None:
    parser.getgroup("paxos_des", "simulations of Paxos").addoption(
        "--paxos-failures",
        metavar="FOLDER",
        help="where failures are saved (default: in pytest's cache)",
    )


def pytest_configure(config: "pytest.Config") -> None:
    _CONFIGS.append(config)
    config.add_cleanup(lambda: _CONFIGS.remove(config))


def failure_folder() -> Path:
    """Make the folder for failures: that of the option, of the environment variable, in pytest's
    cache, or a temporary one.
    """
    config, chosen = _CONFIGS[-1] if _CONFIGS else None, os.environ.get(FOLDER)
    if config is not None and (option := config.getoption("--paxos-failures", None)) is not None:
        chosen = config.invocation_params.dir / option
    if not chosen and (cache := getattr(config, "cache", None)) is not None:
        with suppress(OSError):
            chosen = cache.mkdir("paxos-failures")
    folder = Path(chosen or Path(gettempdir()) / "paxos-des-failures")
    folder.mkdir(parents=True, exist_ok=True)
    return folder
