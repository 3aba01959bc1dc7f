"""The built-in scenarios can each be loaded, resolved against the Quanzhou topology, and planned."""

from dataclasses import replace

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
from dr_drills.drills.timers import needs_approval
from govcloud.errors import GateRefused, WrongUsage
from tests.dr_drills import city
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS, TEST_FAILOVER, ScenarioRequirements
from topology.model import Drill
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite

RECOVERY_SCENARIOS = {
    *("city-failover", "failback", "failover", "reprotect", "restart", "take-back", "takeover", "serve-alone"),
    *("switchover", "city-switchover", "forced-failover", "forced-failback", "finish-failback"),
}
"""They carry out one plan by itself, are run by hand, and most cannot be foreseen where all is well."""
ISSUED = {
    *("host-crash", "primary-crash", "site-network-loss", "site-power-loss", "one-line-cut", "city-partition"),
    *("dr-isolated", "carrier-loss", "both-active-lost", "slow-direct-line", "disk-full", "api-outage"),
    *("switchover-and-back", "full-failback", "survivor-alone", "frozen-primary", "sync-lost-then-site-lost"),
    *("false-alarm", "site-network-loss-fast", "site-network-loss-unattended", "clock-step"),
    *("host-network-loss", "server-stop", "service-freeze", "service-stop", "disk-stall", "site-network-loss-lease"),
}
CATALOGUE = sorted(ISSUED | RECOVERY_SCENARIOS)
NEEDED = {"site": "donghai", "carrier": "telecom", "host": "citizen-db-anxi-1"}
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


def build_context(choice: TargetSelection | None = None, holder: str = "donghai") -> ResolutionContext:
    return ResolutionContext(
        city.cloud(), {"citizen-db": healthy(holder)}, HOSTS, choice or TargetSelection(), HOSTS.values()
    )


def written(name: str, holder: str = "donghai", site: str = "donghai") -> ResolvedScenario:
    scenario = load_named_scenario(name)
    needs = {*scenario.needs, *("site" for fault in scenario.faults if fault.target == "site")}
    chosen = TargetSelection(**{need: {**NEEDED, "site": site}[need] for need in needs})
    return resolve_scenario(scenario, build_context(chosen, holder), scenario.levels[-1])


def test_catalogue_contains_every_documented_scenario() -> None:
    """Each scenario has its own file, named after it."""
    assert set(list_scenario_names()) == ISSUED | RECOVERY_SCENARIOS
    assert {name for name in list_scenario_names() if load_named_scenario(name).mends} == RECOVERY_SCENARIOS
    assert all(load_named_scenario(name).scenario == name for name in list_scenario_names())


def test_topology_scenario_table_matches_catalogue() -> None:
    """The topology package cannot import the drills, so it keeps a table; it omits real recoveries."""

    def known(name: str) -> ScenarioRequirements:
        scenario = load_named_scenario(name)
        gone = tuple(str(fault.target) for fault in scenario.faults if fault.fault in {"cut", "power"})
        return ScenarioRequirements(scenario.needs, scenario.levels, gone)

    with_file = {name: one for name, one in SCENARIO_REQUIREMENTS.items() if name != TEST_FAILOVER}
    assert {name: known(name) for name in ISSUED} == with_file


@pytest.mark.parametrize("site", ["donghai", "anxi"])
@pytest.mark.parametrize("holder", ["donghai", "anxi"])
@pytest.mark.parametrize("name", sorted(ISSUED))
def test_scenario_resolves_and_plans_on_quanzhou(name: str, holder: str, site: str) -> None:
    """Every target and fault exists, and no step is refused, whichever site is primary."""
    resolved = written(name, holder, site)
    steps = predict_steps(resolved, {"citizen-db": healthy(holder)})

    assert all(fault.kind in FAULTS_BY_ID[fault.fault].kinds for fault in resolved.faults)
    assert [one.step.id for one in steps if one.refused] == []
    assert bool(resolved.courses) == (resolved.scenario.recovery.by in {"lease", "plan"})
    assert {row[0] for row in predict_timeline(steps, resolved)} >= {"hold", "heal"}


@pytest.mark.parametrize("name", sorted(ISSUED))
def test_schedule_and_run_agree_on_approval(name: str) -> None:
    """`govcloud timers` asks for an approval exactly if the plan that `drill run` makes on a healthy cloud needs one."""
    resolved = written(name)
    steps = predict_steps(resolved, {"citizen-db": healthy()})
    drill = Drill(scenario=name, level=resolved.level)

    assert needs_approval(drill, resolved.scenario) == any(step.needs_second_person for step in steps)


@pytest.mark.parametrize("name", CATALOGUE)
def test_resolved_scenario_survives_json_round_trip(name: str) -> None:
    """A resumed run reads its scenario from the journal."""
    resolved = written(name)

    assert ResolvedScenario.parse(resolved.document()) == resolved


def test_scenario_without_required_target_is_wrong_usage() -> None:
    """The message names the missing option."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(load_named_scenario("api-outage"), build_context(), "full")

    assert "--site" in refused.value.fix.en


@pytest.mark.parametrize("holder", ["donghai", "anxi"])
@pytest.mark.parametrize("name", sorted(name for name in ISSUED if name.startswith(("site-", "survivor"))))
def test_site_loss_without_a_site_takes_the_primarys_site(name: str, holder: str) -> None:
    """A schedule thus moves the primary every time, and the report names the site."""
    resolved = resolve_scenario(load_named_scenario(name), build_context(holder=holder), "full")

    assert (resolved.faults[0].name, resolved.choice.site) == (holder, holder)


@pytest.mark.parametrize("name", ["site-network-loss", "site-power-loss", "host-crash", "site-network-loss-lease"])
@pytest.mark.parametrize("failover", ["fast", "lease"])
def test_plain_scenarios_use_the_failover_of_the_tier(name: str, failover: str) -> None:
    """The agents are held back only if the tier has none, or the scenario's name asks for the lease."""
    cloud = city.cloud()
    tiers = {key: tier.model_copy(update={"failover": failover}) for key, tier in cloud.tiers.items()}
    context = replace(build_context(), cloud=cloud.model_copy(update={"tiers": tiers}))

    resolved = resolve_scenario(load_named_scenario(name), context, "full")

    by_lease = failover == "lease" or name.endswith("-lease")
    assert resolved.scenario.recovery.is_unattended is not by_lease
    assert [request.kind for request in resolved.courses] == ["failover-by-lease"] * by_lease


def test_unknown_site_error_lists_known_sites() -> None:
    """The hint lists the sites of the topology."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(
            load_named_scenario("site-network-loss"), build_context(TargetSelection(site="dongai")), "full"
        )

    assert "donghai" in refused.value.fix.zh


@pytest.mark.parametrize("name", ["host-crash", "disk-full", "frozen-primary"])
@pytest.mark.parametrize(("holder", "other"), [("donghai", "anxi"), ("anxi", "donghai")])
def test_primary_scenario_is_refused_for_other_site(name: str, holder: str, other: str) -> None:
    """Naming one site must not crash a host at another; the right site or none is accepted."""
    with pytest.raises(GateRefused) as refused:
        resolve_scenario(load_named_scenario(name), build_context(TargetSelection(site=other), holder), "full")

    assert refused.value.where == f"--site {other}"
    assert holder in refused.value.what.en
    assert holder in refused.value.what.zh
    unnamed, rightly = (
        resolve_scenario(load_named_scenario(name), build_context(TargetSelection(site=site), holder), "full")
        for site in ("", holder)
    )
    assert [fault.name for fault in unnamed.faults] == [f"citizen-db-{holder}-1"]
    assert (unnamed.faults, unnamed.courses) == (rightly.faults, rightly.courses)


def test_scenario_with_primary_and_site_faults_accepts_any_site() -> None:
    """The named site is the target of one fault, wherever the primary is."""
    scenario = load_named_scenario("host-crash")
    both = scenario.model_copy(update={"faults": (*scenario.faults, *load_named_scenario("site-network-loss").faults)})

    resolved = resolve_scenario(both, build_context(TargetSelection(site="anxi")), "full")
    assert [fault.name for fault in resolved.faults] == ["citizen-db-donghai-1", "anxi"]


@pytest.mark.parametrize("name", ["both-active-lost", "failback", "full-failback", "restart", "takeover"])
def test_active_site_scenario_is_refused_for_dr_site(name: str) -> None:
    """The DR site cannot be the lost site or the target of a plan between active sites."""
    with pytest.raises(WrongUsage) as refused:
        resolve_scenario(
            load_named_scenario(name),
            build_context(TargetSelection(site="changle")),
            load_named_scenario(name).levels[-1],
        )

    assert refused.value.where == "--site changle"
    assert "donghai, anxi" in refused.value.fix.en


def test_scenario_without_plan_accepts_dr_site() -> None:
    """No plan is executed, so the DR site's OpenStack can be the target too."""
    assert (
        resolve_scenario(load_named_scenario("api-outage"), build_context(TargetSelection(site="changle")), "full")
        .faults[0]
        .name
        == "changle"
    )


def test_unknown_scenario_error_suggests_similar_names() -> None:
    """The suggestion comes from the catalogue."""
    with pytest.raises(WrongUsage) as refused:
        find_scenario_file("site-netwrk-loss")

    assert "site-network-loss" in refused.value.fix.en


def test_primary_target_resolves_to_current_primary() -> None:
    """The host is chosen from the observed state, not from the topology file."""
    assert resolve_target(SymbolicTarget.PRIMARY_HOST, build_context()) == ("citizen-db-donghai-1",)
    assert resolve_target(SymbolicTarget.PRIMARY_HOST, build_context(holder="anxi")) == ("citizen-db-anxi-1",)
    assert resolve_target(SymbolicTarget.SYNC_HOST, build_context(holder="anxi")) == ("citizen-db-donghai-1",)
    assert resolve_target(SymbolicTarget.OTHER_SITE, build_context(holder="anxi")) == ("donghai",)


def test_link_targets_partition_all_links() -> None:
    """Direct links join the active sites, DR links lead to the DR site, and there are no others."""
    direct, away = (
        resolve_target(SymbolicTarget.DIRECT_LINKS, build_context()),
        resolve_target(SymbolicTarget.DR_LINKS, build_context()),
    )

    assert direct == ("donghai-anxi-unicom", "donghai-anxi-telecom")
    assert len(direct) + len(away) == len(city.cloud().links)


def test_primary_target_is_refused_when_primary_is_unknown() -> None:
    """There is no fallback to the first site of the topology."""
    unknown = ResolutionContext(
        city.cloud(), {"citizen-db": ClusterState({}, {}, (), "", "?", None)}, HOSTS, TargetSelection()
    )

    with pytest.raises(GateRefused):
        resolve_target(SymbolicTarget.PRIMARY_HOST, unknown)


def test_every_symbolic_target_has_a_kind() -> None:
    """Each target that a scenario file may name maps to a target kind."""
    assert set(KIND_BY_TARGET) == set(SymbolicTarget)
