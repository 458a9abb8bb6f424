"""The words for a partition name exactly the links that it cuts."""

import re
from itertools import combinations, permutations, product
from random import Random

import pytest

from paxos_des.sim.link_words import describe_partition

NODES = [f"node-{number}" for number in range(5)]


def names_in(text):
    return re.findall(r"node-\d", text)


def links_in(text):
    if text.startswith("partition"):
        pairs = permutations(map(names_in, text.split("|")), 2)
        return {link for near, far in pairs for link in product(near, far)}
    among, _, listed = text.rpartition(" except ")
    links = set()
    for part in listed.split(";"):
        near, far = map(names_in, re.split("[↔→]", part))
        links.update(product(near, far), product(far, near) if "↔" in part else ())
    return set(permutations(names_in(among), 2)) - links if among else links


def test_groups_that_cannot_reach_each_other_are_listed():
    links = [("a", "b"), ("a", "c"), ("b", "a"), ("c", "a")]

    assert describe_partition(links) == "partition {a} | {b, c}"


@pytest.mark.parametrize("seed", range(5))
def test_the_words_are_exact(seed):
    random = Random(seed)  # noqa: S311 - seeded
    for count in range(1, 11):
        one_way = random.sample(list(permutations(NODES, 2)), 2 * count)
        pairs = random.sample(list(combinations(NODES, 2)), count)
        for links in (set(one_way), {*pairs, *(pair[::-1] for pair in pairs)}):
            assert links_in(describe_partition(links)) == links
