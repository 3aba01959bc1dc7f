"""Validation of the target options of a drill."""

from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

import topology
from dr_drills.drills.failover_tools import choose_target_server
from dr_drills.drills.fault_environment import describe_spared_primaries
from dr_drills.drills.resolution import ResolutionContext, ResolvedScenario, TargetSelection, resolve_scenario
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.scenario import Scenario
from govcloud.errors import WrongUsage
from health.probes.patroni import parse_patroni_status
from tests.dr_drills.error_codes import raises_code
from topology.load import load_cloud


@pytest.mark.parametrize(
    ("scenario", "choice", "code", "detail"),
    [
        ("host-crash", TargetSelection(host="citizen-db-anxi-1"), "drill-target-unused", "host"),
        ("one-line-cut", TargetSelection(site="anxi"), "drill-target-unused", "site"),
        ("api-outage", TargetSelection(), "drill-target-missing", "site"),
        ("site-network-loss", TargetSelection(site="atlantis"), "drill-target-unknown", "atlantis"),
    ],
)
def test_missing_unknown_or_unused_target_is_refused(
    scenario: str, choice: TargetSelection, code: str, detail: str
) -> None:
    """A target option is never silently ignored."""
    cloud = load_cloud(Path(topology.__path__[0]) / "quanzhou.yaml")

    with raises_code(WrongUsage, code, detail):
        resolve_scenario(load_named_scenario(scenario), ResolutionContext(cloud, {}, {}, choice), "full")


ANY_HOST = """
scenario: one-host-lost
title: {zh: 任一主机宕机, en: Any one host goes down}
meaning: {zh: 指定的主机断电。, en: The host that is named loses its power.}
needs: [host]
faults: [{fault: power, target: host}]
recovery: {by: none}
expect: {outage: tier}
"""


def test_host_target_accepts_any_existing_host() -> None:
    """It need not be a database server, but an unknown name is refused."""
    cloud = load_cloud(Path(topology.__path__[0]) / "quanzhou.yaml")
    scenario = Scenario.model_validate(yaml.safe_load(ANY_HOST))
    there = ("quorum-anxi-1", "citizen-db-anxi-1")

    resolved = resolve_scenario(
        scenario, ResolutionContext(cloud, {}, {}, TargetSelection(host="quorum-anxi-1"), there), "full"
    )

    assert [fault.id for fault in resolved.faults] == ["power/host/quorum-anxi-1"]
    with raises_code(WrongUsage, "drill-target-unknown", "quorum-anxi-2"):
        resolve_scenario(
            scenario, ResolutionContext(cloud, {}, {}, TargetSelection(host="quorum-anxi-2"), there), "full"
        )


@pytest.mark.parametrize(("example", "site", "plans"), [("hangzhou", "platform", 0), ("cma", "first", 2)])
def test_host_failure_has_plans_between_sites_only_with_two_active_sites(example: str, site: str, plans: int) -> None:
    """With one active site, Patroni promotes a standby there and the drill only measures."""
    cloud = load_cloud(Path(topology.__path__[0]) / f"{example}.yaml")
    service = next(iter(cloud.of_kind("postgresql")))
    states, hosts = {service: SimpleNamespace(holder=site)}, {(service, site): "primary"}

    resolved = resolve_scenario(
        load_named_scenario("frozen-primary"), ResolutionContext(cloud, states, hosts, TargetSelection()), "full"
    )

    assert [fault.id for fault in resolved.faults] == ["freeze/host/primary"]
    assert len(resolved.courses + resolved.afterwards) == plans
    assert ResolvedScenario.parse(resolved.document()) == resolved


@pytest.mark.parametrize("second", [{"role": "primary"}, {"role": "replica", "sync_standby": True}, None])
def test_fault_targets_a_server_by_its_role_and_not_by_its_order(second: dict | None) -> None:
    """A fault on the first server, a plain replica, would pass without any failover."""
    statuses = {"one": {"role": "replica"}, "two": second}
    readings = {name: parse_patroni_status(status, datetime.now(UTC)) for name, status in statuses.items() if status}

    assert choose_target_server(["one", "two"], readings) == "two"


@pytest.mark.parametrize(("primary_site", "statements"), [("donghai", 0), ("anxi", 1)])
def test_loss_of_the_standbys_site_is_reported_as_no_test_of_a_failover(primary_site: str, statements: int) -> None:
    """A drill may name a fixed site, wherever the primary is on that day."""
    cloud, states = load_cloud(Path(topology.__path__[0]) / "quanzhou.yaml"), {"citizen-db": None}
    context = ResolutionContext(cloud, states, {}, TargetSelection(site="donghai"))
    resolved = resolve_scenario(load_named_scenario("site-network-loss"), context, "full")

    assert len(describe_spared_primaries(resolved, {"citizen-db": primary_site})) == statements
