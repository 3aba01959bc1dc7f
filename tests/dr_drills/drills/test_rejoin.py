"""A resumed drill whose journal may be incomplete decides which sites to stop and whether to bring them back."""

from __future__ import annotations

import shutil
from dataclasses import replace
from itertools import count
from pathlib import Path

import pytest

from dr_drills.drills.history import collect_survivor_roles
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import read_events
from tests.dr_drills.drills.simulated_cloud import (
    CITY_LOST,
    RUN,
    SURVIVOR,
    SimulatedCloud,
    build_cloud,
    kinds,
    snapshot_run,
    truncate_journal,
)
from tests.topology.planning.sites import DR
from topology.planning.cluster_state import NodeRole, Tristate


@pytest.mark.parametrize(("missed_polls", "is_stopped"), [(0, False), (3, False), (10**6, True)])
def test_break_glass_stops_the_city_only_if_the_dr_site_stays_silent(
    tmp_path: Path, monkeypatch, missed_polls: int, *, is_stopped: bool
) -> None:
    """The controller died between the faults, so nothing was promoted, but its journal cannot prove that."""
    cloud = SimulatedCloud.load(snapshot_run(tmp_path, CITY_LOST, "act")[0], DR)
    observe, polls, stopped = cloud.observe_services, count(), []

    def observe_busy_dr_site():
        roles = {DR: NodeRole.UNKNOWN} if next(polls) < missed_polls else {}
        return {name: state.with_nodes(roles) for name, state in observe().items()}

    monkeypatch.setattr(cloud, "observe_services", observe_busy_dr_site)
    monkeypatch.setattr(cloud, "stop_databases", stopped.append)
    with cloud.resume() as journal:
        journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
        cloud.run_drill(CITY_LOST, journal)

    assert stopped == (list(CITY_LOST.lost_sites) if is_stopped else [])
    assert not cloud.in_force()


@pytest.mark.parametrize("breaks_glass", [False, True])
@pytest.mark.parametrize(("script", "site"), [(CITY_LOST, DR), (SURVIVOR, "b")], ids=["city lost", "survivor"])
def test_run_killed_between_its_faults_only_heals(
    tmp_path: Path, script: ResolvedScenario, site: str, *, breaks_glass: bool
) -> None:
    """The first fault moves the primary to the other active site by lease, which is no takeover."""
    cloud = SimulatedCloud.load(snapshot_run(tmp_path, script, "act")[0], site)
    cloud.sleep(60)
    assert cloud.truth.primary_of_city() == "b"
    with cloud.resume() as journal:
        if breaks_glass:
            journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
        cloud.run_drill(script, journal)

    assert not read_events(cloud.folder / RUN)[-1].data["reasons"]
    assert not cloud.list_findings()


@pytest.mark.parametrize("lacks_failback", [False, True])
def test_failback_continues_although_the_journal_lacks_the_promotion(tmp_path: Path, *, lacks_failback: bool) -> None:
    """Once the failback has demoted the DR site, neither the journal nor any role shows that it was promoted."""
    moments = snapshot_run(tmp_path, CITY_LOST, "act")
    folder = next(one for one in moments if "heal-intent" in kinds(one))
    truncate_journal(folder / RUN, 2)
    cloud = SimulatedCloud.load(folder, DR)
    demoted = tmp_path / "demoted"

    def copy_once_demoted() -> None:
        if not cloud.truth.dr_leads and not demoted.exists():
            shutil.copytree(folder, demoted)

    cloud.after_act = copy_once_demoted
    with cloud.resume() as journal:
        journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
        cloud.run_drill(CITY_LOST, journal)
    if lacks_failback:
        truncate_journal(demoted / RUN, 2)
    resumed = SimulatedCloud.load(demoted, DR)
    assert not resumed.truth.primary_of_city()
    with resumed.resume() as journal:
        journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
        resumed.run_drill(CITY_LOST, journal)

    assert resumed.truth.primary_of_city()
    assert not resumed.list_findings()


def test_site_without_a_database_is_no_survivor(tmp_path: Path) -> None:
    """Its role is always unknown, which must not count as a possible primary."""
    (state,) = build_cloud(tmp_path, CITY_LOST).observe_services().values()
    state = state.with_nodes({DR: NodeRole.UNKNOWN})

    assert collect_survivor_roles([state], state.city) == {NodeRole.UNKNOWN}
    assert not collect_survivor_roles([replace(state, dr="")], state.city)


@pytest.mark.parametrize("change", [{"forced": "a"}, {"quorum": Tristate.UNKNOWN}, {"holder": "b"}], ids=str)
def test_primary_may_have_taken_over_unless_a_quorum_elected_it(tmp_path: Path, change: dict) -> None:
    """A forced etcd, an unknown quorum or another lease holder each leaves a takeover possible."""
    (state,) = build_cloud(tmp_path, SURVIVOR).observe_services().values()

    assert not collect_survivor_roles([state], ("b", DR))
    assert collect_survivor_roles([replace(state, **change)], ("b", DR)) == {NodeRole.PRIMARY}
