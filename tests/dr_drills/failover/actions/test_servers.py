"""Stopping and starting a site's databases, the proofs that they are off, and proxy routes."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from dr_drills.failover.actions.route import route_proxies
from dr_drills.failover.actions.servers import START_SCRIPT, STOP_SCRIPT, ensure_databases_off, start_site_databases
from dr_drills.failover.observe.evidence import OffProof, OffProofKind
from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills import city
from tests.dr_drills.failover.actions.hostlike import Cloud, Said
from tests.dr_drills.failover.actions.scripted import CASE, LOST, step, tools
from tests.dr_drills.failover.actions.units import Units, install
from topology.planning.city_rules import START, STOP_LOST
from topology.planning.cluster_state import ClusterSide
from topology.planning.shared_rules import PROVE_OFF, build_route_rule
from topology.planning.steps import PlanContext

VOUCHED = OffProof(OffProofKind.PERSON, "li", Text("seen", "已确认"))
DARK = Said(dark=frozenset({city.PRIMARY}))


def test_stop_over_ssh_proves_site_is_off() -> None:
    """The host stops the database and confirms that nothing is running."""
    made = tools()
    made.hosts = Said()
    ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))

    assert made.service_evidence.off["donghai"].kind is OffProofKind.HOST


def test_unreachable_host_is_powered_off_as_proof() -> None:
    """The proof is discarded when the server is started again."""
    made = tools()
    made.hosts, made.power = DARK, Cloud()
    ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))

    assert made.service_evidence.off["donghai"].kind is OffProofKind.POWER
    with pytest.raises(OutsideFailed, match="no route"):
        start_site_databases(made, LOST, CASE, step(START, "donghai"))
    assert not made.power.is_off
    assert not made.service_evidence.off


def test_unapproved_step_does_not_power_off_host() -> None:
    """A host that is still booting must not be powered off for not responding."""
    made = tools()
    made.hosts, made.power = DARK, Cloud()
    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(made, LOST, CASE, step(STOP_LOST, "donghai"))
    assert not made.power.is_off

    made.power.is_off = True
    ensure_databases_off(made, LOST, CASE, step(STOP_LOST, "donghai"))
    assert made.service_evidence.off["donghai"].kind is OffProofKind.POWER


def test_attestation_counts_when_no_other_proof_exists() -> None:
    """The host is unreachable and cannot be powered off."""
    made = tools()
    made.hosts, made.power, made.attestations = DARK, Cloud(stuck=True), {"donghai": VOUCHED}
    ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))

    assert made.service_evidence.off == {"donghai": VOUCHED}


@pytest.mark.parametrize(
    ("hosts", "power", "vouched"),
    [
        (DARK, None, {}),
        (DARK, Cloud(stuck=True), {}),
        (None, None, {}),
        (DARK, None, {"anxi": VOUCHED}),
    ],
)
def test_site_without_proof_is_not_off(hosts: Said | None, power: Cloud | None, vouched: dict[str, OffProof]) -> None:
    """Neither an unreachable host nor another site's attestation is proof."""
    made = tools()
    made.hosts, made.power, made.attestations = hosts, power, vouched

    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))
    assert not made.service_evidence.off


def test_failed_stop_overrides_power_state_and_attestation() -> None:
    """A reachable host that cannot stop its database outweighs every other proof."""
    made = tools()
    made.hosts, made.power = Said(failing=frozenset({city.PRIMARY})), Cloud(is_off=True)
    made.attestations = {"donghai": VOUCHED}

    with pytest.raises(OutsideFailed, match="it failed"):
        ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))
    assert not made.service_evidence.off


def test_starting_site_discards_off_proof() -> None:
    """The proof is discarded even if the start fails."""
    made = tools()
    made.record_evidence(
        made.service_evidence.with_off_proof("donghai", VOUCHED)
        .with_off_proof("anxi", VOUCHED)
        .with_fork_result(forked=False)
    )
    made.hosts = Said()
    start_site_databases(made, LOST, CASE, step(START, "donghai"))

    assert (set(made.service_evidence.off), made.service_evidence.forked) == ({"anxi"}, None)
    assert made.hosts.ran == [(city.PRIMARY, START_SCRIPT)]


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
    made, dark = tools(), "entrance-donghai-1"
    hosts = Said(dark=frozenset({dark}))
    made.hosts = hosts
    route_proxies(made, LOST, PlanContext(("donghai",), to), step(build_route_rule(word), to))

    assert {host for host, _ in hosts.ran} == {"entrance-anxi-1", "entrance-changle-1"}
    assert all(f"echo {word} >" in said for _, said in hosts.ran)


def test_route_does_not_wait_for_lost_sites() -> None:
    """Waiting for their proxies would prolong the outage."""

    class Stuck(Said):
        def run(self, host: str, words: Sequence[str], seconds: float) -> str:
            if "donghai" in host:
                time.sleep(30)
            return super().run(host, words, seconds)

    made, began = tools(), time.monotonic()
    made.hosts = Stuck()
    route_proxies(made, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle"))
    assert time.monotonic() - began < 15


def test_route_fails_when_surviving_proxy_is_unreachable() -> None:
    """Every proxy outside the lost sites must be updated."""
    made = tools()
    made.hosts = Said(dark=frozenset({"entrance-anxi-1"}))

    with pytest.raises(NoAnswer):
        route_proxies(
            made, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle")
        )
