"""Saved failures quote source code, so their default folder is private, and they name no path."""

import os
import stat
import tempfile

import pytest

from paxos_des.testing import pytest_plugin
from paxos_des.testing.pytest_plugin import failure_folder

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.skipif(os.name != "posix", reason="it needs owners and modes")


@pytest.fixture
def outside_pytest(tmp_path, monkeypatch):
    monkeypatch.setattr(pytest_plugin, "_CONFIGS", [])
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.delenv(pytest_plugin.FOLDER, raising=False)


def mode_of(path):
    return stat.S_IMODE(path.lstat().st_mode)


@pytest.mark.usefixtures("outside_pytest")
def test_the_default_folder_is_private_even_if_it_was_not():
    folder = failure_folder()
    assert mode_of(folder) == 0o700

    folder.chmod(0o777)
    assert (failure_folder(), mode_of(folder)) == (folder, 0o700)


@pytest.mark.usefixtures("outside_pytest")
@pytest.mark.parametrize("obstacle", ["link", "file", "foreign folder"])
def test_a_name_that_is_taken_is_left_alone(obstacle, tmp_path, monkeypatch):
    taken = failure_folder()
    taken.rmdir()
    if obstacle == "link":
        taken.symlink_to(tmp_path, target_is_directory=True)
    elif obstacle == "file":
        taken.touch()
    else:
        taken.mkdir(mode=0o755)
        lstat = type(taken).lstat

        def with_other_owner(path):
            status = list(lstat(path))
            status[stat.ST_UID] += path == taken
            return os.stat_result(status)

        monkeypatch.setattr(type(taken), "lstat", with_other_owner)
    before = mode_of(taken)

    folder = failure_folder()

    assert folder != taken
    assert (failure_folder(), mode_of(folder), mode_of(taken)) == (folder, 0o700, before)


@pytest.mark.unbudgeted("main use")
def test_what_pytest_saves_has_no_absolute_path(pytester):
    pytester.makepyfile("""
        from paxos_des import Node, simulate
        from paxos_des.testing import assert_safe

        class Disagrees(Node):
            def on_start(self):
                self.learned(0, self.name)

        def test_it():
            assert_safe(simulate("own", protocol=Disagrees, seed=0, requests=0))
    """)

    pytester.runpytest_subprocess().assert_outcomes(failed=1)

    folder = pytester.path / ".pytest_cache/d/paxos-failures"
    assert mode_of(folder) == 0o700
    assert {file.suffix for file in folder.iterdir()} == {".html", ".json"}
    assert not [file for file in folder.iterdir() if str(pytester.path) in file.read_text()]
