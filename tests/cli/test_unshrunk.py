"""`fuzz --no-shrink` spends no time on explaining a long run."""

import re
import shlex

import pytest
from shell import in_process

from paxos_des import Node

pytestmark = pytest.mark.usefixtures("no_fresh_process")


class Ticks(Node):
    params = {"ticks": 1}  # noqa: RUF012

    def on_start(self):
        self.count = 0
        self.set_timer("tick", 0.0001)

    def on_timer(self, timer):
        self.count += 1
        assert self.count < self.params["ticks"], "enough"
        self.set_timer(timer, 0.0001)


def search(ticks, folder, *options):
    words = "fuzz", "--protocol", f"node={__name__}:Ticks", "--set", f"params.ticks={ticks}"
    options += "-x", "--no-shrink", "--jobs", "1", "--set", "nodes=1", "--out", str(folder)
    code, printed, _ = in_process(*words, *options, "--strategy", "random-delays")
    assert code == 1
    return printed


@pytest.mark.parametrize(("ticks", "is_explained"), [(5, True), (1_100, False)])
def test_only_a_short_run_gets_a_summary_and_a_page(ticks, is_explained, tmp_path):
    printed = search(ticks, tmp_path)

    assert "enough" in printed
    assert bool(re.search(r"(?m)^#\d+ ", printed)) == is_explained
    assert bool(list(tmp_path.glob("*.html"))) == is_explained


def test_json_writes_no_page_for_a_long_run_either(tmp_path):
    search(1_100, tmp_path, "--json")

    assert list(tmp_path.glob("*.json"))
    assert not list(tmp_path.glob("*.html"))


def test_the_printed_command_explains_a_long_run(tmp_path):
    (command,) = re.findall(r"(?m)^inspect +paxos-des (.*)", search(1_100, tmp_path))

    assert re.search(r"(?m)^#\d+ ", in_process(*shlex.split(command))[1])
