"""The assessment says what a cloud does that is played server by server."""

from __future__ import annotations

from collections import Counter
from itertools import combinations

import pytest

from tests.topology.assess.random_clouds import random_cloud
from tests.topology.assess.simulator import GOES_ON, NOBODY_KNOWS, OUT, PERSON, Past, Simulator
from topology.assess.assessment import assess_cloud
from topology.assess.grading import Grade
from topology.model import Cloud

QUICK, ALL = range(40), range(1000)
GRADES = {GOES_ON: Grade.KEPT, PERSON: Grade.PERSON, NOBODY_KNOWS: Grade.UNKNOWN, OUT: Grade.DOWN}


def played(cloud: Cloud) -> tuple[Counter[Grade], Counter[Grade]]:
    """Return how many single and double failures there are of each grade, each played in every order."""
    simulator = Simulator(cloud)
    owners = dict.fromkeys(server.owner for server in simulator.servers)
    judged = [o for o in owners if o not in cloud.services or cloud.services[o].kind != "etcd"]
    judged = [o for o in judged if all(how < NOBODY_KNOWS for how, _ in simulator.fates(o, ((),)))]
    strict = cloud.tiers["only"].rpo == 0

    def worst(*pasts: Past) -> Grade:
        fates = {fate for owner in judged for past in pasts for fate in simulator.fates(owner, past)}
        return max((_grade(how, lossy=lossy and strict) for how, lossy in fates), default=Grade.KEPT)

    numbers = range(len(simulator.parts))
    alone = [worst(((one,),)) for one in numbers]
    # a second failure can make people move a database to where others reach it again: that heals nothing of the first
    doubles = Counter(
        max(alone[one], alone[other], worst(((one, other),), ((one,), (one, other)), ((other,), (one, other))))
        for one, other in combinations(numbers, 2)
    )
    return Counter(alone), doubles


def _grade(how: int, *, lossy: bool) -> Grade:
    return max(GRADES[how], Grade.BROKEN) if lossy else GRADES[how]


@pytest.mark.parametrize("seed", QUICK)
def test_assessment_of_a_random_cloud_counts_what_is_played(seed: int) -> None:
    """Every single and every double failure has the grade that playing it gives."""
    cloud = random_cloud(seed)
    found = assess_cloud(cloud)

    assert (+found.singles, +found.doubles) == played(cloud)
