"""The Hypothesis profiles `paxos-des-dev`, `paxos-des-ci` and `paxos-des-deep`, for
`pytest --hypothesis-profile`. None has a deadline, because a slow machine is not a bug.
"""

import warnings
from contextlib import suppress

from paxos_des.support.extras import require_packages

require_packages("paxos_des.testing.profiles", "hypothesis")

import hypothesis  # noqa: E402 - the package is checked before it is imported

PROFILES: dict[str, "hypothesis.settings"] = {}
"""By the short name. What fails in `dev` or `deep` is kept in Hypothesis's database, and tried
first the next time."""


def _register() -> None:
    settings = hypothesis.settings
    common = settings(
        # Not the current profile: where `CI` is set, that one repeats its examples.
        settings.get_profile("default"),
        deadline=None,
        print_blob=True,
        suppress_health_check=tuple(hypothesis.HealthCheck),
        # The lines that only failing runs reach are the simulator's, and take long to find.
        phases=tuple(phase for phase in hypothesis.Phase if phase.name != "explain"),
    )
    PROFILES["dev"] = settings(common, max_examples=100)
    # The same examples each time, and none from a database that nobody keeps.
    PROFILES["ci"] = settings(common, max_examples=300, derandomize=True, database=None)
    PROFILES["deep"] = settings(common, max_examples=1_000_000, stateful_step_count=100)
    for name, profile in PROFILES.items():
        settings.register_profile(f"paxos-des-{name}", profile)


# Every `import hypothesis` in this environment runs this, in any project and with any version of
# Hypothesis. If that version refuses a setting, only selecting one of these profiles may fail.
with suppress(Exception), warnings.catch_warnings():
    warnings.simplefilter("ignore")
    _register()
