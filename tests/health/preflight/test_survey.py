"""The reader against a local OpenStack: what it learns, and what it makes of bad answers."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from health.preflight.check import evaluate_check
from health.preflight.facts import (
    ApiVersion,
    CinderPool,
    ComputeHost,
    FreeCapacity,
    PhysicalNetworks,
    SiteFacts,
    TakenName,
    require_fact,
)
from health.preflight.queries import FACT_QUERIES
from health.preflight.registry import CHECKS
from health.preflight.survey import read_site
from health.verdicts import Verdict
from tests.health.preflight import stock_site, town
from tests.stacks.engine.openstack.certificates import secured
from tests.stacks.engine.openstack.fake_site import FakeSite, answer


@pytest.fixture
def site() -> Iterator[FakeSite]:
    fake = stock_site.stock_site()
    yield fake
    fake.close()


@pytest.fixture
def entries(site: FakeSite, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Let clouds.yaml name the site; a change counts once it is written with `write`."""
    auth = {"auth_url": f"{site.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    auth |= {"user_domain_name": "Default", "project_domain_name": "Default"}
    monkeypatch.setattr("health.preflight.survey.find_access_source", lambda *_: town.seen("10.250.0.7"))
    clouds = {"east": {"auth": auth, "region_name": "east"}}
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    write(clouds)
    return clouds


def write(clouds: dict[str, Any]) -> None:
    Path(os.environ["OS_CLIENT_CONFIG_FILE"]).write_text(yaml.safe_dump({"clouds": clouds}))


def read(topology: dict[str, Any] | None = None, *questions: str) -> SiteFacts:
    return read_site(town.needs(topology), questions or FACT_QUERIES, {}, bundle=True)


def verdicts(facts: SiteFacts, topology: dict[str, Any] | None = None) -> dict[str, Verdict]:
    needs = town.needs(topology)
    return {check.id: evaluate_check(check, needs, facts).verdict for check in CHECKS if check.reads}


def test_reader_learns_every_fact(site: FakeSite, entries: Any) -> None:
    """Each question fills its fact; nothing but GET is sent."""
    facts = read({"sites/east/images": {"debian-12": "debian"}})
    login = require_fact(facts.login)
    assert (login.roles, login.region, login.regions) == (frozenset({"admin"}), "east", ("east",))
    assert require_fact(facts.services) == {
        "identity": ApiVersion((3, 14)),
        "network": ApiVersion((2, 0)),
        "image": ApiVersion((2, 16)),
        "compute": ApiVersion((2, 1), (2, 93)),
        "block-storage": ApiVersion((3, 0), (3, 70)),
    }
    assert [(net.id, net.external, net.kind, net.physical) for net in require_fact(facts.networks)] == [
        ("net-1", True, "flat", "physnet1")
    ]
    assert [(subnet.id, subnet.without_nat) for subnet in require_fact(facts.subnets)] == [
        ("sub-1", True),
        ("sub-2", False),
    ]
    assert require_fact(facts.addresses) == {"net-1": 1}
    assert require_fact(facts.taken) == (
        TakenName("project", "admin", "Bootstrap project"),
        TakenName("flavor", "m1.small"),
    )
    assert require_fact(facts.allowance) == {
        "network": 99,
        "subnet": 99,
        "security_group": 99,
        "security_group_rule": -1,
    }
    assert require_fact(facts.rooms) == (FreeCapacity(60, 64512, 800),)
    assert require_fact(facts.hosts) == (ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=False))
    assert require_fact(facts.pools) == (CinderPool("lvm", 95.5),)
    assert require_fact(facts.hypervisors) == frozenset({"QEMU"})
    assert [image.name for image in require_fact(facts.images)] == ["debian"]
    assert {seen.method for seen in site.seen} == {"GET"}


def test_reader_learns_physical_networks_of_agents(site: FakeSite, entries: Any) -> None:
    """The extension with the ranges is missing on most sites, which is no failure."""
    topology = {"sites/east/external": {}}
    assert require_fact(read(topology, "physical").physical) == PhysicalNetworks(frozenset({"physnet1"}))

    ranges = [{"network_type": "vlan", "physical_network": "trunk", "minimum": 100, "maximum": 200}]
    stock_site.instead(site, "/network/v2.0/network-segment-ranges", answer(200, {"network_segment_ranges": ranges}))
    assert require_fact(read(topology, "physical").physical).vlans == {"trunk": ((100, 200),)}


def test_reader_tells_subnets_that_are_routed_without_translation(site: FakeSite, entries: Any) -> None:
    """Another cloud's range is in use for everybody where its router does not hide it."""
    router = {"id": "r1", "external_gateway_info": {"enable_snat": False}}
    stock_site.instead(site, "/network/v2.0/routers", answer(200, {"routers": [router]}))
    ports = {"ports": [{"device_id": "r1", "fixed_ips": [{"subnet_id": "sub-2"}]}]}
    stock_site.instead(site, "/network/v2.0/ports", answer(200, ports))
    facts = read()
    assert [subnet.without_nat for subnet in require_fact(facts.subnets)] == [True, True]
    assert verdicts(facts)["P05"] is Verdict.FAIL


def test_reader_follows_pages(site: FakeSite, entries: Any) -> None:
    """A role on the second page is there."""
    following = {"next": f"{site.url}/identity/v3/roles2"}
    stock_site.instead(site, "/identity/v3/roles", answer(200, {"roles": [{"name": "a"}], "links": following}))
    stock_site.instead(site, "/identity/v3/roles2", answer(200, {"roles": [{"name": "b"}], "links": {"next": None}}))
    assert read(None, "roles").roles == frozenset({"a", "b"})


def test_reader_of_a_busy_network_service_leaves_it_unknown(site: FakeSite, entries: Any) -> None:
    """A 503 is no pass for what it was to tell, and the other checks go on."""
    for path in ("/network/", "/network/v2.0/networks", "/network/v2.0/subnets"):
        stock_site.instead(site, path, answer(503, {"message": "no tenant network is available"}))
    facts = read()
    found = verdicts(facts)
    assert {check for check, verdict in found.items() if verdict is Verdict.UNKNOWN} == {"P02", "P04", "P05"}
    assert isinstance(facts.networks, SiteUnreachable)
    assert facts.networks.what.en == "network answers 503: no tenant network is available"


def test_reader_of_a_site_without_block_storage_says_so_once(site: FakeSite, entries: Any) -> None:
    """The check of services does; that of volumes stays silent."""
    del site.services["block-storage"]
    facts, needs = read(), town.needs()
    told = [
        (check.id, remark.observed.en) for check in CHECKS for remark in evaluate_check(check, needs, facts).problems
    ]
    assert [row for row in told if "block-storage" in row[1]] == [("P02", "the catalogue has no block-storage")]


def test_reader_counts_the_tenant_networks_that_are_left(site: FakeSite, entries: Any) -> None:
    """Neutron tells it where its ranges of segments can be managed, and nowhere else."""
    assert read(None, "segments").segments is None
    one = {"network_type": "vxlan", "physical_network": None, "minimum": 1, "maximum": 5, "used": {"1": "p", "4": "p"}}
    reply = answer(200, {"network_segment_ranges": [one]})
    stock_site.instead(site, "/network/v2.0/network-segment-ranges", reply)
    assert read(None, "segments").segments == 3


def test_reader_refused_by_a_policy_says_so(site: FakeSite, entries: Any) -> None:
    """An account that may not list compute hosts proves nothing about them."""
    stock_site.instead(site, "/compute/os-services", answer(403, {"forbidden": {"message": "Policy does not allow"}}))
    facts = read(None, "hosts")
    assert isinstance(facts.hosts, OutsideFailed)
    assert verdicts(facts)["P07"] is Verdict.UNKNOWN


def test_reader_of_a_slow_site_waits_as_long_as_its_limit(site: FakeSite, entries: Any) -> None:
    """Within the limit it is slow, beyond it the message names the limit to raise."""
    site.login_seconds = 1.2
    facts = read({"sites/east/limits": {"api": "3s"}}, "roles")
    assert require_fact(facts.login).seconds >= 1.2

    began = time.monotonic()
    facts = read({"sites/east/limits": {"api": "1s"}}, "roles")
    assert time.monotonic() - began < 3
    assert isinstance(facts.login, SiteUnreachable)
    assert site.url.removeprefix("http://") in facts.login.what.en
    assert "limits: {api: " in facts.login.fix.en


def test_reader_of_two_sites_with_one_keystone_names_the_other(entries: Any) -> None:
    """The same address under another entry is the same Keystone."""
    assert read(None, "roles").twins == ()
    write({**entries, "west": entries["east"]})
    assert read(None, "roles").twins == ("west",)


def test_reader_without_an_entry_fails(entries: Any) -> None:
    """It is not the site that is silent: its entry is not there."""
    write({"west": entries["east"]})
    facts = read(None, "roles")
    assert isinstance(facts.login, InputInvalid)
    assert verdicts(facts)["P01"] is Verdict.FAIL


def test_reader_with_a_wrong_password_fails(site: FakeSite, entries: Any) -> None:
    """Keystone's refusal is an answer."""
    site.login_status = 401
    facts = read(None, "roles")
    assert isinstance(facts.login, GovcloudError)
    assert verdicts(facts)["P01"] is Verdict.FAIL


def test_reader_of_a_certificate_of_an_unknown_authority_fails(entries: Any, tmp_path: Path) -> None:
    """The site is there; the message names the setting that makes its authority known."""
    tls, authority = secured(tmp_path)
    site = stock_site.stock_site(tls)
    entries["east"]["auth"]["auth_url"] = f"{site.url}/identity/v3"
    write(entries)
    facts = read(None, "roles")
    write({"east": {**entries["east"], "cacert": str(authority)}})
    trusted = read(None, "roles")
    site.close()
    assert isinstance(facts.login, OutsideFailed)
    assert "cacert" in facts.login.fix.en
    assert verdicts(facts)["P01"] is Verdict.FAIL
    assert require_fact(trusted.login).roles == frozenset({"admin"})


def test_reader_of_a_dead_site_leaves_all_unknown(site: FakeSite, entries: Any) -> None:
    """Nothing listens: no verdict but unknown."""
    site.close()
    assert set(verdicts(read()).values()) == {Verdict.UNKNOWN}
