"""Databases stopped for good, and who may say so."""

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


def test_proof_of_the_host_counts_when_its_database_was_stopped() -> None:
    """The host stopped it, and says that nothing runs."""
    made = tools()
    made.hosts = Said()
    ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))

    assert made.service_evidence.off["donghai"].kind is OffProofKind.HOST


def test_server_of_a_dark_host_is_shut_off_and_its_cloud_vouches_for_it() -> None:
    """A server that is shut off runs no database; once it is started, nobody vouches any more."""
    made = tools()
    made.hosts, made.power = DARK, Cloud()
    ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))

    assert made.service_evidence.off["donghai"].kind is OffProofKind.POWER
    with pytest.raises(OutsideFailed, match="no route"):
        start_site_databases(made, LOST, CASE, step(START, "donghai"))
    assert not made.power.is_off
    assert not made.service_evidence.off


def test_server_that_nobody_agreed_to_shut_off_is_only_looked_at() -> None:
    """A host that is coming back does not answer at once: it must not lose its power for that."""
    made = tools()
    made.hosts, made.power = DARK, Cloud()
    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(made, LOST, CASE, step(STOP_LOST, "donghai"))
    assert not made.power.is_off

    made.power.is_off = True
    ensure_databases_off(made, LOST, CASE, step(STOP_LOST, "donghai"))
    assert made.service_evidence.off["donghai"].kind is OffProofKind.POWER


def test_proof_of_a_person_counts_when_nobody_else_can_tell() -> None:
    """He vouched for this site, by name."""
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
def test_site_that_nobody_proves_off_is_not(
    hosts: Said | None, power: Cloud | None, vouched: dict[str, OffProof]
) -> None:
    """Dark is not off, and another site's proof is none."""
    made = tools()
    made.hosts, made.power, made.attestations = hosts, power, vouched

    with pytest.raises(OutcomeUnknown):
        ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))
    assert not made.service_evidence.off


def test_host_whose_database_goes_on_is_believed_before_anyone_else() -> None:
    """It was entered and says so; neither its cloud nor a person can know better."""
    made = tools()
    made.hosts, made.power = Said(failing=frozenset({city.PRIMARY})), Cloud(is_off=True)
    made.attestations = {"donghai": VOUCHED}

    with pytest.raises(OutsideFailed, match="it failed"):
        ensure_databases_off(made, LOST, CASE, step(PROVE_OFF, "donghai"))
    assert not made.service_evidence.off


def test_site_that_is_started_is_proven_off_no_more() -> None:
    """What was proven counts until the database may run again, also where starting it failed."""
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


def test_database_that_a_plan_stopped_refuses_to_start_until_a_plan_starts_it(tmp_path: Path) -> None:
    """Also for a play that configures its host: the unit has an assertion that fails while the file is there."""
    install(tmp_path, "#!/bin/sh\n[ $1 != is-active ]\n")
    hosts, kept = Units({city.PRIMARY: tmp_path}), tmp_path / "units/patroni.service.d/govcloud-stopped.conf"
    with suppress(OutsideFailed):  # whether a PostgreSQL runs on this machine is not the point
        hosts.run(city.PRIMARY, ("sh", "-c", STOP_SCRIPT), 10)

    assert kept.read_text(encoding="utf-8").splitlines()[1:] == ["[Unit]", f"AssertPathExists=!{kept}"]
    hosts.run(city.PRIMARY, ("sh", "-c", START_SCRIPT), 10)
    assert not kept.exists()


@pytest.mark.parametrize(("to", "word"), [("changle", ClusterSide.DR), ("anxi", ClusterSide.CITY)])
def test_route_leads_every_proxy_to_the_side_of_the_new_primary(to: str, word: ClusterSide) -> None:
    """One word in one file, replaced as a whole; a proxy of a lost site may be dark."""
    made, dark = tools(), "entrance-donghai-1"
    hosts = Said(dark=frozenset({dark}))
    made.hosts = hosts
    route_proxies(made, LOST, PlanContext(("donghai",), to), step(build_route_rule(word), to))

    assert {host for host, _ in hosts.ran} == {"entrance-anxi-1", "entrance-changle-1"}
    assert all(f"echo {word} >" in said for _, said in hosts.ran)


def test_route_does_not_wait_for_proxies_of_a_site_that_is_given_up() -> None:
    """Citizens wait for the others."""

    class Stuck(Said):
        def run(self, host: str, words: Sequence[str], seconds: float) -> str:
            if "donghai" in host:
                time.sleep(30)
            return super().run(host, words, seconds)

    made, began = tools(), time.monotonic()
    made.hosts = Stuck()
    route_proxies(made, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle"))
    assert time.monotonic() - began < 15


def test_route_that_a_proxy_was_not_told_is_no_answer() -> None:
    """A proxy of a site that is not given up must be told."""
    made = tools()
    made.hosts = Said(dark=frozenset({"entrance-anxi-1"}))

    with pytest.raises(NoAnswer):
        route_proxies(
            made, LOST, PlanContext(("donghai",), "changle"), step(build_route_rule(ClusterSide.DR), "changle")
        )
