"""The cost of an assessment, its growth with departments, and its accuracy on 1,000 random clouds."""

import time
from itertools import cycle
from math import log

import pytest

from tests.topology.assess.random_clouds import random_cloud
from tests.topology.assess.test_quanzhou import quanzhou
from tests.topology.assess.test_simulator import simulate_grades
from topology.assess.assessment import assess_cloud
from topology.assess.document import serialize_assessment
from topology.model import Cloud

pytestmark = [pytest.mark.slow, pytest.mark.bench]

CLOUDS, AT_ONCE = 1000, 100
ROUNDS = 3


def city(departments: int) -> Cloud:
    """Return Quanzhou with as many departments; one application of each hundredth has a number of servers of its own."""
    held = dict(quanzhou().departments)
    for number, (name, department) in zip(range(len(held), departments), cycle(quanzhou().departments.items())):
        applications = dict(department.applications)
        if number % 100 == 0:
            first = next(iter(applications))
            applications[first] = applications[first].model_copy(update={"count": 2 + number // 100})
        held[f"{name}-{number}"] = department.model_copy(update={"applications": applications})
    return quanzhou().model_copy(update={"departments": held})


def spent(cloud: Cloud) -> float:
    """Return the processor's seconds of one assessment with its document, the best of some rounds."""
    times = []
    for _ in range(ROUNDS):
        start = time.process_time()
        serialize_assessment(assess_cloud(cloud))
        times.append(time.process_time() - start)
    return min(times)


def test_assessment_of_200_departments_takes_less_than_two_seconds() -> None:
    """This covers every single and double failure of three sites, including the JSON document."""
    seconds = spent(city(200))

    print(f"200 departments: {seconds:.2f} s")
    assert seconds < 2


def test_assessment_grows_no_faster_than_n_log_n() -> None:
    """It is measured from 50 to 3,300 departments."""
    few, many = 50, 3300
    first, last = spent(city(few)), spent(city(many))

    print(f"{few} departments: {first:.2f} s, {many}: {last:.2f} s")
    assert last / first < many * log(many) / (few * log(few))


@pytest.mark.parametrize("first", range(0, CLOUDS, AT_ONCE))
def test_assessment_of_1000_random_clouds_matches_simulation(first: int) -> None:
    """Every single and double failure gets the grade that simulating it gives."""
    wrong = []
    for seed in range(first, first + AT_ONCE):
        found, cloud = assess_cloud(random_cloud(seed)), random_cloud(seed)
        if (+found.singles, +found.doubles) != simulate_grades(cloud):
            wrong.append(seed)

    assert wrong == []
