"""Functions of the global random generators follow the seed in workers, and let a search resume."""

import multiprocessing
import os
import pickle
import random
from concurrent.futures import ProcessPoolExecutor
from io import BytesIO

import numpy as np
import pytest

from paxos_des import Scenario
from paxos_des.search import fuzz
from paxos_des.sweep import sweep
from paxos_des.workers.fingerprint import Fingerprint
from paxos_des.workers.pickling import code_pickler

pytestmark = pytest.mark.spawn
FUNCTIONS = [getattr(module, name) for module in (random, np.random) for name in module.__all__]
SERVER = """
from functools import partial
from random import expovariate, gauss as normal, random, uniform
from numpy.random import exponential, ranf, seed
from scipy.stats import expon, multivariate_normal, poisson, rv_discrete, truncnorm
from paxos_des import Node

FROZEN = [expon(scale=2), poisson(3), multivariate_normal(), truncnorm(0, 1),
          rv_discrete(values=([1, 2], [0.5, 0.5]))]

class Server(Node):
    jitter = staticmethod(partial(uniform, 1, 2))
    backoff = expovariate

    def on_start(self):
        self.slowness = exponential() + ranf()
        seed(self.random.getrandbits(32))

    def on_request(self, request):
        self.env.process(self.serve(request))

    def serve(self, request, draw=exponential):
        draws = [expovariate(1), normal(0, 1), random(), self.jitter(), self.backoff(1), draw(),
                 self.slowness, expon.rvs(), *(one.rvs() for one in FROZEN)]
        yield self.env.timeout(sum(map(abs, draws)) / 1000)
        self.reply(request, None)
"""


@pytest.fixture
def scenario(tmp_path):
    (file := tmp_path / "drawing.py").write_text(SERVER)
    os.utime(file, (0, 0))  # results are not reused if a file is newer than this process
    return Scenario(protocol=f"{file}:Server", requests=3, grace_period="1s")


def shipped(value):
    with code_pickler(file := BytesIO(), {}) as pickler:
        pickler.dump(value)
    return pickle.loads(file.getvalue())  # noqa: S301


def advance_global_generators():
    random.getrandbits(1)
    np.random.random()  # noqa: NPY002


def test_every_function_arrives_as_itself():
    assert [one for one in FUNCTIONS if shipped(one) is not one] == []


def test_a_fingerprint_depends_on_the_function_but_not_on_the_global_state():
    before = [Fingerprint(one).digest for one in FUNCTIONS]
    advance_global_generators()

    assert [Fingerprint(one).digest for one in FUNCTIONS] == before
    assert len(set(before)) == len(FUNCTIONS)


@pytest.mark.parametrize("kind", [random.Random, np.random.RandomState])
def test_any_other_generator_keeps_its_state(kind):
    assert shipped(kind(1).uniform)(0, 1) == kind(1).uniform(0, 1)
    assert Fingerprint(kind(1).uniform).digest != Fingerprint(kind(2).uniform).digest


@pytest.mark.unbudgeted("fixed bug")
def test_a_spawned_worker_measures_the_same_latencies(scenario):
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        here, there = (
            sweep({"drop": [0]}, scenario, replications=2, **where).latency_us.map(list).tolist()
            for where in ({"jobs": 1}, {"executor": pool})
        )

    assert here == there
    assert here[0] != here[1]


@pytest.mark.unbudgeted("main use")
def test_a_search_resumes(scenario, tmp_path):
    fuzz(scenario, 3, jobs=1, folder=tmp_path / "found")
    advance_global_generators()

    assert fuzz(scenario, 3, jobs=1, folder=tmp_path / "found").before == 3
