"""Preflight at a real site: its findings, its trial server, and that it leaves nothing behind."""

import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

import topology
from stacks.edges import edge_vlans
from tests.lab import census, town
from tests.lab.command import CommandResult, Govcloud
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB, active_sites

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(600)]
WAITING = "waiting until 1 new server"


class PreflightSite:
    """A city that is not built yet, at one site of the lab."""

    def __init__(self, folder: Path, lab: TestCity) -> None:
        self.site = active_sites(lab.cloud)[0]
        self.govcloud = Govcloud(folder / "home", lab.clouds_yaml)
        self.connection = census.connect(lab.cloud.sites[self.site].openstack, lab.clouds_yaml)
        self.before = census.take(self.connection)
        self.path = folder / "city.yaml"
        shutil.copytree(Path(topology.__path__[0]) / "images", folder / "images")
        content = town.topology("flighttown", lab.cloud, (self.site,), {"bureau": town.department("plain")})
        content["zones"] = {name: zone.model_dump(mode="json") for name, zone in lab.cloud.zones.items()}
        content["images"] = {"flighttown-a": {"file": "images/debian-12.yaml"}}
        placed = {"kind": "repository", "department": "bureau", "placement": {self.site: 1}, "image": "flighttown-a"}
        content["services"] = {"packages": placed}
        self.content = content
        self.write(content)

    def write(self, content: town.Topology) -> None:
        self.path.write_text(yaml.safe_dump(content), encoding="utf-8")

    def verdicts(self, ended: CommandResult) -> dict[str, str]:
        return {check: row["verdict"] for check, row in ended.document["sites"][self.site].items()}

    def list_leftovers(self) -> list[str]:
        """Return what is at the site that was not there before."""
        more = census.minus(census.take(self.connection), self.before)
        return [f"{kind}: {name}" for kind, names in more.items() for name in names]


@pytest.fixture
def flight(testcity: TestCity, tmp_path: Path) -> PreflightSite:
    return PreflightSite(tmp_path, testcity)


def test_preflight_passes_on_a_lab_site(flight: PreflightSite) -> None:
    """P04 is unknown because Neutron lists no physical network; P10 depends on this machine."""
    found = flight.verdicts(flight.govcloud.run("preflight", flight.path, "--json", expect=None))
    del found["P10"]
    assert {check for check, verdict in found.items() if verdict != "pass"} == {"P04"}
    assert found["P04"] == "unknown"
    assert flight.list_leftovers() == []


def test_deploy_with_a_used_vlan_is_refused_before_any_change(flight: PreflightSite) -> None:
    """Preflight names the conflicting network; deploy does too, exits with 4 and creates nothing."""
    (vlan,) = edge_vlans("flighttown", ["edge"]).values()
    segment = {"provider_network_type": "vlan", "provider_physical_network": "public"}
    taken = flight.connection.network.create_network(name="office", provider_segmentation_id=vlan, **segment)
    try:
        found = flight.govcloud.run("preflight", flight.path, "--json", expect=1).document["sites"][flight.site]["P04"]
        assert found["verdict"] == "fail"
        assert "network office" in found["remarks"][0]["there"]["en"]

        ended = flight.govcloud.run("deploy", flight.path, "--yes", "--until", "build", expect=4)
        assert "network office" in ended.err
    finally:
        flight.connection.network.delete_network(taken)
    assert flight.list_leftovers() == []


@contextmanager
def lacking(connection: census.Connection, taken: str) -> Iterator[None]:
    """Let a site have one compute host, no block storage, no room for networks and a network in a range."""
    identity, network, compute = connection.identity, connection.network, connection.compute
    stores = [service.id for service in identity.services() if service.type == "block-storage"]
    endpoints = [endpoint for endpoint in identity.endpoints() if endpoint.service_id in stores]
    hosts = list(compute.services(binary="nova-compute"))[1:]
    office = network.create_network(name="office", is_shared=True)
    network.create_subnet(network_id=office.id, ip_version=4, cidr=taken, name="office")
    network.update_quota(connection.current_project_id, networks=1)
    for endpoint in endpoints:
        identity.update_endpoint(endpoint, is_enabled=False)
    for host in hosts:
        compute.disable_service(host)
    try:
        yield
    finally:
        for host in hosts:
            compute.enable_service(host)
        for endpoint in endpoints:
            identity.update_endpoint(endpoint, is_enabled=True)
        network.delete_quota(connection.current_project_id)
        network.delete_network(office)


def test_all_missing_prerequisites_are_reported_at_once(flight: PreflightSite) -> None:
    """Preflight and deploy report each problem once, and the rerun completes after they are fixed."""
    good = town.changed(flight.content, ("departments/bureau/applications/desk/template", "pair"))
    site = f"sites/{flight.site}"
    wrong = (
        (f"{site}/external", {"edge": {"network": "outside"}}),
        (f"{site}/roles", {"manager": "boss"}),
        (f"{site}/images", {"flighttown-a": "Debian"}),
    )
    told = {
        "P02": "no block-storage endpoint",
        "P03": "no role boss",
        "P04": "no network outside",
        "P05": "in use by the subnet office",
        "P06": "0 left of its network quota",
        "P07": "1 compute host(s) accept new servers",
        "P08": "Glance has no image Debian",
    }
    flight.write(town.changed(good, *wrong))
    with lacking(flight.connection, good["zones"]["core"]["cidr"]):
        found = flight.govcloud.run("preflight", flight.path, "--json", expect=1).document["sites"][flight.site]
        failures = {
            check: [remark["there"]["en"] for remark in row["remarks"] if remark["verdict"] == "fail"]
            for check, row in found.items()
            if check in told
        }
        assert all(len(said) == 1 and told[check] in said[0] for check, said in failures.items()), failures
        refused = flight.govcloud.run("deploy", flight.path, "--yes", "--until", "build", expect=4)
        assert all(refused.err.count(words) == 1 for words in told.values()), refused.text
    assert flight.list_leftovers() == []

    flight.write(good)
    flight.govcloud.run("deploy", flight.path, "--yes", "--until", "build")
    flight.govcloud.run("destroy", flight.path, "--yes")
    assert flight.list_leftovers() == []


def test_killed_trial_is_cleaned_up_by_the_next(flight: PreflightSite) -> None:
    """SIGKILL leaves a server; the next trial removes it, passes and leaves nothing."""
    first = flight.govcloud.start("preflight", flight.path, "--try", "--json")
    first.wait_for_stderr(WAITING)
    first.signal(signal.SIGKILL)
    first.wait()
    assert any("flighttown-try" in name for name in flight.list_leftovers())

    ended = flight.govcloud.run("preflight", flight.path, "--try", "--json", expect=None)
    found = flight.verdicts(ended)
    del found["P10"]
    assert set(found.values()) == {"pass"}, ended.text
    assert "P11" in found
    assert flight.list_leftovers() == []
    print(f"a server built, entered and taken away: {ended.seconds:.0f} s")


def test_interrupted_trial_leaves_nothing(flight: PreflightSite) -> None:
    """Ctrl-C exits with 130 after the cleanup."""
    started = flight.govcloud.start("preflight", flight.path, "--try")
    started.wait_for_stderr(WAITING)
    started.signal(signal.SIGINT)
    assert started.wait().code == 130
    assert flight.list_leftovers() == []
    assert not list(flight.govcloud.home.glob("trials/*"))
