"""The pytest fixture `paxos`, and the options `--paxos-profile` and `--paxos-replay`."""

from pathlib import Path
from typing import Any

import pytest

from paxos_des.cluster.run import Run, simulate
from paxos_des.compat.notices import NameDeprecationWarning, renamed
from paxos_des.scenario.scenario import Scenario
from paxos_des.testing.assertions import assert_safe
from paxos_des.testing.failures import assert_fixed


class PaxosFixture:
    """Simulates with the seed of `--paxos-seed`."""

    assert_safe = staticmethod(assert_safe)

    def __init__(self, seed: int) -> None:
        renamed("the fixture paxos", "paxos_des.simulate and paxos_des.testing.assert_safe")
        self.seed = seed

    def __repr__(self) -> str:
        return f"<simulates with --paxos-seed {self.seed}>"

    def simulate(self, scenario: Scenario, **options: Any) -> Run:  # noqa: ANN401 - passed on
        if options.get("schedule") is None:
            options.setdefault("seed", self.seed)
        return simulate(scenario, **options)


def use_profile(config: pytest.Config, name: str) -> None:
    from hypothesis import settings  # noqa: PLC0415 - the rest works without Hypothesis

    from paxos_des.testing.profiles import PROFILES  # noqa: PLC0415 - likewise

    name = name.removeprefix("paxos-des-")
    if name not in PROFILES:
        message = f"--paxos-profile: expected one of {', '.join(PROFILES)}, got {name!r}"
        raise pytest.UsageError(message)
    message = f"--paxos-profile of version 0.1.0 is now --hypothesis-profile paxos-des-{name}"
    config.issue_config_time_warning(NameDeprecationWarning(message), stacklevel=2)
    settings.load_profile(f"paxos-des-{name}")


class _Replay(pytest.Item):
    def runtest(self) -> None:
        renamed("--paxos-replay", "paxos-des replay, or paxos_des.testing.assert_fixed")
        assert_fixed(self.path)

    def repr_failure(
        self, excinfo: pytest.ExceptionInfo[BaseException], *_: object, **__: object
    ) -> str:
        return str(excinfo.value)

    def reportinfo(self) -> tuple[Path, None, str]:
        return self.path, None, self.name


class ReplayPlugin:
    """Replays failure files: as the only tests, or before those that are named."""

    def pytest_ignore_collect(self, config: pytest.Config) -> bool | None:
        return None if config.getoption("file_or_dir") else True

    def pytest_collection_modifyitems(self, session: pytest.Session, items: list[Any]) -> None:
        folder = session.config.invocation_params.dir
        items[:0] = [
            _Replay.from_parent(session, name=f"replay {name}", path=folder / name)
            for name in session.config.getoption("--paxos-replay")
        ]
