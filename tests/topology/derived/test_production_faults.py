"""Which faults and scenarios can run on production, and what is suggested for the others."""

from pathlib import Path

import pytest

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from dr_drills.drills.scenarios.faults import FAULTS
from dr_drills.faults.effects import HOST_EFFECTS
from inventories.units import UNITS_BY_COMPONENT
from topology.derived.production_faults import (
    SCENARIO_FAULTS,
    TAKEOVER_SCENARIOS,
    find_drill_obstacle,
    find_fault_support,
    find_production_obstacle,
)
from topology.derived.service_units import SERVICE_UNITS
from topology.load import load_cloud
from topology.model import Cloud

ALTERNATIVES = {
    "api-outage": "site-network-loss",
    "both-active-lost": "test-failover",
    "carrier-loss": "city-partition",
    "clock-step": "primary-crash",
    "disk-full": "primary-crash",
    "one-line-cut": "city-partition",
    "slow-direct-line": "city-partition",
    "survivor-alone": "test-failover",
}


@pytest.fixture(scope="module")
def cloud() -> Cloud:
    return load_cloud(Path(__file__).parents[2] / "lab/serve/small_city.yaml")


def test_scenario_tables_match_the_scenario_files() -> None:
    """The topology package cannot read the scenario files, so it keeps a copy of what it needs."""
    scenarios = [one for one in map(load_named_scenario, list_scenario_names()) if one.faults]
    plans = {one.scenario: str(course.plan) for one in scenarios for course in one.recovery.courses}

    assert {one.scenario: tuple((f.fault, str(f.target)) for f in one.faults) for one in scenarios} == SCENARIO_FAULTS
    assert {name: plan for name, plan in plans.items() if plan in {"takeover", "city-failover"}} == TAKEOVER_SCENARIOS


def test_only_lab_scenarios_are_refused_and_their_alternatives_are_not(cloud: Cloud) -> None:
    """Site loss, partition and host crash run unchanged."""
    obstacles = {name: find_drill_obstacle(cloud, name) for name in list_scenario_names()}

    assert {name: one.alternative for name, one in obstacles.items() if one} == ALTERNATIVES
    assert not set(ALTERNATIVES.values()) & set(ALTERNATIVES)


def test_every_possible_fault_has_an_effect_and_expires_except_through_nova() -> None:
    """A fault that `validate` accepts is one that the injector can set."""
    possible = {(one.id, kind) for one in FAULTS for kind in one.kinds if find_fault_support(one.id, kind).is_possible}

    assert {fault for fault, _ in possible} == {*HOST_EFFECTS, "stop-server"}
    assert {pair for pair in possible if not find_fault_support(*pair).expires} == {("stop-server", "host")}
    assert find_fault_support("power", "feed").alternative == "site-power-loss"


def test_link_cut_is_possible_only_if_it_disconnects_its_sites(cloud: Cloud) -> None:
    """A parallel link, or a route through a third site, would carry the traffic that hosts cannot tell apart."""
    both = [("cut", "link", "north-south-one"), ("cut", "link", "north-south-two")]
    transit = cloud.model_copy(update={"links": tuple(one.model_copy(update={"transit": True}) for one in cloud.links)})

    assert find_production_obstacle(cloud, both) is None
    assert find_production_obstacle(cloud, both[:1])
    assert find_drill_obstacle(cloud, "one-line-cut", "north-away-two") is None
    assert (obstacle := find_production_obstacle(transit, both))
    assert obstacle.alternative == "site-network-loss"


def test_takeover_is_refused_only_under_faults(cloud: Cloud) -> None:
    """A real takeover injects nothing and must stay possible."""
    assert find_production_obstacle(cloud, [], ["takeover"]) is None
    assert find_production_obstacle(cloud, [("cut", "site", "north")], ["takeover"])
    assert find_production_obstacle(cloud, [("cut", "site", "north")], ["failover"]) is None


def test_service_units_cover_every_component() -> None:
    """A new component must not keep running while its host counts as powered off."""
    assert {f"{unit}.service" for units in UNITS_BY_COMPONENT.values() for unit in units} <= set(SERVICE_UNITS)
