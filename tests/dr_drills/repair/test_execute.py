"""Tests that repairs are journaled before they run, and never run during a deployment or a plan."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dr_drills.drills.active_run import hold_drill_lock
from dr_drills.evidence.journal.file import read_events
from dr_drills.repair.execute import close_interrupted_repair, list_interrupted_repairs, lock_for_repairs, run_repairs
from dr_drills.repair.state import FailedComponent, RepairFinding
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.home import StateDirectory, get_state_directory
from govcloud.locks import hold_cloud_lock
from tests.dr_drills.repair.model import SILENT, Failure

FINDINGS = [
    RepairFinding("server-off", FailedComponent.HOST, host, SILENT, repair=Failure(host).repair) for host in ("a", "b")
]


@pytest.fixture
def state_directory(tmp_path: Path) -> StateDirectory:
    directory = get_state_directory("city", {"GOVCLOUD_HOME": str(tmp_path)})
    directory.make()
    return directory


def test_repair_is_journaled_first_and_a_failure_stops_no_other(state_directory: StateDirectory) -> None:
    """The journal on disk has each intent before its action runs."""
    announced = {}

    def start(host: str) -> None:
        (folder,) = list_interrupted_repairs(state_directory)
        announced[host] = any(event.data.get("host") == host for event in read_events(folder)[1:])
        if host == "a":
            raise OutsideFailed(SILENT)

    cloud: Any = SimpleNamespace(start=start, deployed=SimpleNamespace(home=state_directory))
    results = run_repairs(FINDINGS, cloud, cloud, cloud)

    assert announced == {"a": True, "b": True}
    assert [result.error for result in results] == [SILENT, None]
    assert not list_interrupted_repairs(state_directory)


def test_journal_of_a_killed_controller_is_closed_as_unknown(
    state_directory: StateDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The journal records that another controller resumed and ended it."""
    cloud: Any = SimpleNamespace(deployed=SimpleNamespace(home=state_directory))

    def die(*_: object) -> None:
        raise SystemExit

    monkeypatch.setattr("dr_drills.repair.execute.call_parallel", die)
    with pytest.raises(SystemExit):
        run_repairs(FINDINGS, cloud, cloud, cloud)
    (folder,) = list_interrupted_repairs(state_directory)

    close_interrupted_repair(folder)

    assert [event.kind for event in read_events(folder)][-3:] == ["step-intent", "resumed", "run-ended"]
    assert not list_interrupted_repairs(state_directory)


def test_repairs_are_refused_during_a_deployment_or_a_plan(state_directory: StateDirectory) -> None:
    """Both stop services on purpose."""
    for other in (
        hold_cloud_lock(state_directory.lock, "govcloud deploy"),
        hold_drill_lock(state_directory, "govcloud drill run", print),
    ):
        with other, pytest.raises(GateRefused), lock_for_repairs(state_directory, print):
            pass
    with lock_for_repairs(state_directory, print):
        pass
