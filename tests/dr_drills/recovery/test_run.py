"""A real recovery restores the cloud from any state that an interrupted run can leave."""

from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills.environment import RunListener
from dr_drills.drills.healing import heal_run
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import EventKind, find_outage_start_event
from dr_drills.evidence.journal.file import read_events
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.next_steps import RECOVER_HINT, STATUS_HINT, suggest_next_step
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.recovery.run import RecoveryRun
from tests.dr_drills.drills.simulated_cloud import (
    BY_LEASE,
    CITY_LOST,
    FAST,
    FULL_APPROVALS,
    RUN,
    SERVICE,
    THERE_AND_BACK,
    SimulatedCloud,
    build_scenario,
    load_cloud,
    snapshot_run,
)
from tests.topology.planning.sites import CITY, DR, OPERATOR, SITES
from tests.topology.planning.truth import SimulatedCloud as Truth
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanContext, PlanKind

A_AND_DR = PlanContext(("a", DR), "b")
ALONE = build_scenario(
    "survivor-alone",
    A_AND_DR.lost,
    [PlanRequest(PlanKind.TAKEOVER, A_AND_DR)],
    [PlanRequest(PlanKind.TAKE_BACK, A_AND_DR)],
)
CITY_FAILOVER = build_scenario("city-failover", (), [PlanRequest(PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))])
FAILBACK = build_scenario("failback", (), [PlanRequest(PlanKind.FAILBACK, PlanContext(CITY, "a"))])
RESTART = build_scenario("restart", (), [PlanRequest(PlanKind.RESTART, PlanContext(SITES, "a"))])
BROKEN = {one.scenario.scenario: one for one in (BY_LEASE, FAST, CITY_LOST, ALONE, THERE_AND_BACK)}
LEAVING = {"both-active-lost", "survivor-alone"}
"""Of which something is left to put right when they are killed at some moment and healed."""
MAX_PLANS = 3


def is_fully_restored(cloud: SimulatedCloud) -> bool:
    """Return whether an active site is primary with a standby, the DR site follows, and nothing is fenced or stopped."""
    truth = cloud.truth
    copies = truth.observe("b").copies
    return bool(truth.primary_of_city() and truth.dr_follows and copies and not truth.fences and not truth.stopped)


def run_recommended_plans(cloud: SimulatedCloud) -> list[str]:
    """Run the recommended plan until there is none, and return the plans that ran."""
    ran: list[str] = []
    cloud.controller_site = OPERATOR
    while (found := diagnose_service(cloud.observe_services()[SERVICE]).plan) and len(ran) < MAX_PLANS:
        (cloud.folder / RUN).rename(cloud.folder / f"before-{len(ran)}")
        ran.append(str(found.kind))
        recovery = build_scenario(str(found.kind), (), [PlanRequest(found.kind, found.case)])
        with cloud.begin(recovery) as journal:
            assert cloud.run_drill(recovery, journal) == "pass", (ran, read_events(cloud.folder / RUN)[-1].data)
    return ran


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["act", "event"])
@pytest.mark.parametrize("broken", BROKEN.values(), ids=list(BROKEN))
def test_recommended_plans_restore_cloud_after_healed_run(
    tmp_path: Path, broken: ResolvedScenario, moment: str
) -> None:
    """Wherever the run was killed, the plans restore a primary and its standby."""
    ran = []
    for folder in snapshot_run(tmp_path, broken, moment):
        cloud = load_cloud(folder, broken)
        with cloud.resume() as journal:
            heal_run(journal, cloud, cloud, broken, lambda _: None, cloud.sleep)
        cloud.sleep(60.0)
        ran += run_recommended_plans(cloud)
        assert is_fully_restored(cloud), (folder.name, cloud.truth)

    assert bool(ran) >= (broken.scenario.scenario in LEAVING)


@pytest.mark.parametrize("begun", [True, False])
def test_recover_is_suggested_only_after_a_step_started(tmp_path: Path, *, begun: bool) -> None:
    """A run that started no step suggests `status` instead."""
    cloud = SimulatedCloud(tmp_path, DR)
    with cloud.begin(CITY_LOST) as journal:
        if begun:
            cloud.run_drill(CITY_LOST, journal)

        assert suggest_next_step(journal.events) == (RECOVER_HINT if begun else STATUS_HINT)


def test_recovery_starts_on_unhealthy_cloud_with_active_fault(tmp_path: Path) -> None:
    """A recovery skips the health gate and relies on the guards of its steps."""
    cloud = SimulatedCloud(tmp_path, OPERATOR, unhealthy=("S01 citizen-db: there is no primary",))
    cloud.save(
        replace(cloud.truth, stopped=frozenset(CITY), minds=frozenset()), frozenset({ActiveFault("cut", "link", "x")})
    )
    cloud.after_act = lambda: setattr(cloud, "unhealthy", ())
    with cloud.begin(RESTART) as journal:
        assert cloud.run_drill(RESTART, journal) == "pass"

    gates = [
        event.data for event in read_events(tmp_path / RUN) if event.kind == EventKind.GATE and event.row == "gate"
    ]
    assert [(gate["passed"], gate["remarks"][0]) for gate in gates] == [(True, "active fault: cut link x")]
    assert is_fully_restored(cloud)


def test_dr_failover_does_not_wait_for_lost_sites(tmp_path: Path) -> None:
    """The run passes with the active sites still fenced, and suggests `recover`."""
    recovery = CITY_FAILOVER
    cloud = SimulatedCloud(tmp_path, DR, truth=replace(SimulatedCloud(tmp_path).truth, cut=frozenset(CITY)))
    notes: list[str] = []
    with cloud.begin(recovery) as journal:
        environment = cloud.build_environment(RunListener(note=lambda text: notes.append(text.en)))
        verdict = RecoveryRun(recovery, environment, journal, FULL_APPROVALS).run()

    assert (verdict, cloud.truth.dr_leads) == ("pass", True)
    assert {shut for _, shut in cloud.truth.fences} == set(CITY)
    assert not [e for e in read_events(tmp_path / RUN) if e.kind == EventKind.HEALED]
    assert notes[-1] == RECOVER_HINT.en
    assert not [e for e in read_events(tmp_path / RUN) if e.data.get("phase") == "rejoin"]


def dr_primary_state(folder: Path) -> Truth:
    """Return the state in which the DR site is primary and the lost sites are reachable again."""
    cloud = SimulatedCloud(folder, DR, truth=replace(SimulatedCloud(folder).truth, cut=frozenset(CITY)))
    with cloud.begin(CITY_FAILOVER) as journal:
        cloud.run_drill(CITY_FAILOVER, journal)
    (folder / RUN).rename(folder / "before")
    return replace(cloud.truth, cut=frozenset(), up=frozenset(SITES))


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["act", "event"])
def test_recovery_killed_anywhere_can_be_resumed(tmp_path: Path, moment: str) -> None:
    """It resumes from every phase without split-brain."""
    recovery = FAILBACK
    for folder in snapshot_run(tmp_path, recovery, moment, dr_primary_state(tmp_path)):
        cloud = load_cloud(folder, recovery)
        with cloud.resume() as journal:
            cloud.run_drill(recovery, journal)
        assert is_fully_restored(cloud), (folder.name, cloud.truth)


def test_failback_outage_counts_from_dr_demotion(tmp_path: Path) -> None:
    """The DR site serves clients during all earlier steps."""
    cloud = SimulatedCloud(tmp_path, DR, truth=dr_primary_state(tmp_path))
    with cloud.begin(FAILBACK) as journal:
        verdict = cloud.run_drill(FAILBACK, journal)
        found = find_outage_start_event(journal.events)

    assert verdict == "pass"
    assert found is not None
    assert (found.kind, found.row) == (EventKind.STEP_INTENT, "demote-dr")


def test_outage_of_plan_without_steps_counts_from_client_start(tmp_path: Path) -> None:
    """The standby rejoined by itself, so the outage is measured as zero."""
    cloud, recovery = (
        SimulatedCloud(tmp_path, OPERATOR),
        build_scenario("reprotect", (), [PlanRequest(PlanKind.REPROTECT, PlanContext(("b",), "a"))]),
    )
    with cloud.begin(recovery) as journal:
        assert find_outage_start_event(journal.events) is None
        assert cloud.run_drill(recovery, journal) == "pass"
        found = find_outage_start_event(journal.events)

    assert found is not None
    assert (found.kind, found.data["phase"]) == (EventKind.PHASE_BEGAN, "hold")


@pytest.mark.parametrize("is_cut", [True, False])
def test_failed_move_without_a_primary_ends_without_waiting_for_the_database(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_cut: bool
) -> None:
    """Each use of the test rows would wait for a timeout while the run holds the lock that `recover` needs."""
    cloud, reads = SimulatedCloud(tmp_path, OPERATOR), []
    move = build_scenario("city-switchover", (), [PlanRequest(PlanKind.CITY_SWITCHOVER, PlanContext((), DR))])

    def cut_dr_site() -> None:
        if is_cut and cloud.truth.city_follows:
            cloud.truth = replace(cloud.truth, cut=frozenset({DR}))

    cloud.after_act = cut_dr_site
    monkeypatch.setattr(cloud, "read_markers", lambda: reads.append(cloud.now) or frozenset())
    with cloud.begin(move) as journal:
        assert cloud.run_drill(move, journal) == ("unknown" if is_cut else "pass")

    assert (read_events(tmp_path / RUN)[-1].kind, bool(reads)) == (EventKind.RUN_ENDED, not is_cut)
