"""Stopping and starting a site's databases, the proofs that they are off, and proxy routes."""

import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from dr_drills.failover.actions.route import route_proxies
from dr_drills.failover.actions.servers import (
    CHECK_STOPPED_SCRIPT,
    START_SCRIPT,
    STOP_SCRIPT,
    WIPE_SCRIPT,
    ensure_databases_off,
    start_site_databases,
)
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.evidence import OffProof, OffProofKind
from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from tests.dr_drills import city
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner, FakePower
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from tests.dr_drills.failover.actions.units import Units, install
from tests.dr_drills.pretence import KEYS
from tests.inventories import clouds
from topology.planning.city_rules import START, STOP_LOST
from topology.planning.cluster_state import ClusterSide
from topology.planning.shared_rules import PROVE_OFF, build_route_rule
from topology.planning.steps import PlanContext

ATTESTED = OffProof(OffProofKind.PERSON, "li", Text("seen", "已确认"))
UNREACHABLE = FakeCommandRunner(unreachable=frozenset({city.PRIMARY}))


def test_stop_over_ssh_proves_site_is_off() -> None:
    """The host stops the database and confirms that nothing is running."""
    action_tools = tools()
    action_tools.hosts = FakeCommandRunner()
    ensure_databases_off(action_tools, LOST, CONTEXT, step(PROVE_OFF, "donghai"))

    assert action_tools.service_evidence.off["donghai"].kind is OffProofKind.HOST


@pytest.mark.parametrize(
    ("context", "etcd", "others"),
    [
        (PlanContext(("east", "far"), "west"), "quorum", {"tax-east-1"}),
        (PlanContext(("east", "far"), "west"), "second", set()),
        (PlanContext(("east", "west"), "far"), "quorum", set()),
        (PlanContext(("east", "west", "far"), "west"), "quorum", set()),
    ],
    ids=["takeover", "other etcd", "city failover", "restart"],
)
def test_takeover_includes_databases_without_a_dr_standby_on_its_etcd(
    context: PlanContext, etcd: str, others: set[str]
) -> None:
    """Their old primaries would otherwise keep serving on the old etcd."""
    registry = clouds.hosts(
        citizen_db=clouds.service("postgresql", uses=["quorum"]),
        tax=clouds.service("postgresql", far=0, uses=[etcd]),
        second=clouds.service("etcd"),
        permits=None,
    )
    fleet = Fleet.from_variables(derive_inventory(registry).variables)
    action_tools = ActionTools.for_service(fleet, "citizen-db", KEYS)
    action_tools.hosts = runner = FakeCommandRunner()
    ensure_databases_off(action_tools, LOST, context, step(PROVE_OFF, "east"))
    start_site_databases(action_tools, LOST, context, step(START, "east"))

    for script in (STOP_SCRIPT, START_SCRIPT):
        assert {host for host, ran in runner.ran if ran == script} == {"citizen-db-east-1", *others}


def test_unreachable_host_is_powered_off_as_proof() -> None:
    """The proof is discarded when the server is started again."""
    action_tools = tools()
    action_tools.hosts, action_tools.power = UNREACHABLE, FakePower()
    ensure_databases_off(action_tools, LOST, CONTEXT, step(PROVE_OFF, "donghai"))

    assert action_tools.service_evidence.off["donghai"].kind is OffProofKind.POWER
    with pytest.raises(OutsideFailed, match="no route"):
        start_site_databases(action_tools, LOST, CONTEXT, step(START, "donghai"))
    assert not action_tools.power.is_off
    assert not action_tools.service_evidence.off


def test_unapproved_step_does_not_power_off_host() -> None:
    """A host that is still booting must not be powered off for not responding."""
    action_tools = tools()
    action_tools.hosts, action_tools.power = UNREACHABLE, FakePower()
    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(action_tools, LOST, CONTEXT, step(STOP_LOST, "donghai"))
    assert not action_tools.power.is_off

    action_tools.power.is_off = True
    ensure_databases_off(action_tools, LOST, CONTEXT, step(STOP_LOST, "donghai"))
    assert action_tools.service_evidence.off["donghai"].kind is OffProofKind.POWER


def test_attestation_counts_when_no_other_proof_exists() -> None:
    """The host is unreachable and cannot be powered off."""
    action_tools = tools()
    action_tools.hosts, action_tools.power, action_tools.attestations = (
        UNREACHABLE,
        FakePower(stuck=True),
        {"donghai": ATTESTED},
    )
    ensure_databases_off(action_tools, LOST, CONTEXT, step(PROVE_OFF, "donghai"))

    assert action_tools.service_evidence.off == {"donghai": ATTESTED}


@pytest.mark.parametrize(
    ("hosts", "power", "vouched"),
    [
        (UNREACHABLE, None, {}),
        (UNREACHABLE, FakePower(stuck=True), {}),
        (None, None, {}),
        (UNREACHABLE, None, {"anxi": ATTESTED}),
    ],
)
def test_site_without_proof_is_not_off(
    hosts: FakeCommandRunner | None, power: FakePower | None, vouched: dict[str, OffProof]
) -> None:
    """Neither an unreachable host nor another site's attestation is proof."""
    action_tools = tools()
    action_tools.hosts, action_tools.power, action_tools.attestations = hosts, power, vouched

    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(action_tools, LOST, CONTEXT, step(PROVE_OFF, "donghai"))
    assert not action_tools.service_evidence.off


def test_failed_stop_overrides_power_state_and_attestation() -> None:
    """A reachable host that cannot stop its database outweighs every other proof."""
    action_tools = tools()
    action_tools.hosts, action_tools.power = (
        FakeCommandRunner(failing=frozenset({city.PRIMARY})),
        FakePower(is_off=True),
    )
    action_tools.attestations = {"donghai": ATTESTED}

    with pytest.raises(OutsideFailed, match="it failed"):
        ensure_databases_off(action_tools, LOST, CONTEXT, step(PROVE_OFF, "donghai"))
    assert not action_tools.service_evidence.off


def test_starting_site_discards_off_proof() -> None:
    """The proof is discarded even if the start fails."""
    action_tools = tools()
    action_tools.record_evidence(
        action_tools.service_evidence.with_off_proof("donghai", ATTESTED)
        .with_off_proof("anxi", ATTESTED)
        .with_fork_result(forked=False)
    )
    action_tools.hosts = FakeCommandRunner()
    start_site_databases(action_tools, LOST, CONTEXT, step(START, "donghai"))

    assert (set(action_tools.service_evidence.off), action_tools.service_evidence.forked) == ({"anxi"}, None)
    assert action_tools.hosts.ran == [(city.PRIMARY, START_SCRIPT)]


def test_stopped_database_starts_only_through_plan(tmp_path: Path) -> None:
    """A unit assertion also blocks a start by Ansible while the drop-in file exists."""
    install(tmp_path, "#!/bin/sh\n[ $1 != is-active ]\n")
    hosts, kept = Units({city.PRIMARY: tmp_path}), tmp_path / "units/patroni.service.d/govcloud-stopped.conf"
    with suppress(OutsideFailed):  # The script fails if a PostgreSQL happens to run on this machine.
        hosts.run(city.PRIMARY, ("sh", "-c", STOP_SCRIPT), 10)

    assert kept.read_text(encoding="utf-8").splitlines()[1:] == ["[Unit]", f"AssertPathExists=!{kept}"]
    hosts.run(city.PRIMARY, ("sh", "-c", START_SCRIPT), 10)
    assert not kept.exists()


@pytest.mark.parametrize(("to", "word"), [("changle", ClusterSide.DR), ("anxi", ClusterSide.CITY)])
def test_route_points_every_proxy_to_new_primary(to: str, word: ClusterSide) -> None:
    """The route file is replaced atomically; a lost site's proxy may be unreachable."""
    action_tools, dark = tools(), "entrance-donghai-1"
    hosts = FakeCommandRunner(unreachable=frozenset({dark}))
    action_tools.hosts = hosts
    route_proxies(action_tools, LOST, PlanContext(("donghai",), to), step(build_route_rule(word), to))

    assert {host for host, _ in hosts.ran} == {"entrance-anxi-1", "entrance-changle-1"}
    assert all(said == word for _, said in hosts.ran)


def test_route_does_not_wait_for_lost_sites() -> None:
    """Waiting for their proxies would prolong the outage."""

    class Stuck(FakeCommandRunner):
        def run(self, host: str, argv: Sequence[str], seconds: float) -> str:
            if "donghai" in host:
                time.sleep(30)
            return super().run(host, argv, seconds)

    action_tools, began = tools(), time.monotonic()
    action_tools.hosts = Stuck()
    route_proxies(
        action_tools, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle")
    )
    assert time.monotonic() - began < 15


def test_route_fails_when_surviving_proxy_is_unreachable() -> None:
    """Every proxy outside the lost sites must be updated."""
    action_tools = tools()
    action_tools.hosts = FakeCommandRunner(unreachable=frozenset({"entrance-anxi-1"}))

    with pytest.raises(NoAnswer):
        route_proxies(
            action_tools, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle")
        )


def test_wipe_empties_the_tablespace_directories(tmp_path: Path) -> None:
    """pg_basebackup refuses a populated one. A repeated wipe succeeds too."""
    (tmp_path / "space/PG_15_1/5").mkdir(parents=True)
    (tmp_path / "main/pg_tblspc").mkdir(parents=True)
    (tmp_path / "main/pg_tblspc/9").symlink_to(tmp_path / "space")
    _, removal = WIPE_SCRIPT.split(POSTGRESQL_PATHS_SCRIPT + CHECK_STOPPED_SCRIPT)

    for _ in range(2):
        subprocess.run(["sh", "-c", f"version=15 data={tmp_path}/main {removal}"], check=True, timeout=60)

    assert list(tmp_path.rglob("*")) == [tmp_path / "space"]
