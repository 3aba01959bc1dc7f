"""The diagnosis names what has failed and nothing else, and its repairs end in a healthy cloud with one writer."""

from dataclasses import replace
from itertools import combinations
from typing import Any

import pytest

from dr_drills.repair.diagnosis import OPERATOR_RULES, diagnose_cloud
from dr_drills.repair.guards import find_rejoin_plan, is_plan_needed
from dr_drills.repair.state import (
    ETCD_UNIT,
    PATRONI_UNIT,
    ClientImpact,
    CloudState,
    Repair,
    RepairAction,
    RepairFinding,
)
from health.verdicts import CheckResult, Verdict
from playbooks.host.host_report import DatabaseHostState, HostReport, UnitState
from tests.dr_drills.repair.model import SERVICE, SILENT, Failure, ModelCloud, get_host, list_failures
from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.test_recovery import HEALTHY, STATES
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind

CLOUD = ModelCloud(HEALTHY.write("a"))
PRIMARY, STANDBY, REMOTE = (get_host("postgresql", site) for site in SITES)
MEMBER = get_host("etcd", "b")
REPAIR_ROUNDS = 3
"""etcd, then the DR database, then the city's databases."""


def list_repairs(state: CloudState) -> set[Repair]:
    return {one.repair for one in diagnose_cloud(state) if one.repair}


def repair_all(cloud: ModelCloud) -> ModelCloud:
    for _ in range(REPAIR_ROUNDS):
        if repairs := list_repairs(cloud.observe()):
            cloud = cloud.repair(repairs).settle()
    return cloud


def check_recovery(failed: ModelCloud) -> None:
    state = failed.observe()
    visible = {one for one in failed.failures if not one.unit or Failure(one.host) not in failed.failures}
    assert {Failure(one.where, one.unit) for one in diagnose_cloud(state)} == visible
    assert not any(is_plan_needed(state, SERVICE, kind) for kind in (PlanKind.RESTART, PlanKind.REPROTECT))

    cloud = repair_all(failed)

    assert not cloud.failures, failed.failures
    assert diagnose_service(cloud.observe().worlds[SERVICE]).is_healthy, failed.failures
    assert cloud.truth.acked <= set(cloud.truth.log(cloud.truth.primary_of_city()))


def change_host(state: CloudState, name: str, **changes: Any) -> CloudState:
    return replace(state, hosts=tuple(replace(one, **changes) if one.name == name else one for one in state.hosts))


def change_report(state: CloudState, name: str, **changes: Any) -> CloudState:
    report = next(one.report for one in state.hosts if one.name == name)
    assert report is not None
    return change_host(state, name, report=replace(report, **changes))


def fail_check(state: CloudState, rule: str, where: str) -> CloudState:
    return replace(state, checks=(*state.checks, CheckResult(rule, Verdict.FAIL, SERVICE, where, SILENT)))


def get_only_finding(state: CloudState) -> RepairFinding:
    (finding,) = diagnose_cloud(state)
    return finding


def test_healthy_cloud_has_no_findings() -> None:
    """The control for every other test."""
    assert diagnose_cloud(CLOUD.observe()) == ()


def test_every_single_failure_is_named_and_repaired() -> None:
    """Each host and each unit, both before and after Patroni has reacted."""
    assert {ETCD_UNIT, PATRONI_UNIT, "pdns.service", "nginx.service"} <= {one.unit for one in list_failures()}
    for failure in list_failures():
        check_recovery(CLOUD.fail(failure))
        check_recovery(CLOUD.fail(failure).settle())


@pytest.mark.slow
def test_every_pair_of_failures_is_named_and_repaired() -> None:
    """At the same moment, and one after the other with a write in between."""
    for first, second in combinations(list_failures(), 2):
        check_recovery(CLOUD.fail(first, second))
        if first.unit in {"", ETCD_UNIT, PATRONI_UNIT} and second.unit in {"", ETCD_UNIT, PATRONI_UNIT}:
            for one, other in ((first, second), (second, first)):
                cloud = CLOUD.fail(one).settle()
                check_recovery(replace(cloud, truth=cloud.truth.write("a").write("b")).fail(other).settle())


@pytest.mark.parametrize("servers", [True, False])
def test_cloud_in_which_everything_is_down_is_started_in_order(*, servers: bool) -> None:
    """The city's databases start last, once etcd and the DR site show that nobody took over."""
    failed = CLOUD.fail(*(one for one in list_failures() if bool(one.unit) != servers)).settle()

    first = {one.host for one in list_repairs(failed.observe()) if one.unit in {"", PATRONI_UNIT}}

    assert not first & {PRIMARY, STANDBY}
    check_recovery(failed)


@pytest.mark.parametrize(("situation", "lost"), [("dr-leads", CITY), ("survivor-leads", ("a", DR))])
@pytest.mark.parametrize("unit", ["", PATRONI_UNIT])
def test_database_given_up_for_a_takeover_never_takes_writes(situation: str, lost: tuple[str, ...], unit: str) -> None:
    """Whatever else has failed with it, even the evidence of the takeover. The new primary is started, though."""
    given_up = {Failure(get_host("postgresql", site), unit) for site in lost}
    cloud = ModelCloud.from_truth(STATES[situation][0]).fail(*given_up)
    (new,) = set(SITES) - set(lost)

    for other in (one for one in list_failures() if one.unit in {"", ETCD_UNIT, PATRONI_UNIT}):
        repaired = repair_all(cloud.fail(other).settle())
        assert not unit or given_up <= repaired.failures, other
        assert not any(map(repaired.truth.acknowledges, lost)), other
    for failure in (Failure(get_host("postgresql", new)), Failure(get_host("postgresql", new), PATRONI_UNIT)):
        assert failure.repair in list_repairs(cloud.fail(failure).settle().observe())


def test_failback_is_unfinished_only_while_the_dr_site_is_no_standby() -> None:
    """Most of the hosts that report are not proxies."""
    promoted = ModelCloud(replace(CLOUD.truth, dr_follows=False, stopped=frozenset({DR})))

    assert is_plan_needed(promoted.observe(), SERVICE, PlanKind.FINISH_FAILBACK)
    assert not is_plan_needed(CLOUD.observe(), SERVICE, PlanKind.FINISH_FAILBACK)


def test_database_that_a_plan_stopped_is_left_to_the_planner() -> None:
    """Even where the takeover never happened."""
    state = ModelCloud.from_truth(replace(CLOUD.truth, stopped=frozenset("b"))).settle().observe()

    finding = get_only_finding(state)

    assert (finding.id, finding.where, finding.repair) == ("database-kept-down", STANDBY, None)
    assert is_plan_needed(state, SERVICE, PlanKind.RESTART)


def test_database_is_not_started_while_a_site_that_may_have_taken_over_is_unreachable() -> None:
    """An unknown state never allows a start."""
    for unreachable, host in (("b", PRIMARY), ("b", REMOTE), (DR, PRIMARY)):
        cloud = ModelCloud(replace(CLOUD.truth, cut=frozenset({unreachable})))
        down = cloud.fail(Failure(PRIMARY), Failure(STANDBY), Failure(host)).settle()

        assert Failure(host) in repair_all(down).failures


@pytest.mark.parametrize("unit", [ETCD_UNIT, "govcloud-etcd-filter.service"])
def test_etcd_is_not_started_for_a_database_that_was_given_up_and_still_runs(unit: str) -> None:
    """A quorum is all that it lacks to write again."""
    failure = Failure(MEMBER, unit)
    state = ModelCloud.from_truth(STATES["dr-leads"][0]).fail(failure).observe()

    assert failure.repair in list_repairs(state)
    assert not list_repairs(change_report(state, PRIMARY, database=DatabaseHostState(running=True)))


def test_lost_site_is_one_finding_without_credentials_for_its_api() -> None:
    """An operator at the DR site has only that site's credentials, and must not wait for each host of a lost site."""
    state = replace(ModelCloud(STATES["site-lost"][0]).observe(), api_errors={}, sites_without_api=frozenset(SITES))

    lost = get_only_finding(state)

    assert (lost.id, lost.where, lost.needs_operator) == ("site-unreachable", "b", True)


def test_lost_site_is_one_finding_and_a_fence_needs_a_plan() -> None:
    """Its hosts are not listed one by one, and no repair lifts a fence."""
    lost = get_only_finding(ModelCloud(STATES["site-lost"][0]).observe())
    fenced = ModelCloud(STATES["without-copy"][0]).observe()

    assert (lost.component, lost.where, lost.needs_operator) == ("site", "b", True)
    assert (get_only_finding(fenced).id, list_repairs(fenced)) == ("site-fenced", set())
    assert is_plan_needed(fenced, SERVICE, PlanKind.REPROTECT)


@pytest.mark.parametrize(
    ("changes", "name", "command"),
    [
        ({"certificate_days": -1.0}, "certificate-expired", "secrets renew TOPOLOGY --due"),
        ({"free_bytes": {"/": 1 << 30, "/var/lib/postgresql": 0}}, "disk-full", "/var/lib/postgresql"),
        ({"volume_faults": {"/": "disk-stalled"}}, "disk-stalled", "journalctl -k"),
        ({"units": {"pdns.service": UnitState("inactive", "dead", "masked")}}, "service-masked", "unmask"),
    ],
)
def test_cause_that_needs_an_operator_names_the_command(changes: dict[str, Any], name: str, command: str) -> None:
    """The checks that fail because of it are not reported beside it."""
    finding = get_only_finding(fail_check(change_report(CLOUD.observe(), STANDBY, **changes), "S03", STANDBY))

    assert (finding.id, finding.where, finding.repair, finding.needs_operator) == (name, STANDBY, None, True)
    assert command in finding.command


@pytest.mark.parametrize(
    ("server", "name", "command"),
    [
        ("DELETED", "server-deleted", "govcloud deploy TOPOLOGY"),
        ("PAUSED", "server-not-running", "openstack --os-cloud b-admin server unpause id-1"),
        ("ACTIVE", "host-unreachable", "openstack --os-cloud b-admin server reboot id-1"),
        ("", "host-unreachable", ""),
    ],
)
def test_server_that_is_not_simply_off_is_not_started(server: str, name: str, command: str) -> None:
    """Nova's status is the cause."""
    state = change_host(
        CLOUD.fail(Failure(MEMBER)).observe(), MEMBER, server=server, server_id="id-1", cloud_entry="b-admin"
    )

    finding = get_only_finding(state)

    assert (finding.id, finding.command, finding.repair) == (name, command, None)


def test_standby_that_is_about_to_become_synchronous_needs_no_operator() -> None:
    """Alone, the same check means that the commit settings were weakened."""
    weakened = fail_check(CLOUD.observe(), "S08", STANDBY)

    assert get_only_finding(weakened).needs_operator
    rejoining = diagnose_cloud(fail_check(weakened, "S02", STANDBY))
    assert {(one.rule, one.needs_operator) for one in rejoining} == {("S02", False), ("S08", False)}


@pytest.mark.parametrize("rule", OPERATOR_RULES)
def test_refused_probe_needs_no_operator(rule: str) -> None:
    """A standby that is restarting refuses connections, and `recover` must wait for it."""
    violated = fail_check(CLOUD.observe(), rule, STANDBY)
    refused = replace(violated, checks=(replace(violated.checks[-1], is_probe_failure=True),))

    assert get_only_finding(violated).needs_operator
    assert not get_only_finding(refused).needs_operator


def test_failing_check_or_probe_without_a_known_cause_is_still_a_finding() -> None:
    """Also a rule that the diagnosis has never heard of, so that `recover` cannot pass where `status` fails."""
    state = CLOUD.observe()
    paused = get_only_finding(fail_check(state, "S07", ""))

    assert (paused.id, paused.command, paused.needs_operator) == ("cluster-paused", "patronictl resume", True)
    assert get_only_finding(fail_check(state, "S61", "")).component == "link"
    assert get_only_finding(fail_check(state, "S99", STANDBY)).rule == "S99"
    assert diagnose_cloud(replace(state, clients=(ClientImpact("permits", "app", Tristate.UNKNOWN, SILENT),)))


def test_etcd_member_without_data_is_replaced_only_beside_healthy_members() -> None:
    """It is never just started, and never replaced in a takeover."""
    lost = Failure(MEMBER, ETCD_UNIT)

    def list_actions(cloud: ModelCloud) -> list[RepairAction]:
        state = change_report(cloud.observe(), MEMBER, etcd_has_data=False)
        return [one.action for one in list_repairs(state) if one.host == MEMBER]

    assert list_actions(CLOUD.fail(lost)) == [RepairAction.REPLACE_ETCD_MEMBER]
    assert not list_actions(CLOUD.fail(lost, Failure(get_host("etcd", DR))))
    assert not list_actions(ModelCloud.from_truth(STATES["survivor-leads"][0]))


def test_interrupted_member_replacement_is_not_taken_for_a_takeover() -> None:
    """A member is missing in both cases, but taking sites back would stop healthy databases."""
    state = change_report(CLOUD.fail(Failure(MEMBER, ETCD_UNIT)).observe(), MEMBER, etcd_has_data=False)
    state = replace(state, worlds={SERVICE: replace(state.worlds[SERVICE], forced="a")})

    assert list_repairs(state) == {Repair(RepairAction.REPLACE_ETCD_MEMBER, MEMBER, ETCD_UNIT)}
    assert not is_plan_needed(state, SERVICE, PlanKind.TAKE_BACK)


def test_replica_that_cannot_rewind_is_reseeded_only_from_a_primary() -> None:
    """An old error in the log of a replica that streams again means nothing."""

    def observe(cloud: ModelCloud) -> CloudState:
        return change_report(cloud.observe(), STANDBY, database=DatabaseHostState(replay_error="pg_rewind: error"))

    without_primary = CLOUD.fail(Failure(PRIMARY, PATRONI_UNIT))

    assert not diagnose_cloud(observe(CLOUD))
    assert [one.action for one in list_repairs(fail_check(observe(CLOUD), "S03", STANDBY))] == ["reseed-replica"]
    assert {one.host for one in list_repairs(fail_check(observe(without_primary), "S03", STANDBY))} == {PRIMARY}


@pytest.mark.parametrize(
    ("situation", "lost", "plan"),
    [("dr-leads", CITY, PlanKind.FAILBACK), ("survivor-leads", ("a", DR), PlanKind.TAKE_BACK)],
)
def test_servers_left_by_a_takeover_boot_only_while_their_guard_holds(situation, lost, plan) -> None:
    """The boot guard would start Patroni beside a running peer, and a peer that cannot be asked may be running."""
    first, second = (Failure(get_host("postgresql", site)) for site in lost)
    state = ModelCloud.from_truth(STATES[situation][0]).fail(first, second).observe()
    running = HostReport({}, database=DatabaseHostState(running=True))

    assert (list_repairs(state), find_rejoin_plan(state)) == ({first.repair, second.repair}, plan)
    assert not list_repairs(change_host(state, second.host, server=""))
    assert not list_repairs(change_host(state, second.host, server="", report=running))
    assert bool(list_repairs(replace(state, fenced=frozenset()))) is (plan is PlanKind.FAILBACK)
    assert not any("openstack" in one.command for one in diagnose_cloud(state))


def test_host_that_is_cut_off_is_named_without_its_links() -> None:
    """The other sites ping that host. A link between two sites whose hosts all answer is still named."""
    state = change_host(CLOUD.fail(Failure(STANDBY)).observe(), STANDBY, server="ACTIVE")
    links = (CheckResult("S61", Verdict.FAIL, f"{one} - {other}", "", SILENT) for one, other in combinations(SITES, 2))

    findings = diagnose_cloud(replace(state, checks=(*state.checks, *links)))

    assert [one.where for one in findings] == [STANDBY, f"a - {DR}"]


def test_failback_is_not_offered_while_a_database_server_is_off() -> None:
    """Its step that lifts the fences would fail three times."""
    cloud = ModelCloud.from_truth(STATES["dr-leads"][0])

    assert is_plan_needed(cloud.observe(), SERVICE, PlanKind.FAILBACK)
    assert not is_plan_needed(cloud.fail(Failure(PRIMARY)).observe(), SERVICE, PlanKind.FAILBACK)


def test_expiring_certificate_hides_no_other_failure_of_its_host() -> None:
    """It is reported once, although both the host and a check know of it."""
    state = change_report(CLOUD.observe(), STANDBY, certificate_days=9.0)

    expiring, other = diagnose_cloud(fail_check(fail_check(state, "S73", STANDBY), "S03", STANDBY))

    assert (expiring.id, expiring.is_advisory, other.rule) == ("certificate-expiring", True, "S03")
    assert "secrets renew" in expiring.command


@pytest.mark.parametrize(
    ("unit", "name", "action"),
    [
        (UnitState(suspended=True), "service-suspended", RepairAction.RESUME_SERVICE),
        (UnitState("activating", "auto-restart"), "service-not-ready", None),
    ],
)
def test_unit_that_is_neither_stopped_nor_working_is_named(unit: UnitState, name: str, action: str | None) -> None:
    """Systemd is already restarting the second one."""
    finding = get_only_finding(change_report(CLOUD.observe(), STANDBY, units={PATRONI_UNIT: unit}))

    assert (finding.id, finding.repair and finding.repair.action) == (name, action)
