"""Runs the commands of docs/runbooks/manual-recovery.md verbatim against a deployed cloud with real faults."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from health.probes.patroni import read_patroni
from inventories.components import Component
from inventories.fences import FENCE_TABLE_PREFIX
from tests.docs.by_hand import (
    CITY_BACK,
    CITY_LOST,
    NEWEST_LOST,
    SITE_LOST,
    STOPPED,
    SURVIVOR,
    TAKE_BACK,
    TO_CITY,
    TO_DR,
    begun,
    blocks,
)
from tests.lab.serve.citizen import Citizen
from tests.lab.serve.database_pair import open_database_pair
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.leftovers import snapshot_lab
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

FOLDER = "by-hand"
TRIES_S = 120.0
SERVED_S = 60.0
WELL_S = 90.0


@dataclass(frozen=True)
class Reader:
    """Types what the page says, with the names of this city; `a` leads now, `b` is the other site of the city."""

    demo_city: DeployedCity
    a: str
    b: str

    def type(self, section: str, number: int = 0, limit: float = 420.0) -> str:
        """Type one block of a section into a shell that was begun as the page says; return what it printed."""
        block = blocks()[section][number]
        said = self.run(block, limit)
        assert "echo done" not in block or said.endswith("\ndone\n"), said
        return said

    def run(self, script: str, limit: float = 60.0) -> str:
        script = begun({"a": self.a, "b": self.b, "dr": "away"}) + script
        shell = subprocess.Popen(
            ["bash", "-c", script],
            cwd=self.demo_city.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        try:
            said, _ = shell.communicate(timeout=limit)
        except subprocess.TimeoutExpired:
            os.killpg(shell.pid, signal.SIGKILL)
            said, _ = shell.communicate()
            raise AssertionError(f"not done in {limit:g} s:\n{script}\n{said}") from None
        except KeyboardInterrupt:  # The shell has its own session, and its blocks wait without a limit.
            os.killpg(shell.pid, signal.SIGKILL)
            raise
        print(f"$ {script[-200:]}\n{said}")
        return said

    def power(self, what: str, *sites: str) -> None:
        """Take sites their power, or give it back and wait until their hosts let somebody in."""
        for site in sites:
            self.demo_city.govcloud.run("lab", "power", what, self.demo_city.path, "--site", site)
        if what == "on":  # Nova leaves the servers shut off.
            self.demo_city.govcloud.run("lab", "up", self.demo_city.path)
        until = time.monotonic() + TRIES_S
        while what == "on" and "NO" in self.run(f"./on '{'|'.join(sites)}' .+ true || echo NO"):
            assert time.monotonic() < until


def begin(demo_city: DeployedCity) -> Reader:
    """Write the folder while the tool is there, and see who leads."""
    if not (demo_city.folder / FOLDER).exists():
        demo_city.govcloud.run("inventory", demo_city.path, "--output", demo_city.folder / FOLDER)
    servers = {place.site: place for place in demo_city.fleet.running(Component.PATRONI) if place.active}
    leads = next(
        site for site, place in servers.items() if read_patroni(demo_city.web, place.address).role == "primary"
    )
    return Reader(demo_city, leads, next(site for site in servers if site != leads))


@pytest.fixture
def reader(demo_city: DeployedCity) -> Iterator[Reader]:
    """A reader of the page; when he is done, all is well and nobody is shut out."""
    yield begin(demo_city)
    end(demo_city)


def end(demo_city: DeployedCity) -> None:
    """Wait until all is well again; no rule of a fence is left."""
    until = time.monotonic() + WELL_S
    while (told := demo_city.govcloud.run("status", demo_city.path, "--json", expect=None)).code:
        assert time.monotonic() < until, told.text
    assert [line for line in snapshot_lab(demo_city.layout) if FENCE_TABLE_PREFIX in line] == []


@contextmanager
def citizens(demo_city: DeployedCity, label: str) -> Iterator[Citizen]:
    """Somebody applies all the while, is served again at the end, and finds every receipt."""
    with Citizen(demo_city.fleet, demo_city.credentials, label) as citizen:
        wait_for_receipts(citizen)
        yield citizen
        wait_for_receipts(citizen)
    print(f"{label}: {len(citizen.acknowledged)} receipts, longest gap {citizen.longest_gap():.1f} s")


def wait_for_receipts(citizen: Citizen, count: int = 5) -> None:
    """Wait until somebody got some more receipts."""
    until, wanted = time.monotonic() + SERVED_S, len(citizen.acknowledged) + count
    while len(citizen.acknowledged) < wanted:
        assert time.monotonic() < until, citizen.errors[-3:]
        time.sleep(0.2)


def lost(demo_city: DeployedCity, citizen: Citizen) -> list[str]:
    """Return the receipts that nobody knows any more."""
    return citizen.lost(demo_city.fleet.running(Component.APP)[0].address)


def test_manual_inspection_shows_the_primary_and_dns(reader: Reader) -> None:
    """All sites respond, and etcd has a leader."""
    said = reader.type("Inspect the cluster")

    assert "Sync Standby" in said
    assert "true" in said
    assert said.count("city") >= len(reader.demo_city.fleet.running(Component.DNS))


def test_manual_site_failover_loses_no_row(reader: Reader) -> None:
    """The lease expires by itself, and the fence is set and later lifted."""
    demo_city = reader.demo_city
    with citizens(demo_city, "site") as citizen:
        demo_city.govcloud.run("lab", "cut", demo_city.path, "--site", reader.a)
        try:
            reader.type(SITE_LOST, 0)
            shut = reader.type(SITE_LOST, 1)
            reader.type(SITE_LOST, 2)
            wait_for_receipts(citizen)
        finally:
            demo_city.govcloud.run("lab", "heal", demo_city.path)
            reader.type(SITE_LOST, 3)  # A fence that is left in place would fail all later tests.

    assert shut.count("drop") >= len([p for p in demo_city.fleet.hosts if p.site != reader.a])
    assert lost(demo_city, citizen) == []


def test_manual_promotion_of_the_synchronous_standby_loses_no_row(small_city: DeployedCity) -> None:
    """No agent nominates the standby, and a lag limit that nothing can meet keeps Patroni from electing it."""
    reader, set_limit = begin(small_city), "patronictl edit-config --force -q -s maximum_lag_on_failover={}".format
    with open_database_pair(small_city) as pair:
        limit = json.loads(pair.read_key("config"))["maximum_lag_on_failover"]
        for host in small_city.fleet.running(Component.FAILOVER_AGENT):
            pair.run(host.name, "systemctl stop govcloud-failover")
        pair.run(pair.standby, set_limit(-1 << 40))
        try:
            pair.injector.inject("power", "host", pair.primary)
            pair.wait_for_leader("")
            assert "Successfully failed over" in reader.type(SITE_LOST, 2, TRIES_S)
        finally:
            pair.run(pair.standby, set_limit(limit))
        assert pair.read_key("leader") == pair.standby


def test_manual_promotion_of_an_outdated_standby_needs_its_own_block(small_city: DeployedCity) -> None:
    """The block for a synchronous standby refuses. The row that the forced promotion loses is saved later."""
    before = begin(small_city)
    reader = Reader(small_city, before.b, before.a)
    with open_database_pair(small_city) as pair:
        pair.miss_promotion()
        assert "has no synchronous standby" in reader.run(blocks()[SITE_LOST][2])
        assert not pair.read_key("leader")

        reader.type(NEWEST_LOST, 0, TRIES_S)
        reader.type(NEWEST_LOST, 1, TRIES_S)
        pair.injector.heal("power", "host", pair.standby)

        assert pair.list_rows(pair.primary) == ["older"]
        assert pair.list_saved_rows(pair.standby) == ["newer", "older"]


def test_manual_switchovers_lose_no_row(reader: Reader) -> None:
    """The primary moves between the active sites, to the DR site, and back."""
    with citizens(reader.demo_city, "moves") as citizen:
        reader.type("Planned switchover")
        assert begin(reader.demo_city).a == reader.b
        reader.type(TO_DR)
        wait_for_receipts(citizen)
        reader.type(TO_CITY)

    assert lost(reader.demo_city, citizen) == []


def test_manual_survivor_serves_alone_and_rejoins_the_others(reader: Reader) -> None:
    """The primary's site and the DR site lose power, and the survivor's etcd crashes."""
    with citizens(reader.demo_city, "survivor") as citizen:
        reader.power("off", reader.a, "away")
        assert "killed" in reader.run("./on $b etcd 'sudo pkill -KILL -x etcd' && echo killed")
        reader.type(SURVIVOR)
        wait_for_receipts(citizen)
        reader.power("on", reader.a, "away")
        reader.type(TAKE_BACK)

    assert lost(reader.demo_city, citizen) == []
    reader.demo_city.assert_etcd_members_agree()


def test_manual_dr_failover_and_failback_keep_dr_writes(reader: Reader) -> None:
    """Everything that the DR site acknowledged is at the active sites afterwards."""
    reader.power("off", reader.a, reader.b)
    reader.type(CITY_LOST, 0)
    reader.type(CITY_LOST, 1)
    with citizens(reader.demo_city, "city") as citizen:
        reader.power("on", reader.a, reader.b)
        reader.type(CITY_BACK)
        reader.type(TO_CITY)

    assert lost(reader.demo_city, citizen) == []


def test_manual_start_works_without_the_dr_site(reader: Reader) -> None:
    """Until the operator starts them, the databases wait and log the reason."""
    reader.power("off", reader.a, reader.b, "away")
    reader.power("on", reader.a, reader.b)
    reader.run(
        "until ./on $a postgresql 'sudo journalctl -b -u patroni | grep \"waiting: cannot rule out\"'; do sleep 2; done"
    )
    reader.type(STOPPED, 0)
    with citizens(reader.demo_city, "restart"):
        reader.power("on", "away")
        reader.type(STOPPED, 1)


def test_manual_cleanup_makes_a_full_etcd_writable(reader: Reader) -> None:
    """The quota is lowered and then exceeded with many versions of one key."""
    limit = "sudo sed -i s/^ETCD_QUOTA_BACKEND_BYTES=.*/ETCD_QUOTA_BACKEND_BYTES={}/ /etc/default/etcd"
    fill = (
        "for n in $(seq 60); do head -c 500000 /dev/zero | base64 -w0 | sudo etcdctl put /filler; done 2>&1 | tail -1"
    )
    usual = reader.run('./on "$b" etcd "grep -h ^ETCD_QUOTA_BACKEND_BYTES /etc/default/etcd"').split("=")[-1].strip()
    reader.run(f"./on $b etcd '{limit.format(20_000_000)}; sudo systemctl restart etcd'")
    try:
        full = reader.run(f"./on $b etcd '{fill}'", 180.0)
        said = reader.type("etcd is out of space")
        free = reader.run("./on $b etcd 'sudo etcdctl put /filler x; sudo etcdctl alarm list'")
    finally:
        reader.run(f"./on $b etcd '{limit.format(usual)}; sudo systemctl restart etcd; sudo etcdctl del /filler'")

    assert "space exceeded" in full
    assert "NOSPACE" in said
    assert "OK" in free
    assert "NOSPACE" not in free
