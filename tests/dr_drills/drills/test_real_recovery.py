"""A real recovery restores the cloud from any state that an interrupted run can leave."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills.environment import RunListener
from dr_drills.drills.healing import heal_run
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run import RunController
from dr_drills.drills.scenarios.faults import ActiveFault
from dr_drills.evidence.journal.event import EventKind, find_outage_start_event
from dr_drills.evidence.journal.file import read_events
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.next_steps import RECOVER_HINT, STATUS_HINT, suggest_next_step
from tests.dr_drills.drills.stand import (
    BY_LEASE,
    CITY_LOST,
    FAST,
    RUN,
    SEATS,
    SERVICE,
    THERE_AND_BACK,
    TOGETHER,
    Stand,
    copied,
    script,
)
from tests.topology.planning.sites import CITY, DR, OPERATOR, SITES
from tests.topology.planning.truth import Truth
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanContext, PlanKind

A_AND_DR = PlanContext(("a", DR), "b")
ALONE = script(
    "survivor-alone",
    A_AND_DR.lost,
    [PlanRequest(PlanKind.TAKEOVER, A_AND_DR)],
    [PlanRequest(PlanKind.TAKE_BACK, A_AND_DR)],
)
CITY_FAILOVER = script("city-failover", (), [PlanRequest(PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))])
FAILBACK = script("failback", (), [PlanRequest(PlanKind.FAILBACK, PlanContext(CITY, "a"))])
RESTART = script("restart", (), [PlanRequest(PlanKind.RESTART, PlanContext(SITES, "a"))])
BROKEN = {one.scenario.scenario: one for one in (BY_LEASE, FAST, CITY_LOST, ALONE, THERE_AND_BACK)}
LEAVING = {"both-active-lost", "survivor-alone"}
"""Of which something is left to put right when they are killed at some moment and healed."""
MOST = 3


def whole(cloud: Stand) -> bool:
    """Return whether an active site is primary with a standby, the DR site follows, and nothing is fenced or stopped."""
    truth = cloud.truth
    copies = truth.observe("b").copies
    return bool(truth.primary_of_city() and truth.dr_follows and copies and not truth.fences and not truth.stopped)


def put_right(cloud: Stand) -> list[str]:
    """Run the recommended plan until there is none, and return the plans that ran."""
    ran: list[str] = []
    cloud.seat = OPERATOR
    while (found := diagnose_service(cloud.observe_services()[SERVICE]).plan) and len(ran) < MOST:
        (cloud.folder / RUN).rename(cloud.folder / f"before-{len(ran)}")
        ran.append(str(found.kind))
        mending = script(str(found.kind), (), [PlanRequest(found.kind, found.case)])
        with cloud.begin(mending) as journal:
            assert cloud.rehearse(mending, journal) == "pass", (ran, read_events(cloud.folder / RUN)[-1].data)
    return ran


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["act", "event"])
@pytest.mark.parametrize("broken", BROKEN.values(), ids=list(BROKEN))
def test_recommended_plans_restore_cloud_after_healed_run(
    tmp_path: Path, broken: ResolvedScenario, moment: str
) -> None:
    """Wherever the run was killed, the plans restore a primary and its standby."""
    ran = []
    for folder in copied(tmp_path, broken, moment):
        cloud = Stand.again(folder, SEATS.get(broken.scenario.scenario, "b"))
        with cloud.resume() as journal:
            heal_run(journal, cloud, cloud, broken, lambda _: None, cloud.sleep)
        cloud.sleep(60.0)
        ran += put_right(cloud)
        assert whole(cloud), (folder.name, cloud.truth)

    assert bool(ran) >= (broken.scenario.scenario in LEAVING)


@pytest.mark.parametrize("begun", [True, False])
def test_recover_is_suggested_only_after_a_step_started(tmp_path: Path, *, begun: bool) -> None:
    """A run that started no step suggests `status` instead."""
    cloud = Stand(tmp_path, DR)
    with cloud.begin(CITY_LOST) as journal:
        if begun:
            cloud.rehearse(CITY_LOST, journal)

        assert suggest_next_step(journal.events) == (RECOVER_HINT if begun else STATUS_HINT)


def test_recovery_starts_on_unhealthy_cloud_with_active_fault(tmp_path: Path) -> None:
    """A recovery skips the health gate and relies on the guards of its steps."""
    cloud = Stand(tmp_path, OPERATOR, unhealthy=("S01 citizen-db: there is no primary",))
    cloud.save(
        replace(cloud.truth, stopped=frozenset(CITY), minds=frozenset()), frozenset({ActiveFault("cut", "link", "x")})
    )
    cloud.after_act = lambda: setattr(cloud, "unhealthy", ())
    with cloud.begin(RESTART) as journal:
        assert cloud.rehearse(RESTART, journal) == "pass"

    gates = [
        event.data for event in read_events(tmp_path / RUN) if event.kind == EventKind.GATE and event.row == "gate"
    ]
    assert [(gate["passed"], gate["remarks"][0]) for gate in gates] == [(True, "active fault: cut link x")]
    assert whole(cloud)


def test_dr_failover_does_not_wait_for_lost_sites(tmp_path: Path) -> None:
    """The run passes with the active sites still fenced, and suggests `recover`."""
    mending = CITY_FAILOVER
    cloud = Stand(tmp_path, DR, truth=replace(Stand(tmp_path).truth, cut=frozenset(CITY)))
    notes: list[str] = []
    with cloud.begin(mending) as journal:
        environment = cloud.build_environment(RunListener(note=lambda text: notes.append(text.en)))
        verdict = RunController(mending, environment, journal, TOGETHER).run()

    assert (verdict, cloud.truth.dr_leads) == ("pass", True)
    assert {shut for _, shut in cloud.truth.fences} == set(CITY)
    assert not [e for e in read_events(tmp_path / RUN) if e.kind == EventKind.HEALED]
    assert notes[-1] == RECOVER_HINT.en
    assert not [e for e in read_events(tmp_path / RUN) if e.data.get("phase") == "rejoin"]


def led_from_afar(folder: Path) -> Truth:
    """Return the state in which the DR site is primary and the lost sites are reachable again."""
    cloud = Stand(folder, DR, truth=replace(Stand(folder).truth, cut=frozenset(CITY)))
    with cloud.begin(CITY_FAILOVER) as journal:
        cloud.rehearse(CITY_FAILOVER, journal)
    (folder / RUN).rename(folder / "before")
    return replace(cloud.truth, cut=frozenset(), up=frozenset(SITES))


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["act", "event"])
def test_recovery_killed_anywhere_can_be_resumed(tmp_path: Path, moment: str) -> None:
    """It resumes from every phase without split-brain."""
    mending = FAILBACK
    for folder in copied(tmp_path, mending, moment, led_from_afar(tmp_path)):
        cloud = Stand.again(folder, DR)
        with cloud.resume() as journal:
            cloud.rehearse(mending, journal)
        assert whole(cloud), (folder.name, cloud.truth)


def test_failback_outage_counts_from_dr_demotion(tmp_path: Path) -> None:
    """The DR site serves clients during all earlier steps."""
    cloud = Stand(tmp_path, DR, truth=led_from_afar(tmp_path))
    with cloud.begin(FAILBACK) as journal:
        verdict = cloud.rehearse(FAILBACK, journal)
        found = find_outage_start_event(journal.events)

    assert verdict == "pass"
    assert found is not None
    assert (found.kind, found.row) == (EventKind.STEP_INTENT, "demote-dr")


def test_outage_of_plan_without_steps_counts_from_client_start(tmp_path: Path) -> None:
    """The standby rejoined by itself, so the outage is measured as zero."""
    cloud, mending = (
        Stand(tmp_path, OPERATOR),
        script("reprotect", (), [PlanRequest(PlanKind.REPROTECT, PlanContext(("b",), "a"))]),
    )
    with cloud.begin(mending) as journal:
        assert find_outage_start_event(journal.events) is None
        assert cloud.rehearse(mending, journal) == "pass"
        found = find_outage_start_event(journal.events)

    assert found is not None
    assert (found.kind, found.data["phase"]) == (EventKind.PHASE_BEGAN, "hold")
