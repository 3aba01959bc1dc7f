"""The network between and inside the sites, with real namespaces and processes and a fake Neutron."""

import os
import signal
import socket
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from govcloud.errors import GateRefused, WrongUsage
from lab import cut, network
from lab.cut import LinkDegradation, NetworkTargets
from lab.down import tear_down_lab
from lab.edge.snapshot import tap_name
from lab.layout import RUN_DIR, LabLayout
from lab.namespaces import call_in_namespace, ensure_namespace, is_in_lab_namespace
from lab.passwords import ensure_passwords
from lab.processes import lock_holder
from lab.site import plan_sites
from lab.up import start_lab
from lab.wan.reconcile import read_wiring
from lab.wan.report import read_link_statuses
from tests.lab.command import Govcloud
from tests.lab.echo import echo
from tests.lab.network_lab import SLOT, NetworkOnlyLab, network_only_lab, topology
from tests.lab.wires import answers, devices, eventually, ip, latency, silent

pytestmark = [pytest.mark.lab, pytest.mark.lab_internals, pytest.mark.timeout(120)]

ROOM_MS = 35.0
"""How much later than declared an echo may be on a machine that does other things too."""


@pytest.fixture(scope="module")
def town(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NetworkOnlyLab]:
    """The town, until the module's last test."""
    with network_only_lab(tmp_path_factory.mktemp("wiretown")) as made:
        yield made


@pytest.fixture(autouse=True)
def healed(town: NetworkOnlyLab) -> Iterator[None]:
    """Nothing is cut when a test begins."""
    yield
    cut.heal_targets(town.cloud, town.place, NetworkTargets())


def near(measured: float | None, declared: float) -> bool:
    """Tell whether an echo took the declared time there and back, and little more."""
    return measured is not None and declared <= measured <= declared + ROOM_MS


def test_host_is_reached_from_the_operator_and_from_other_sites(town: NetworkOnlyLab) -> None:
    """A host is reachable from the operator, the site's workstation, its neighbor and hosts at other sites."""
    assert latency("", "10.96.1.2") is not None
    assert latency(town.host("one", "h2"), "10.96.1.2") is not None
    assert near(latency(town.host("two", "h2"), "10.96.1.3"), 20)
    assert near(latency(town.sites["three"].seat, "10.96.1.2"), 120)


def test_cut_link_fails_over_to_the_parallel_link_until_healed(town: NetworkOnlyLab) -> None:
    """The 30 ms link carries all traffic while the 10 ms link is cut."""
    host, lines = town.host("two", "h2"), ("one-two-red",)
    for _ in range(2):
        cut.cut_targets(town.cloud, town.place, NetworkTargets(links=lines))
    assert near(latency(host, "10.96.1.3"), 60)
    assert {line.name: line.state for line in read_link_statuses(town.place.run)}["one-two-red"] == "cut"

    cut.heal_targets(town.cloud, town.place, NetworkTargets(links=lines))

    assert near(latency(host, "10.96.1.3"), 20)
    assert {line.state for line in read_link_statuses(town.place.run)} == {"up"}


def test_traffic_transits_the_third_site_when_both_links_are_cut(town: NetworkOnlyLab) -> None:
    """Both links to the third site allow transit, so latency becomes 120 ms instead of 10."""
    cut.cut_targets(town.cloud, town.place, NetworkTargets(links=("one-two-red", "one-two-blue")))

    assert near(latency(town.host("two", "h2"), "10.96.1.3"), 240)


def test_carrier_cut_takes_down_all_its_links(town: NetworkOnlyLab) -> None:
    """One parallel link remains, and the link from the first site to the third is down."""
    cut.cut_targets(town.cloud, town.place, NetworkTargets(carriers=("red",)))

    assert near(latency(town.host("two", "h2"), "10.96.1.3"), 60)
    assert silent(town.host("one", "h2"), "10.96.3.2")


def test_cut_site_works_inside_and_is_unreachable_outside(town: NetworkOnlyLab) -> None:
    """The site's workstation still reaches its hosts and API, and other sites are unaffected."""
    one = town.sites["one"]
    cut.cut_targets(town.cloud, town.place, NetworkTargets(sites=("one",)))

    assert silent("", "10.96.1.2")
    assert silent("", one.address)
    assert silent(town.host("two", "h2"), "10.96.1.3")
    assert latency(one.seat, "10.96.1.2") is not None
    assert latency(one.seat, one.address) is not None
    assert near(latency(town.host("two", "h2"), "10.96.3.3"), 120)
    assert silent(one.seat, town.sites["two"].address)
    cut.heal_targets(town.cloud, town.place, NetworkTargets())
    assert latency("", "10.96.1.2") is not None
    assert near(latency(one.seat, town.sites["two"].address), 20)


def test_cut_host_is_isolated_and_its_neighbor_is_not(town: NetworkOnlyLab) -> None:
    """A host name that exists at two sites must be qualified with its site."""
    with pytest.raises(WrongUsage) as caught:
        cut.cut_targets(town.cloud, town.place, NetworkTargets(hosts=("h1",)))
    assert caught.value.code == "lab-host-ambiguous"
    cut.cut_targets(town.cloud, town.place, NetworkTargets(hosts=("one/h1",)))

    assert silent("", "10.96.1.2")
    assert silent(town.host("one", "h1"), "10.96.1.3")
    assert silent(town.host("one", "h2"), "10.96.1.2")
    assert latency("", "10.96.1.3") is not None
    assert latency("", "10.96.2.2") is not None
    cut.heal_targets(town.cloud, town.place, NetworkTargets(hosts=("one/h1",)))
    assert latency("", "10.96.1.2") is not None


def test_slow_site_adds_latency_and_loss(town: NetworkOnlyLab) -> None:
    """The site gets 30 ms more latency and loses half of the pings; traffic between other sites is unchanged."""
    slowness = LinkDegradation(latency_ms=30, loss=0.3)
    cut.slow_targets(town.cloud, town.place, NetworkTargets(sites=("three",)), slowness)
    found = [echo(town.host("three", "h2"), "10.96.1.3", 0.6) for _ in range(25)]
    back = [ms for ms in found if ms is not None]

    assert 3 <= found.count(None) <= 22
    assert near(statistics.median(back), 180)
    assert near(latency(town.host("two", "h2"), "10.96.1.3"), 20)


def test_bandwidth_limit_is_enforced(town: NetworkOnlyLab) -> None:
    """A megabyte takes at least as long as 20 Mbit/s allows, and much less without the limit."""
    free = transfer(town)
    cut.slow_targets(town.cloud, town.place, NetworkTargets(sites=("one",)), LinkDegradation(bandwidth_mbps=20))
    held = transfer(town)

    assert held > 0.35
    assert free < held


def transfer(town: NetworkOnlyLab, size: int = 1_000_000) -> float:
    """Return in how many seconds the seat of the first site got `size` bytes from that of the second."""
    here, there = town.sites["one"].seat, town.sites["two"].seat
    address = str(town.sites["one"].seat_addresses.outside.ip)
    with call_in_namespace(here, lambda: socket.create_server((address, 9))) as server:
        server.settimeout(20)
        with (
            call_in_namespace(there, lambda: socket.create_connection((address, 9), 5)) as line,
            server.accept()[0] as taken,
        ):
            began = time.monotonic()
            sending = threading.Thread(target=line.sendall, args=(bytes(size),))
            sending.start()
            left = size
            while left:
                left -= len(taken.recv(1 << 16))
            sending.join(20)
            return time.monotonic() - began


def test_starting_the_lab_from_inside_a_site_is_refused(town: NetworkOnlyLab) -> None:
    """Only the lab machine itself can start the lab or power a site on."""
    with pytest.raises(GateRefused) as caught:
        call_in_namespace(town.sites["one"].seat, lambda: start_lab(town.cloud, town.place, lambda *_: None))
    assert caught.value.code == "lab-inside-site"
    assert not is_in_lab_namespace(town.place.name_prefix)


def test_security_group_allows_only_its_rules(town: NetworkOnlyLab) -> None:
    """Port 22 is open to operators but not tenants, 80 to group members, and 81 to nobody."""
    h1, h2, far = town.host("one", "h1"), town.host("one", "h2"), town.host("two", "h2")

    assert answers("", h1, "10.96.1.2", 22)
    assert answers(h2, h1, "10.96.1.2", 80)
    assert not answers("", h1, "10.96.1.2", 80)
    assert not answers(far, h1, "10.96.1.2", 22)
    assert not answers(h2, h1, "10.96.1.2", 81)


def test_new_security_group_rule_applies_after_a_notification(town: NetworkOnlyLab) -> None:
    """A notification about an unrelated group triggers no sync."""
    neutron, h1 = town.neutrons["three"], town.host("three", "h1")
    assert not answers("", h1, "10.96.3.2", 443)
    neutron.rule("web", "tcp", 443, remote_ip_prefix="10.98.0.0/16")
    nudge(town, "three", neutron.id("some other group"))
    asked = neutron.asked
    time.sleep(1.5)
    assert neutron.asked == asked

    nudge(town, "three", neutron.id("web"))

    assert eventually(lambda: answers("", h1, "10.96.3.2", 443))


def nudge(town: NetworkOnlyLab, site: str, words: str) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as line:
        line.sendto(words.encode(), str(town.sites[site].run / "net.nudge"))


def test_unknown_interface_and_spoofed_address_are_dropped(town: NetworkOnlyLab) -> None:
    """An interface without a Neutron port and a host using its neighbor's address reach nothing."""
    host, edge = town.host("two", "h2"), town.sites["two"].edge
    ip("-n", host, "address", "add", "10.96.2.9/26", "dev", "eth0")
    try:
        assert latency(host, "10.96.2.2") is not None
        ip("-n", host, "address", "delete", "10.96.2.3/26", "dev", "eth0")
        ip("-n", host, "address", "replace", "10.96.2.9/26", "dev", "eth0")
        assert silent(host, "10.96.2.2")
    finally:
        ip("-n", host, "address", "flush", "dev", "eth0")
        ip("-n", host, "address", "add", "10.96.2.3/26", "dev", "eth0")
        ip("-n", host, "route", "add", "default", "via", "10.96.2.1")
    ensure_namespace(f"{town.sites['two'].namespace}.h-stranger")
    stranger = f"{town.sites['two'].namespace}.h-stranger"
    bridge = next(name for name in devices(edge) if name.startswith("br-") and tap_of(town, edge, name))
    ip("-n", edge, "link", "add", "tapstranger", "type", "veth", "peer", "name", "eth0", "netns", stranger)
    ip("-n", edge, "link", "set", "tapstranger", "master", bridge, "up")
    ip("-n", stranger, "address", "add", "10.96.2.20/26", "dev", "eth0")
    ip("-n", stranger, "link", "set", "eth0", "up")
    try:
        assert silent(stranger, "10.96.2.2")
    finally:
        ip("netns", "delete", stranger)


def tap_of(town: NetworkOnlyLab, edge: str, bridge: str) -> bool:
    """Tell whether the bridge is the one that the second site's hosts are on."""
    path = ["ip", "-n", edge, "-br", "link", "show", "master", bridge]
    return (
        tap_name(town.neutrons["two"].id("h2"))
        in subprocess.run(path, capture_output=True, text=True, check=True, timeout=10).stdout
    )


def test_floating_ip_reaches_its_host(town: NetworkOnlyLab) -> None:
    """The address is reachable from outside and from another site, subject to the host's rules."""
    h1 = town.host("one", "h1")

    assert latency("", "10.97.1.9") is not None
    assert answers("", h1, "10.97.1.9", 22)
    assert not answers("", h1, "10.97.1.9", 81)
    assert near(latency(town.host("two", "h2"), "10.97.1.9"), 20)


def test_unknown_target_is_refused_with_the_valid_names(town: NetworkOnlyLab) -> None:
    """An unknown name changes nothing, and the error lists the valid names."""
    with pytest.raises(WrongUsage) as told:
        cut.cut_targets(town.cloud, town.place, NetworkTargets(links=("one-two-white",)))

    assert "one-two-red" in told.value.fix.en
    assert {line.state for line in read_link_statuses(town.place.run)} == {"up"}


@pytest.fixture
def govcloud(town: NetworkOnlyLab, tmp_path: Path) -> tuple[Govcloud, Path]:
    """The command and the topology it is given."""
    path = tmp_path / "wiretown.yaml"
    path.write_text(yaml.safe_dump(topology()))
    labs = str(town.place.root.parent)
    return Govcloud(tmp_path / "home", town.place.clouds_yaml, GOVCLOUD_LAB_ROOT=labs), path


def test_cut_slow_and_heal_are_shown_in_status(govcloud: tuple[Govcloud, Path]) -> None:
    """Each command prints the active faults, and `lab status` shows them on the links."""
    run, path = govcloud
    run.run("lab", "cut", path, "--carrier", "green")
    slowed = run.run("lab", "slow", path, "--link", "one-two-red", "--latency", "15", "--loss", "2", "--json")
    status = run.run("lab", "status", path, "--json", expect=None).document
    healed = run.run("lab", "heal", path, "--carrier", "green")

    assert [(row["act"], row["kind"], row["name"]) for row in slowed.document["faults"]] == [
        ("cut", "carrier", "green"),
        ("slow", "link", "one-two-red"),
    ]
    assert status["faults"] == slowed.document["faults"]
    lines = {row["name"]: (row["state"], row["latency_ms"]) for row in status["lines"]}
    assert lines["one-two-red"] == ("slow", 25)
    assert lines["two-three-green"] == ("cut", 60)
    assert lines["one-two-blue"] == ("up", 30)
    assert "link one-two-red (+15 ms, -2 %)" in healed.out
    assert run.run("lab", "heal", path, "--json").document["faults"] == []


@pytest.mark.parametrize("words", ["cut", "slow --site one", "slow --latency 5", "cut --host nobody", "cut --site six"])
def test_command_without_target_or_amount_is_a_usage_error(govcloud: tuple[Govcloud, Path], words: str) -> None:
    """The error includes a fix, and no link is cut."""
    run, path = govcloud
    verb, *rest = words.split()

    assert "-> " in run.run("lab", verb, path, *rest, expect=2).err
    assert {line.state for line in read_link_statuses(RUN_DIR / "wiretown")} == {"up"}


def test_restart_after_kill_repairs_the_network_and_keeps_faults(town: NetworkOnlyLab) -> None:
    """Killed agents and links are restarted, the cut stays active, and another start does nothing."""
    cut.cut_targets(town.cloud, town.place, NetworkTargets(links=("one-two-red",)))
    wiring = read_wiring(town.place.run)
    locks = [*map(wiring.lock_path, wiring.links), *(site.run / "net.lock" for site in town.sites.values())]
    killed = {lock: lock_holder(lock) for lock in locks}
    for pid in killed.values():
        os.kill(pid or 0, signal.SIGKILL)
    assert silent(town.host("two", "h2"), "10.96.1.3")

    assert town.start_network()

    assert near(latency(town.host("two", "h2"), "10.96.1.3"), 60)
    assert all(lock_holder(lock) not in {None, pid} for lock, pid in killed.items())
    assert not town.start_network()
    for site in town.sites:
        town.sync(site)


def test_down_leaves_nothing_of_the_network(tmp_path: Path, town: NetworkOnlyLab) -> None:
    """Every process, namespace, interface and route of the lab is removed; other labs are not touched."""
    other = LabLayout("othertown", tmp_path / "lab", tmp_path, RUN_DIR / "othertown", tmp_path / "clouds.yaml")
    pair = {name: town.cloud.sites[name] for name in ("one", "two")}
    cloud = town.cloud.model_copy(update={"cloud": "othertown", "sites": pair, "links": town.cloud.links[:1]})
    sites = plan_sites(cloud, other, SLOT + 1, {})
    try:
        other.root.mkdir()
        ensure_passwords(other.root)
        for site in sites:
            site.log.mkdir(parents=True)
            site.run.mkdir(parents=True)
            network.connect_control_plane(site)
        network.start_network(cloud, other, sites)
        assert len(traces("othertown")) > 15
    finally:
        tear_down_lab("othertown", other)

    assert traces("othertown") == []
    assert latency("", "10.96.1.2") is not None


def traces(cloud: str) -> list[str]:
    """Return whatever carries the lab's name, and its interfaces and routes at the operator's seat."""
    shown = [
        subprocess.run(["ip", *words], capture_output=True, text=True, check=True, timeout=10).stdout
        for words in (["netns"], ["-d", "link"], ["route", "show", "proto", "77"])
    ]
    found = [line for text in shown for line in text.splitlines() if f"gc.{cloud}." in line or f"gc{SLOT + 1}" in line]
    for process in Path("/proc").glob("[0-9]*"):
        try:
            line = (process / "cmdline").read_bytes().decode(errors="replace")
        except OSError:
            continue
        found += [line] if f"/run/govcloud/{cloud}/" in line else []
    return found
