"""A resumed drill whose journal may be incomplete decides which sites to stop and whether to bring them back."""

import shutil
from itertools import count
from pathlib import Path

import pytest

from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import read_events
from tests.dr_drills.drills.simulated_cloud import (
    CITY_LOST,
    RUN,
    SURVIVOR,
    kinds,
    load_cloud,
    snapshot_run,
    truncate_journal,
)
from tests.topology.planning.sites import DR
from topology.planning.cluster_state import NodeRole


@pytest.mark.parametrize(("missed_polls", "is_stopped"), [(0, False), (3, False), (10**6, True)])
def test_break_glass_stops_the_city_only_if_the_dr_site_stays_silent(
    tmp_path: Path, monkeypatch, missed_polls: int, *, is_stopped: bool
) -> None:
    """The controller died between the faults, so nothing was promoted, but its journal cannot prove that."""
    cloud = load_cloud(snapshot_run(tmp_path, CITY_LOST, "act")[0], CITY_LOST)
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
@pytest.mark.parametrize("script", [CITY_LOST, SURVIVOR], ids=["city lost", "survivor"])
def test_run_killed_between_its_faults_only_heals(
    tmp_path: Path, script: ResolvedScenario, *, breaks_glass: bool
) -> None:
    """The first fault moves the primary to the other active site by lease, which is no takeover."""
    cloud = load_cloud(snapshot_run(tmp_path, script, "act")[0], script)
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
    cloud = load_cloud(folder, CITY_LOST)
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
    resumed = load_cloud(demoted, CITY_LOST)
    assert not resumed.truth.primary_of_city()
    with resumed.resume() as journal:
        journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
        resumed.run_drill(CITY_LOST, journal)

    assert resumed.truth.primary_of_city()
    assert not resumed.list_findings()
