"""Restoring a real three-member etcd cluster after two members are lost."""

import json
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from dr_drills.failover.actions import etcd
from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.etcd import (
    add_etcd_members,
    build_initial_cluster,
    force_new_etcd_cluster,
    wipe_etcd_members,
)
from dr_drills.failover.actions.tools import ActionTools
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from health.probes import etcd as etcd_probe
from health.probes.etcd import call_etcd, get, put
from health.probes.etcd_hashes import read_member_hashes
from inventories.fleet import Host
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner
from tests.dr_drills.failover.actions.scripted import LOST, SITES, step, tools
from tests.dr_drills.failover.actions.units import Units, install
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.ports import free_port
from topology.planning.city_rules import ADD_MEMBER, FORCE_ETCD, WIPE_MEMBER
from topology.planning.steps import PlanContext

pytestmark = pytest.mark.slow

CASE = PlanContext(("donghai", "changle"), "anxi")


@dataclass
class EtcdCluster:
    """A real etcd cluster: its hosts by site, their fake systemd units, and the action tools."""

    places: dict[str, Host]
    units: Units
    tools: ActionTools

    def address(self, site: str) -> str:
        return str(self.places[site]._variables["etcd_address"])

    def systemctl(self, site: str, *argv: str) -> None:
        self.units.run(self.places[site].name, ("systemctl", *argv, "etcd"), 30)

    def folder(self, site: str) -> Path:
        return self.units.folders[self.places[site].name]

    def members(self, site: str) -> set[str]:
        said = call_etcd(self.tools.create_client(3), self.address(site), "cluster/member/list", {})
        return {row.get("name", "") for row in said["members"]}


@pytest.fixture
def store(etcd_program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[EtcdCluster]:
    """Run three members, each on its own loopback address."""
    client, peers = _ports()
    monkeypatch.setattr(etcd_probe, "PORT", client)
    monkeypatch.setattr(etcd, "PEER_PORT", peers)
    action_tools = tools()
    members = tuple(
        replace(p, _variables={**p._variables, "etcd_address": f"127.0.43.{n}"})
        for n, p in enumerate(action_tools.database.city.etcd_hosts, 1)
    )
    addresses = tuple(str(p._variables["etcd_address"]) for p in members)
    action_tools.database = replace(
        action_tools.database, city=replace(action_tools.database.city, etcd_hosts=members, etcd_addresses=addresses)
    )
    found = EtcdCluster({p.site: p for p in members}, Units({p.name: tmp_path / p.name for p in members}), action_tools)
    action_tools.hosts = found.units
    for host in members:
        _set_up_host(found.folder(host.site), host, members, etcd_program, client, peers)
    try:
        for site in found.places:
            found.systemctl(site, "start", "--no-block")
        _await_quorum(found)
        yield found
    finally:
        for site in found.places:
            with suppress(OutsideFailed):
                found.systemctl(site, "stop")


def test_forced_cluster_readmits_both_lost_members(store: EtcdCluster) -> None:
    """The data is kept, and a later restart does not force a new cluster again."""
    put(store.tools.create_client(3), store.address("anxi"), "key", "kept")
    for site in CASE.lost:
        store.systemctl(site, "stop")
    with pytest.raises(NoAnswer):
        get(store.tools.create_client(2), store.address("anxi"), "key")

    force_new_etcd_cluster(store.tools, LOST, CASE, step(FORCE_ETCD, "anxi"))
    assert store.members("anxi") == {"quorum-anxi-1"}
    assert get(store.tools.create_client(3), store.address("anxi"), "key") == "kept"
    assert not (store.folder("anxi") / "token").exists()
    assert len(list(store.folder("anxi").glob("data.before-force-*/member/wal"))) == 1

    for site in CASE.lost:
        wipe_etcd_members(store.tools, LOST, CASE, step(WIPE_MEMBER, site))
        with pytest.raises(OutsideFailed, match="assertion failed"):
            store.systemctl(site, "start")
    assert store.tools.service_evidence.wiped == set(CASE.lost)

    for site in CASE.lost:
        _add(store, site)
        assert not (store.folder(site) / "token").exists()
        assert get(store.tools.create_client(3), store.address(site), "key") == "kept"
    assert store.members("changle") == {"quorum-anxi-1", "quorum-donghai-1", "quorum-changle-1"}
    assert not store.tools.service_evidence.wiped

    store.systemctl("anxi", "stop")
    store.systemctl("anxi", "start")
    assert len(store.members("anxi")) == 3


@pytest.mark.parametrize("takes_snapshot", [True, False], ids=["with-snapshot", "negative-control"])
def test_rejoined_members_have_the_last_write_of_a_killed_survivor(
    store: EtcdCluster, monkeypatch: pytest.MonkeyPatch, *, takes_snapshot: bool
) -> None:
    """Without the snapshot they lack it, and their hashes differ."""
    if not takes_snapshot:
        monkeypatch.setattr(etcd, "FORCE_SCRIPT", etcd.FORCE_SCRIPT.replace("ETCD_SNAPSHOT_COUNT=1", ""))
    client = store.tools.create_client(10)
    # The quorum now needs the survivor, so it stores the write before it can learn of the commit.
    store.systemctl("changle", "stop")
    put(client, store.address("anxi"), "key", "last")
    call_etcd(client, store.address("anxi"), "maintenance/hash", {})  # This flushes the data, but not the log.
    for site in ("anxi", "donghai"):
        store.systemctl(site, "kill")

    force_new_etcd_cluster(store.tools, LOST, CASE, step(FORCE_ETCD, "anxi"))
    wipe_etcd_members(store.tools, LOST, CASE, step(WIPE_MEMBER, "donghai"))
    _add(store, "donghai")

    pair = [replace(store.places[site], address=store.address(site)) for site in ("anxi", "donghai")]
    assert [get(client, one.address, "key") for one in pair] == ["last", "last" if takes_snapshot else None]
    hashes = read_member_hashes(client, {one.name: one.address for one in pair})
    assert [type(one) for one in hashes.values()] == [str, str]
    assert len(set(hashes.values())) == (1 if takes_snapshot else 2)


def test_site_with_two_members_forces_one_and_readds_other(store: EtcdCluster) -> None:
    """A five-member cluster has two members at each active site."""
    city = store.tools.database.city
    moved = tuple(replace(p, site="anxi") if p.site == "changle" else p for p in city.etcd_hosts)
    store.tools.database = replace(store.tools.database, city=replace(city, etcd_hosts=moved))
    store.systemctl("donghai", "stop")

    force_new_etcd_cluster(store.tools, LOST, CASE, step(FORCE_ETCD, "anxi"))
    assert store.members("anxi") == {"quorum-anxi-1"}
    wipe_etcd_members(store.tools, LOST, CASE, step(WIPE_MEMBER, "donghai"))
    _add(store, "donghai")
    assert len(store.members("changle")) == 3


def test_member_with_other_clusters_data_is_not_added(store: EtcdCluster) -> None:
    """A member that was not wiped stays out, and the cluster keeps its quorum."""
    for site in CASE.lost:
        store.systemctl(site, "stop")
    force_new_etcd_cluster(store.tools, LOST, CASE, step(FORCE_ETCD, "anxi"))

    with pytest.raises(OutsideFailed, match="data of another store"):
        add_etcd_members(store.tools, LOST, CASE, step(ADD_MEMBER, "donghai"))
    assert store.members("anxi") == {"quorum-anxi-1"}


def test_force_is_refused_while_other_site_has_member() -> None:
    """That member and the lost one may still form a quorum."""
    action_tools = tools()
    action_tools.hosts = hosts = FakeCommandRunner()

    with raises_code(Refused, "etcd-force-unsafe", "changle"):
        force_new_etcd_cluster(action_tools, LOST, PlanContext(("donghai",), "anxi"), step(FORCE_ETCD, "anxi"))
    assert not hosts.ran


def test_force_is_refused_at_site_without_member() -> None:
    """The error differs from the one for members at other surviving sites."""
    action_tools = tools()
    action_tools.hosts = hosts = FakeCommandRunner()

    with raises_code(Refused, "etcd-member-absent"):
        force_new_etcd_cluster(action_tools, LOST, PlanContext(SITES, "other"), step(FORCE_ETCD, "other"))
    assert not hosts.ran


def test_initial_cluster_lists_only_current_members() -> None:
    """The new member refuses to start if the list names a member that is not in the cluster."""
    host = next(p for p in tools().database.city.etcd_hosts if p.site == "changle")
    rows = [{"name": "quorum-anxi-1", "peerURLs": ["https://a:2380"]}]

    assert (
        build_initial_cluster(rows, host)
        == f"quorum-anxi-1=https://a:2380,quorum-changle-1={etcd.build_peer_url(host)}"
    )


def _add(store: EtcdCluster, site: str) -> None:
    """Retry adding the member until the step's timeout, as the executor does."""
    until = time.monotonic() + ADD_MEMBER.timeout_s
    while True:
        try:
            add_etcd_members(store.tools, LOST, CASE, step(ADD_MEMBER, site))
        except NoAnswer:
            if time.monotonic() > until:
                raise
            time.sleep(0.2)
        else:
            return


def _await_quorum(store: EtcdCluster) -> None:
    until = time.monotonic() + 30
    while True:
        try:
            for site in store.places:
                get(store.tools.create_client(2), store.address(site), "key")
        except NoAnswer:
            if time.monotonic() > until:
                raise
            time.sleep(0.1)
        else:
            break
    for site in store.places:
        (store.folder(site) / "token").unlink()


def _set_up_host(folder: Path, host: Host, members: tuple[Host, ...], program: str, client: int, peers: int) -> None:
    """Set up a host as the Ansible role does: settings, key and first-start file."""
    install(folder)
    (folder / "tls").mkdir()
    address = str(host._variables["etcd_address"])
    pair = certified("localhost", address)
    for name, text in (("ca.crt", AUTHORITY.certificate), ("host.crt", pair.certificate), ("host.key", pair.key)):
        (folder / "tls" / name).write_text(text, encoding="ascii")
    near, far = f"https://{address}:{client}", f"https://{address}:{peers}"
    every = ",".join(f"{p._variables['etcd_name']}=https://{p._variables['etcd_address']}:{peers}" for p in members)
    said = {
        "PROGRAM": program,
        "ETCD_NAME": host._variables["etcd_name"],
        "ETCD_DATA_DIR": folder / "data",
        "ETCD_LISTEN_CLIENT_URLS": near,
        "ETCD_ADVERTISE_CLIENT_URLS": near,
        "ETCD_LISTEN_PEER_URLS": far,
        "ETCD_INITIAL_ADVERTISE_PEER_URLS": far,
        "ETCD_INITIAL_CLUSTER": every,
        "ETCD_INITIAL_CLUSTER_STATE": "existing",
    }
    for use in ("", "PEER_"):
        said |= {f"ETCD_{use}{name}": folder / "tls" / file for name, file in _TLS.items()}
        said[f"ETCD_{use}CLIENT_CERT_AUTH"] = "true"
    (folder / "default").write_text("".join(f"{name}={value}\n" for name, value in said.items()), encoding="utf-8")
    (folder / "token").write_text("ETCD_INITIAL_CLUSTER_STATE=new\n", encoding="utf-8")
    rows = [{"name": p._variables["etcd_name"], "address": p._variables["etcd_address"]} for p in members]
    result = {
        "name": host._variables["etcd_name"],
        "cluster": "city",
        "members": rows,
        "data_dir": str(folder / "data"),
    }
    (folder / "etcd.json").write_text(
        json.dumps({**result, "client_port": client, "peer_port": peers}), encoding="utf-8"
    )


_TLS = {"TRUSTED_CA_FILE": "ca.crt", "CERT_FILE": "host.crt", "KEY_FILE": "host.key"}


def _ports() -> tuple[int, int]:
    return free_port("127.0.43.1"), free_port("127.0.43.1")
