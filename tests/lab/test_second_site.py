"""Under `rpo: 0s`, PostgreSQL loses no acknowledged write when the two active sites are lost one after the other.

The soak test's checker is the ledger. To use a running lab, set GOVCLOUD_TEST_SMALL_CITY.
"""

import json
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB
from tests.soak.both_sites import cut_in_turn, verify_dr_site
from tests.soak.city import LabCity
from tests.soak.cluster import reset_handover_limit, review_diverged_copies, wait_for_roles
from tests.soak.load import READY_TIMEOUT_S, Load, LoadOptions, run_load
from tests.soak.soak import verify_all_servers, wait_for_status

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

RECORD_S = 10
"""By then the DR site has the record that commits wait for it. An earlier loss is settled when the sites return."""


@pytest.fixture
def load(small_city: DeployedCity, tmp_path: Path) -> Iterator[Load]:
    city = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    reset_handover_limit(city)
    with run_load(city, LoadOptions(scale=1, clients=4, rate=20)) as running:
        yield running


@pytest.fixture
def operator(small_city: DeployedCity, tmp_path: Path) -> OnCallOperator:
    people = create_approvers(tmp_path, small_city.path, ("li.na", "chen.jing"))
    return OnCallOperator(small_city.govcloud, small_city.path, people)


def read_reported_loss(home: Path, service: str = "records") -> int | None:
    reports = sorted(home.glob("**/drills/*/report.json"), key=lambda file: file.stat().st_mtime)
    incidents = [one["incident"] for file in reports if "incident" in (one := json.loads(file.read_text()))]
    return incidents[-1]["services"][service]["loss"]["transactions"]


def has_committed_since(load: Load, since: float, timeout_s: float) -> bool:
    return wait_until(lambda: any(one.sent_at > since for one in load.checker.list_acknowledgements()), timeout_s, 0.5)


def restore_health(load: Load) -> None:
    city = load.city
    print(city.run_govcloud("recover", "--yes").text)
    assert wait_for_status(city, READY_TIMEOUT_S, [], lambda: review_diverged_copies(city)) == []
    assert verify_all_servers(load) == []


@pytest.mark.parametrize("gap_s", [1, 10, 60])
@pytest.mark.parametrize("first", ["standby", "primary"])
def test_dr_site_is_promoted_without_loss_and_the_report_says_so(small_city, load, operator, first, gap_s) -> None:
    """Writes go on between the two losses, unless the second follows before a failover could."""
    city, roles = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    sites = [roles.standby.site, roles.primary.site][:: 1 if first == "standby" else -1]
    began = time.monotonic()
    with cut_in_turn(city, sites, gap_s):
        assert gap_s < RECORD_S or has_committed_since(load, began + 2, 1)
        assert verify_dr_site(load) == []
        for host in (roles.primary, roles.standby):
            city.power_off_host(host.name)
        operator.recover(1, *sites, signed=True)
        assert has_committed_since(load, time.monotonic(), 30)
        assert verify_dr_site(load) == []
        assert gap_s < RECORD_S or read_reported_loss(small_city.home) == 0
    restore_health(load)
    assert read_reported_loss(small_city.home) == 0
    print(f"{first} first, {gap_s} s: 0 of {len(load.checker.list_acknowledgements())} acknowledged writes lost")


def test_primary_without_a_partner_waits_until_a_second_person_approves(load, operator) -> None:
    """Only the two standbys are cut off, so etcd keeps its quorum. `status` names the way out."""
    city, roles = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    standbys = [host.name for host in city.database_hosts if host != roles.primary]
    try:
        for host in standbys:
            city.injector.inject("cut", "host", host)
        assert not has_committed_since(load, time.monotonic(), 20)
        assert "recover --alone" in city.run_govcloud("status", "--json").out

        replace(operator, options=("--alone",)).recover(1, signed=True)

        assert has_committed_since(load, time.monotonic(), 30)
    finally:
        for host in standbys:
            city.injector.heal("cut", "host", host)
    restore_health(load)


@pytest.mark.parametrize("survivor", ["standby", "dr"])
def test_survivor_waits_after_a_boot_until_recover_starts_it(small_city, load, operator, survivor) -> None:
    """It cannot know whether the other two sites have taken over from it meanwhile."""
    city, roles = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    (dr,) = (host for host in city.database_hosts if not host.active)
    last = dr if survivor == "dr" else roles.standby
    others = [host for host in city.database_hosts if host != last]
    sites = [host.site for host in others]
    with cut_in_turn(city, sites, 0):
        for host in others:
            city.power_off_host(host.name)
        operator.recover(1, *sites, signed=True)
        assert has_committed_since(load, time.monotonic(), 30)
        for state in ("off", "on"):
            small_city.govcloud.run("lab", "power", state, small_city.path, f"--host={last.name}")
        assert not has_committed_since(load, time.monotonic(), 70)

        operator.recover(1, *sites, signed=True)

        assert has_committed_since(load, time.monotonic(), 30)
    print(city.run_govcloud("recover", "--yes").text)
    assert wait_for_status(city, READY_TIMEOUT_S, [], lambda: review_diverged_copies(city)) == []
