"""Tests that the assessment agrees with an independent server-by-server simulation."""

from collections import Counter
from itertools import combinations

import pytest

from tests.topology.assess.random_clouds import random_cloud
from tests.topology.assess.simulator import AUTOMATIC, DOWN, MANUAL, UNKNOWN, FailureHistory, Simulator
from topology.assess.assessment import assess_cloud
from topology.assess.grading import Grade
from topology.model import Cloud

QUICK, ALL = range(40), range(1000)
GRADES = {AUTOMATIC: Grade.KEPT, MANUAL: Grade.PERSON, UNKNOWN: Grade.UNKNOWN, DOWN: Grade.DOWN}


def simulate_grades(
    cloud: Cloud, build_simulator: type[Simulator] = Simulator
) -> tuple[Counter[Grade], Counter[Grade]]:
    """Return the number of single and of double failures per grade, simulating each in every order."""
    simulator = build_simulator(cloud)
    owners = dict.fromkeys(server.owner for server in simulator.servers)
    assessed = [o for o in owners if o not in cloud.services or cloud.services[o].kind != "etcd"]
    assessed = [o for o in assessed if all(survival < UNKNOWN for survival, _ in simulator.predict_outcomes(o, ((),)))]
    strict = cloud.tiers["only"].rpo == 0

    def worst(*histories: FailureHistory) -> Grade:
        predict_outcomes = {
            outcome
            for owner in assessed
            for history in histories
            for outcome in simulator.predict_outcomes(owner, history)
        }
        return max(
            (_grade(survival, lossy=lossy and strict) for survival, lossy in predict_outcomes), default=Grade.KEPT
        )

    numbers = range(len(simulator.parts))
    alone = [worst(((one,),)) for one in numbers]
    # A second failure can prompt an operator to move the database, but the first failure's grade still counts.
    doubles = Counter(
        max(alone[one], alone[other], worst(((one, other),), ((one,), (one, other)), ((other,), (one, other))))
        for one, other in combinations(numbers, 2)
    )
    return Counter(alone), doubles


def _grade(survival: int, *, lossy: bool) -> Grade:
    return max(GRADES[survival], Grade.BROKEN) if lossy else GRADES[survival]


@pytest.mark.parametrize("seed", QUICK)
def test_assessment_of_a_random_cloud_matches_the_simulation(seed: int) -> None:
    """The numbers of single and double failures per grade are equal."""
    cloud = random_cloud(seed)
    assessment = assess_cloud(cloud)

    assert (+assessment.singles, +assessment.doubles) == simulate_grades(cloud)
