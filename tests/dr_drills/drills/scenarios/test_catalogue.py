"""The scenarios that come with govcloud: each can be read, aimed at Quanzhou, and foreseen."""

from __future__ import annotations

import pytest

from dr_drills.drills.forecast import predict_steps, predict_timeline
from dr_drills.drills.resolution import (
    ResolutionContext,
    ResolvedScenario,
    TargetSelection,
    resolve_scenario,
    resolve_target,
)
from dr_drills.drills.scenarios.catalogue import find_scenario_file, list_scenario_names, load_named_scenario
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID
from dr_drills.drills.scenarios.scenario import KIND_BY_TARGET, SymbolicTarget
from govcloud.errors import GateRefused, WrongUsage
from tests.dr_drills import city
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS, ScenarioRequirements
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite

MENDING = {
    *("city-failover", "failback", "failover", "reprotect", "restart", "take-back", "takeover"),
    *("switchover", "city-switchover"),
}
"""They carry out one plan by itself, are run by hand, and most cannot be foreseen where all is well."""
ISSUED = {
    *("host-crash", "primary-crash", "site-network-loss", "site-power-loss", "one-line-cut", "city-partition"),
    *("dr-isolated", "carrier-loss", "both-active-lost", "slow-direct-line", "disk-full", "api-outage"),
    *("switchover-and-back", "full-failback", "survivor-alone", "frozen-primary", "sync-lost-then-site-lost"),
    *("false-alarm", "site-network-loss-fast", "site-network-loss-unattended", "clock-step"),
}
CATALOGUE = sorted(ISSUED | MENDING)
NEEDED = {"site": "donghai", "carrier": "telecom"}
HOSTS = {("citizen-db", site): f"citizen-db-{site}-1" for site in ("donghai", "anxi", "changle")}


def healthy(holder: str = "donghai") -> ClusterState:
    other = {"donghai": "anxi", "anxi": "donghai"}[holder]
    roles = {holder: NodeRole.PRIMARY, other: NodeRole.STANDBY, "changle": NodeRole.STANDBY_LEADER}
    return ClusterState(
        sites={site: ObservedSite() for site in roles},
        nodes={site: ObservedNode(role) for site, role in roles.items()},
        city=("donghai", "anxi"),
        dr="changle",
        holder=holder,
        copies=frozenset({other}),
    )


def stage(choice: TargetSelection | None = None, holder: str = "donghai") -> ResolutionContext:
    return ResolutionContext(city.cloud(), {"citizen-db": healthy(holder)}, HOSTS, choice or TargetSelection())


def written(name: str, holder: str = "donghai", site: str = "donghai") -> ResolvedScenario:
    scenario = load_named_scenario(name)
    chosen = TargetSelection(**{need: {**NEEDED, "site": site}[need] for need in scenario.needs})
    return resolve_scenario(scenario, stage(chosen, holder), scenario.levels[-1])


def test_catalogue_of_scenarios_has_all_that_were_promised() -> None:
    """Each is a file of its own, named as the scenario in it."""
    assert set(list_scenario_names()) == ISSUED | MENDING
    assert {name for name in list_scenario_names() if load_named_scenario(name).mends} == MENDING
    assert all(load_named_scenario(name).scenario == name for name in list_scenario_names())


def test_topology_knows_of_every_scenario_what_it_needs_and_takes_away() -> None:
    """The language is below the drills and cannot ask them; none that mends can be had by the clock."""

    def known(name: str) -> ScenarioRequirements:
        scenario = load_named_scenario(name)
        gone = tuple(str(fault.target) for fault in scenario.faults if fault.fault in {"cut", "power"})
        return ScenarioRequirements(scenario.needs, scenario.levels, gone)

    assert {name: known(name) for name in ISSUED} == SCENARIO_REQUIREMENTS


@pytest.mark.parametrize("site", ["donghai", "anxi"])
@pytest.mark.parametrize("holder", ["donghai", "anxi"])
@pytest.mark.parametrize("name", sorted(ISSUED))
def test_scenario_aimed_at_quanzhou_can_be_foreseen(name: str, holder: str, site: str) -> None:
    """Every target has a name there, every fault exists, and no step of its plan would be refused, whoever leads."""
    script = written(name, holder, site)
    steps = predict_steps(script, {"citizen-db": healthy(holder)})

    assert all(fault.kind in FAULTS_BY_ID[fault.fault].kinds for fault in script.faults)
    assert [one.step.id for one in steps if one.refused] == []
    assert bool(script.courses) == (script.scenario.recovery.by in {"lease", "plan"})
    assert {row[0] for row in predict_timeline(steps, script)} >= {"hold", "heal"}


@pytest.mark.parametrize("name", CATALOGUE)
def test_script_written_down_and_read_again_is_the_same(name: str) -> None:
    """What a dead controller was to do can be read from its journal."""
    script = written(name)

    assert ResolvedScenario.parse(script.document()) == script


def test_scenario_without_what_it_needs_is_wrong_usage() -> None:
    """The message says which option is missing."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(load_named_scenario("site-network-loss"), stage(), "full")

    assert "--site" in refused.value.fix.en


def test_scenario_for_a_site_there_is_not_names_those_there_are() -> None:
    """A slip of the hand is told from the topology's names."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(load_named_scenario("site-network-loss"), stage(TargetSelection(site="dongai")), "full")

    assert "donghai" in refused.value.fix.zh


@pytest.mark.parametrize("name", ["host-crash", "disk-full", "frozen-primary"])
@pytest.mark.parametrize(("holder", "other"), [("donghai", "anxi"), ("anxi", "donghai")])
def test_scenario_that_hits_the_primary_is_refused_for_another_site(name: str, holder: str, other: str) -> None:
    """Whoever names one site must not break a host at the other; without a name, or with the right one, it goes on."""
    with pytest.raises(GateRefused) as refused:
        resolve_scenario(load_named_scenario(name), stage(TargetSelection(site=other), holder), "full")

    assert refused.value.where == f"--site {other}"
    assert holder in refused.value.what.en
    assert holder in refused.value.what.zh
    unnamed, rightly = (
        resolve_scenario(load_named_scenario(name), stage(TargetSelection(site=site), holder), "full")
        for site in ("", holder)
    )
    assert [fault.name for fault in unnamed.faults] == [f"citizen-db-{holder}-1"]
    assert (unnamed.faults, unnamed.courses) == (rightly.faults, rightly.courses)


def test_scenario_that_hits_the_primary_and_a_site_takes_any_site() -> None:
    """The site that is named is what one of its faults hits, wherever the primary is."""
    scenario = load_named_scenario("host-crash")
    both = scenario.model_copy(update={"faults": (*scenario.faults, *load_named_scenario("site-network-loss").faults)})

    script = resolve_scenario(both, stage(TargetSelection(site="anxi")), "full")
    assert [fault.name for fault in script.faults] == ["citizen-db-donghai-1", "anxi"]


@pytest.mark.parametrize("name", ["both-active-lost", "failback", "full-failback", "restart", "takeover"])
def test_scenario_whose_plans_lead_through_active_sites_is_refused_for_the_dr_site(name: str) -> None:
    """The DR site cannot be the one of the city that is to lead, or was lost."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(
            load_named_scenario(name), stage(TargetSelection(site="changle")), load_named_scenario(name).levels[-1]
        )

    assert refused.value.where == "--site changle"
    assert "donghai, anxi" in refused.value.fix.en


def test_fault_that_can_hit_the_dr_site_takes_its_name() -> None:
    """No plan is carried out: its OpenStack may be broken as any other."""
    assert (
        resolve_scenario(load_named_scenario("api-outage"), stage(TargetSelection(site="changle")), "full")
        .faults[0]
        .name
        == "changle"
    )


def test_scenario_of_no_name_is_answered_with_near_ones() -> None:
    """The suggestion is one of the catalogue."""
    with pytest.raises(WrongUsage) as refused:
        find_scenario_file("site-netwrk-loss")

    assert "site-network-loss" in refused.value.fix.en


def test_aim_at_the_primary_follows_who_is_primary_now() -> None:
    """A host is chosen from what is observed, never from the file."""
    assert resolve_target(SymbolicTarget.PRIMARY_HOST, stage()) == ("citizen-db-donghai-1",)
    assert resolve_target(SymbolicTarget.PRIMARY_HOST, stage(holder="anxi")) == ("citizen-db-anxi-1",)
    assert resolve_target(SymbolicTarget.SYNC_HOST, stage(holder="anxi")) == ("citizen-db-donghai-1",)
    assert resolve_target(SymbolicTarget.OTHER_SITE, stage(holder="anxi")) == ("donghai",)


def test_aim_at_lines_means_those_between_or_beyond_the_active_sites() -> None:
    """Direct lines join active sites, DR lines lead away; together they are all lines."""
    direct, away = (
        resolve_target(SymbolicTarget.DIRECT_LINKS, stage()),
        resolve_target(SymbolicTarget.DR_LINKS, stage()),
    )

    assert direct == ("donghai-anxi-unicom", "donghai-anxi-telecom")
    assert len(direct) + len(away) == len(city.cloud().links)


def test_aim_at_a_primary_nobody_knows_is_refused() -> None:
    """Unknown is not the first site of the file."""
    unknown = ResolutionContext(
        city.cloud(), {"citizen-db": ClusterState({}, {}, (), "", "?", None)}, HOSTS, TargetSelection()
    )

    with pytest.raises(GateRefused):
        resolve_target(SymbolicTarget.PRIMARY_HOST, unknown)


def test_aims_that_can_be_written_all_have_a_kind() -> None:
    """No aim of the language is without a kind of target."""
    assert set(KIND_BY_TARGET) == set(SymbolicTarget)
