"""The preflight check of the sources and targets of whole servers."""

import re
from dataclasses import replace

import pytest

from health.preflight import copy_queries
from health.preflight.check import evaluate_check
from health.preflight.checks.whole_servers import COPY_CHECK
from health.preflight.preflight import requirements_by_site
from tests.health.copied_town import FIRST, SECOND, CopiedTown
from tests.health.preflight.town import BASELINE
from tests.topology.estate_town import DECLARED_SERVERS, REGISTRY


class PreflightTown(CopiedTown):
    """FIRST has volumes of 10 and 90 GB, and SECOND a root disk of 20 GB. Others use 1 of each quota."""

    def __init__(self, folder, monkeypatch):
        super().__init__(folder, monkeypatch)
        self.limits, self.used = {}, {}
        monkeypatch.setattr(copy_queries, "connect_to_site", self.connect)
        monkeypatch.setattr(copy_queries, "read_quota", self.read_quota)
        flavor = {"vcpus": 4, "ram": 8192, "disk": 20}
        self.east.add("servers", id=FIRST, flavor=flavor, image="")
        self.east.add("servers", id=SECOND, flavor=flavor, image={"id": "kylin"})
        for size in (10, 90):
            self.east.add("volumes", size=size, attachments=[{"server_id": FIRST}])
        for site in (self.east, self.west):
            site.add("networks", name="transfer")
            site.add("images", name="debian")
            site.add("flavors", name="small", vcpus=1, ram=1024)
            site.rows["auth"]["projects"] = {}
            site.answer = self._answer_with_projects(site.answer)
        self.projects = [{"id": "a" * 32}]

    def _answer_with_projects(self, answer):
        return lambda method, name, *rest: (
            {"projects": self.projects} if name == "auth" else answer(method, name, *rest)
        )

    def read_quota(self, _api, *, with_volumes):
        names = ("instances", "cores", "ram", "volumes", "snapshots", "gigabytes")
        return [(name, self.limits.get(name, -1), self.used.get(name, 1)) for name in names]

    def check(self, site):
        needs = requirements_by_site(self.open().build_workspace())[site]
        return evaluate_check(COPY_CHECK, needs, replace(BASELINE, copies=copy_queries.read_copy_facts(needs)))

    def ask_for_quota(self, site):
        """Return the limits that the check asks for if all are 1."""
        self.limits = dict.fromkeys(("instances", "cores", "ram", "volumes", "snapshots", "gigabytes"), 1)
        (problem,) = self.check(site).problems
        assert re.fullmatch(r"openstack quota set( --\w+ \d+)+ operator", problem.site_request.en)
        return {name: int(limit) for name, limit in re.findall(r"--(\w+) (\d+)", problem.site_request.en)}


@pytest.fixture
def town(tmp_path, monkeypatch):
    return PreflightTown(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("site", "needed"),
    [
        ("east", {"instances": 1, "cores": 1, "ram": 1024, "volumes": 3, "snapshots": 6, "gigabytes": 360}),
        ("west", {"instances": 4, "cores": 10, "ram": 18432, "volumes": 6, "snapshots": 69, "gigabytes": 3000}),
    ],
)
def test_suggested_quota_is_exactly_enough(town, site, needed):
    """A week is at most 23 points, with the one being made."""
    asked = town.ask_for_quota(site)
    assert asked == {name: amount + 1 for name, amount in needed.items()}

    town.limits = asked
    assert town.check(site).verdict == "pass"
    town.limits = asked | {"gigabytes": asked["gigabytes"] - 1}
    assert town.check(site).verdict == "fail"


def test_existing_points_are_not_counted_twice(town):
    before = town.ask_for_quota("west")
    town.add_point(FIRST, 10)
    town.used = {"volumes": 3, "snapshots": 3, "gigabytes": 5}

    assert town.ask_for_quota("west") == before


@pytest.mark.parametrize(
    ("damage", "observed"),
    [
        (lambda town: town.east.rows["flavors"].clear(), "small"),
        (lambda town: town.east.add("networks", name="transfer"), "transfer"),
        (lambda town: town.projects.clear(), "a" * 32),
        (lambda town: town.east.rows["servers"].pop(SECOND), SECOND),
        (lambda town: setattr(town.east, "has_volumes", lambda: False), "block-storage"),
    ],
)
def test_each_missing_thing_fails_without_stopping_a_deployment(town, damage, observed):
    assert town.check("east").verdict == "pass"
    damage(town)
    (problem,) = town.check("east").problems

    assert (problem.verdict, problem.stops_deploy, observed in problem.observed.en) == ("fail", False, True)


def test_target_is_unknown_while_its_source_is_unreachable(town):
    town.lost.add("east")

    assert town.check("west").verdict == "unknown"


def test_what_the_deployment_will_create_counts_as_resolved(town):
    movers = {"network": "oldtown-extranet", "image": "debian", "flavor": "oldtown-2c-4g-10d"}
    town.change(DECLARED_SERVERS, {"sites.west.movers": movers, f"{REGISTRY}.protect": None})
    asked = town.ask_for_quota("west")

    assert (asked["cores"] - 1, asked["gigabytes"] - 1) == (
        2 * (asked["instances"] - 1),
        250 * (asked["instances"] - 3),
    )
