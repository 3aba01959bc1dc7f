"""Reading a site's facts from a fake OpenStack, including error responses."""

import os
import re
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
    RuleTemplate,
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
    """Write a clouds.yaml for the site and return its entries; call `write_clouds_yaml` after changing them."""
    auth = {"auth_url": f"{site.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    auth |= {"user_domain_name": "Default", "project_domain_name": "Default"}
    monkeypatch.setattr("health.preflight.survey.find_access_source", lambda *_: town.seen("10.250.0.7"))
    clouds = {"east": {"auth": auth, "region_name": "east"}}
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    write_clouds_yaml(clouds)
    return clouds


def write_clouds_yaml(clouds: dict[str, Any]) -> None:
    Path(os.environ["OS_CLIENT_CONFIG_FILE"]).write_text(yaml.safe_dump({"clouds": clouds}))


def read(topology: dict[str, Any] | None = None, *fact_names: str) -> SiteFacts:
    return read_site(town.needs(topology), fact_names or FACT_QUERIES, {}, bundle=True)


def verdicts(facts: SiteFacts, topology: dict[str, Any] | None = None) -> dict[str, Verdict]:
    needs = town.needs(topology)
    return {check.id: evaluate_check(check, needs, facts).verdict for check in CHECKS if check.reads}


def test_survey_reads_every_fact(site: FakeSite, entries: Any) -> None:
    """It sends only GET requests."""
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
    assert require_fact(facts.remaining_quota) == {
        "network": 99,
        "subnet": 99,
        "security_group": 99,
        "security_group_rule": -1,
    }
    assert require_fact(facts.free_capacity) == (FreeCapacity(60, 64512, 800, "h1", 900),)
    assert require_fact(facts.hosts) == (ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=False))
    assert require_fact(facts.pools) == (CinderPool("lvm", 95.5),)
    assert require_fact(facts.hypervisors) == frozenset({"QEMU"})
    assert [image.name for image in require_fact(facts.images)] == ["debian"]
    assert {request.method for request in site.seen} == {"GET"}


def test_survey_reads_physical_networks_from_agents(site: FakeSite, entries: Any) -> None:
    """Most sites lack the segment range extension, which is not an error."""
    topology = {"sites/east/external": {}}
    assert require_fact(read(topology, "physical").physical) == PhysicalNetworks(frozenset({"physnet1"}))

    ranges = [{"network_type": "vlan", "physical_network": "trunk", "minimum": 100, "maximum": 200}]
    stock_site.instead(site, "/network/v2.0/network-segment-ranges", answer(200, {"network_segment_ranges": ranges}))
    assert require_fact(read(topology, "physical").physical).vlans == {"trunk": ((100, 200),)}


def test_survey_detects_subnets_routed_without_nat(site: FakeSite, entries: Any) -> None:
    """Such a subnet conflicts with the cloud's own address range."""
    router = {"id": "r1", "external_gateway_info": {"enable_snat": False}}
    stock_site.instead(site, "/network/v2.0/routers", answer(200, {"routers": [router]}))
    ports = {"ports": [{"device_id": "r1", "fixed_ips": [{"subnet_id": "sub-2"}]}]}
    stock_site.instead(site, "/network/v2.0/ports", answer(200, ports))
    facts = read()
    assert [subnet.without_nat for subnet in require_fact(facts.subnets)] == [True, True]
    assert verdicts(facts)["P05"] is Verdict.FAIL


def test_survey_takes_only_the_query_from_paging_links(site: FakeSite, entries: Any) -> None:
    """The token is not sent to the address that a service behind a proxy puts into its links."""
    elsewhere = FakeSite()
    first = {"roles": [{"name": "a"}], "links": {"next": f"{elsewhere.url}/v3/roles?marker=a"}}
    site._replies["GET", "/identity/v3/roles"] = [answer(200, first), answer(200, {"roles": [{"name": "b"}]})]
    roles = read(None, "roles").roles
    elsewhere.close()
    assert (roles, elsewhere.seen) == (frozenset({"a", "b"}), [])
    assert site.requests()[-1] == "GET /identity/v3/roles?marker=a"


def test_rate_limited_query_is_repeated(site: FakeSite, entries: Any) -> None:
    """The answer after the pause counts."""
    site._replies["GET", "/identity/v3/roles"].insert(0, answer(429, {"message": "slow down"}))
    assert "member" in require_fact(read(None, "roles").roles)


@pytest.mark.parametrize(
    ("fact", "path"), [("segments", "network-segment-ranges"), ("rule_templates", "default-security-group-rules")]
)
def test_only_404_means_that_an_extension_is_missing(site: FakeSite, entries: Any, fact: str, path: str) -> None:
    """Any other error leaves the fact unknown."""
    assert getattr(read(None, fact), fact) is None
    stock_site.instead(site, f"/network/v2.0/{path}", answer(503, {"message": "busy"}))
    assert isinstance(getattr(read(None, fact), fact), SiteUnreachable)


def test_survey_reads_the_templates_for_new_security_groups(site: FakeSite, entries: Any) -> None:
    """Templates that apply only to a project's default group are left out."""
    rule = {"direction": "egress", "ethertype": "IPv4", "used_in_non_default_sg": True, "remote_ip_prefix": "0.0.0.0/0"}
    rules = [rule, {**rule, "used_in_non_default_sg": False}, {**rule, "direction": "ingress", "protocol": "icmp"}]
    reply = answer(200, {"default_security_group_rules": rules})
    stock_site.instead(site, "/network/v2.0/default-security-group-rules", reply)
    assert read(None, "rule_templates").rule_templates == (
        RuleTemplate("egress", is_ipv4=True),
        RuleTemplate("ingress", is_ipv4=True, restriction="icmp"),
    )


def test_disabled_compute_hosts_offer_no_capacity(site: FakeSite, entries: Any) -> None:
    """Placement still lists them, with a trait."""
    provider = stock_site.ANSWERS["/placement/allocation_candidates"]["provider_summaries"]["rp-1"]
    summaries = {"rp-1": {**provider, "traits": ["COMPUTE_STATUS_DISABLED"]}}
    stock_site.instead(site, "/placement/allocation_candidates", answer(200, {"provider_summaries": summaries}))
    assert read(None, "free_capacity").free_capacity == ()


@pytest.mark.parametrize(("zone", "pools"), [("az1", ["a@lvm#p"]), ("az3", [])])
def test_only_pools_of_the_volume_zone_count(site: FakeSite, entries: Any, zone: str, pools: list[str]) -> None:
    """A zone without a volume service has none."""
    services = [{"host": "a@lvm", "zone": "az1"}, {"host": "b@lvm", "zone": "az2"}]
    site.on("GET", "/block-storage/os-services", answer(200, {"services": services}))
    listed = {"pools": [{"name": "a@lvm#p"}, {"name": "b@lvm#p"}]}
    stock_site.instead(site, "/block-storage/scheduler-stats/get_pools", answer(200, listed))
    assert [pool.name for pool in require_fact(read({"sites/east/volume_zone": zone}, "pools").pools)] == pools


@pytest.mark.parametrize(("topology", "domain"), [({}, "default"), ({"sites/east/domain": "gov"}, "d1")])
@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # openstacksdk warns of its own calls
def test_names_are_looked_up_where_they_will_be_created(
    site: FakeSite, entries: Any, topology: Any, domain: str
) -> None:
    """The domain of the administrator's own project does not matter."""
    site.domain = "admin_domain"
    domains = [{"id": "d1", "name": "gov", "enabled": True}]
    site.on("GET", "/identity/v3/domains", answer(200, {"domains": domains}))
    assert read(topology, "taken", "has_domain").has_domain is True
    assert f"GET /identity/v3/projects?domain_id={domain}" in site.requests()


def test_network_service_503_makes_its_checks_unknown(site: FakeSite, entries: Any) -> None:
    """The other checks are still evaluated."""
    for path in ("/network/", "/network/v2.0/networks", "/network/v2.0/subnets"):
        stock_site.instead(site, path, answer(503, {"message": "no tenant network is available"}))
    facts = read()
    by_check = verdicts(facts)
    assert {check for check, verdict in by_check.items() if verdict is Verdict.UNKNOWN} == {"P02", "P04", "P05", "P15"}
    assert isinstance(facts.networks, SiteUnreachable)
    assert re.fullmatch("network .*503: no tenant network is available", facts.networks.what.en)


def test_missing_block_storage_is_reported_once(site: FakeSite, entries: Any) -> None:
    """The service check reports it, and the volume check does not."""
    del site.services["block-storage"]
    facts, needs = read(), town.needs()
    problems = [
        (check.id, problem.observed.en) for check in CHECKS for problem in evaluate_check(check, needs, facts).problems
    ]
    assert [check for check, observed in problems if "block-storage" in observed] == ["P02"]


def test_survey_counts_the_remaining_tenant_networks(site: FakeSite, entries: Any) -> None:
    """The number is known only if Neutron has the segment range extension."""
    assert read(None, "segments").segments is None
    segment_range = {
        "network_type": "vxlan",
        "physical_network": None,
        "minimum": 1,
        "maximum": 5,
        "used": {"1": "p", "4": "p"},
    }
    reply = answer(200, {"network_segment_ranges": [segment_range]})
    stock_site.instead(site, "/network/v2.0/network-segment-ranges", reply)
    assert read(None, "segments").segments == 3


def test_query_denied_by_policy_makes_its_check_unknown(site: FakeSite, entries: Any) -> None:
    """An account that cannot list compute hosts learns nothing about them."""
    stock_site.instead(site, "/compute/os-services", answer(403, {"forbidden": {"message": "Policy does not allow"}}))
    facts = read(None, "hosts")
    assert isinstance(facts.hosts, OutsideFailed)
    assert verdicts(facts)["P07"] is Verdict.UNKNOWN


def test_survey_waits_up_to_the_sites_api_limit(site: FakeSite, entries: Any) -> None:
    """After a timeout, the fix names the limit to raise."""
    site.login_seconds = 1.2
    facts = read({"sites/east/limits": {"api": "3s"}}, "roles")
    assert require_fact(facts.login).seconds >= 1.2

    started = time.monotonic()
    facts = read({"sites/east/limits": {"api": "1s"}}, "roles")
    assert time.monotonic() - started < 3
    assert isinstance(facts.login, SiteUnreachable)
    assert site.url.removeprefix("http://") in facts.login.what.en
    assert "limits: {api: " in facts.login.fix.en


def test_sites_that_share_a_keystone_are_detected(entries: Any) -> None:
    """Two clouds.yaml entries with the same URL are the same Keystone."""
    assert read(None, "roles").keystone_sharing_sites == ()
    write_clouds_yaml({**entries, "west": entries["east"]})
    assert read(None, "roles").keystone_sharing_sites == ("west",)


def test_missing_clouds_yaml_entry_fails_the_login_check(entries: Any) -> None:
    """The site is not reported as unreachable."""
    write_clouds_yaml({"west": entries["east"]})
    facts = read(None, "roles")
    assert isinstance(facts.login, InputInvalid)
    assert verdicts(facts)["P01"] is Verdict.FAIL


def test_wrong_password_fails_the_login_check(site: FakeSite, entries: Any) -> None:
    """A rejected login is a failure rather than unknown."""
    site.login_status = 401
    facts = read(None, "roles")
    assert isinstance(facts.login, GovcloudError)
    assert verdicts(facts)["P01"] is Verdict.FAIL


def test_rate_limited_login_is_unknown(site: FakeSite, entries: Any) -> None:
    """Nothing is wrong with the account."""
    site.login_status = 429
    assert verdicts(read(None, "roles"))["P01"] is Verdict.UNKNOWN


def test_certificate_from_an_unknown_ca_fails_the_login_check(entries: Any, tmp_path: Path) -> None:
    """The fix names the `cacert` setting, with which the login succeeds."""
    tls, authority = secured(tmp_path)
    site = stock_site.stock_site(tls)
    entries["east"]["auth"]["auth_url"] = f"{site.url}/identity/v3"
    write_clouds_yaml(entries)
    facts = read(None, "roles")
    write_clouds_yaml({"east": {**entries["east"], "cacert": str(authority)}})
    trusted = read(None, "roles")
    site.close()
    assert isinstance(facts.login, OutsideFailed)
    assert "cacert" in facts.login.fix.en
    assert verdicts(facts)["P01"] is Verdict.FAIL
    assert require_fact(trusted.login).roles == frozenset({"admin"})


def test_unreachable_site_makes_every_check_unknown(site: FakeSite, entries: Any) -> None:
    """No check passes or fails."""
    site.close()
    assert set(verdicts(read()).values()) == {Verdict.UNKNOWN}


def test_pool_that_several_hosts_report_counts_once(site: FakeSite, entries: Any) -> None:
    places = {
        "a@rbd#rbd": "ceph:volumes",
        "b@rbd#rbd": "ceph:volumes",
        "a@ssd#rbd": "ceph:ssd",
        "a@lvm#p": None,
        "b@lvm#p": None,
    }
    pools = [{"name": name, "capabilities": {"location_info": place}} for name, place in places.items()]
    stock_site.instead(site, "/block-storage/scheduler-stats/get_pools", answer(200, {"pools": pools}))
    assert len(require_fact(read(None, "pools").pools)) == 4


def test_volume_types_are_read_only_if_one_is_named(site: FakeSite, entries: Any) -> None:
    assert read(None, "volume_types").volume_types == {}
    stock_site.instead(site, "/block-storage/types", answer(200, {"volume_types": [{"id": "t1", "name": "ssd"}]}))
    assert read({"sites/east/volume_type": "ssd"}, "volume_types").volume_types == {"t1": "ssd"}


def test_settings_are_suggested_from_what_the_site_has(site: FakeSite, entries: Any) -> None:
    """Our own flavors say nothing about the site, and a setting that the topology has is not suggested."""
    pages = {"hw:mem_page_size": "large"}
    flavors = [{"extra_specs": pages}, {"extra_specs": pages | {"a": "b"}}, {"description": "govcloud a.b.foundation"}]
    subnets = [{"dns_nameservers": one} for one in ([], [], [], ["10.0.0.1"], ["10.0.0.2"], ["10.0.0.2"])]
    for path, body in {
        "/compute/flavors/detail": {"flavors": flavors},
        "/network/v2.0/subnets": {"subnets": subnets},
        "/block-storage/types": {"volume_types": [{"name": "ssd"}, {"name": "luks"}]},
    }.items():
        stock_site.instead(site, path, answer(200, body))
    found = read(None, "conventions").conventions

    types, specs, resolvers = (one.observed.en for one in town.result("P15", town.needs(), conventions=found).findings)

    assert "luks, ssd" in types
    assert specs.endswith('sites.east.flavor_properties: {"hw:mem_page_size": "large"}')
    assert resolvers.endswith("sites.east.dns_servers: [10.0.0.2]")
    chosen = {"volume_type": "ssd", "flavor_properties": pages, "dns_servers": ["10.0.0.9"]}
    needs = town.needs({f"sites/east/{key}": value for key, value in chosen.items()})
    assert not town.result("P15", needs, conventions=found).findings
