"""`recover` finds a drill on another machine, waits for its locks, and closes a drill whose controller died."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dr_drills.drills.guards import stop_switch
from dr_drills.drills.guards.stop_switch import StopSwitch
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.file import Journal
from dr_drills.recovery import handover
from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from govcloud.text import Text
from tests.dr_drills.drills.simulated_cloud import FAST, THERE_AND_BACK, build_scenario
from tests.dr_drills.evidence.journal.conftest import Trio


@pytest.fixture
def deployed(tmp_path: Path) -> Any:
    return SimpleNamespace(
        path=tmp_path / "city.yaml", home=get_state_directory("city", {"GOVCLOUD_HOME": str(tmp_path)}), note=print
    )


@pytest.mark.slow
@pytest.mark.parametrize(("resolved", "found"), [(FAST, ["run"]), (build_scenario("failover", (), ()), [])])
def test_drill_on_another_machine_is_found_but_a_recovery_is_not(
    deployed: Any, trio: Trio, monkeypatch: pytest.MonkeyPatch, resolved: ResolvedScenario, found: list[str]
) -> None:
    """Only etcd knows of the run, and nothing is found once it has released the lock."""
    monkeypatch.setattr(stop_switch, "open_stop_switch", lambda _: StopSwitch(deployed.home, [trio.quorum()]))
    elsewhere = deployed.path.parent / "elsewhere" / "run"
    with Journal.begin(elsewhere, "run", {"script": resolved.document()}, targets=trio.elsewhere()) as journal:
        journal.flush()
        assert stop_switch.list_running_drills(SimpleNamespace(deployed=deployed)) == found

    assert stop_switch.list_running_drills(SimpleNamespace(deployed=deployed)) == []


def test_only_production_drills_with_faults_are_closed(deployed: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A lab's faults are healed on request and a switchover is resumed. A dead controller's lock is waited for."""
    runs = {"cut": ("production", FAST), "lab": ("lab", FAST), "switchover": ("production", THERE_AND_BACK)}
    for name, (environment, resolved) in runs.items():
        facts = {"script": resolved.document(), "environment": environment}
        Journal.begin(get_drills_directory(deployed.home) / name, name, facts).close()
    attempts: list[str] = []

    def heal_runs(_deployed: object, name: str, *_: object) -> None:
        attempts.append(name)
        if len(attempts) == 1:
            raise GateRefused(Text("held", "已被占用"), code="backend-lease-held")

    monkeypatch.setattr(handover, "heal_runs", heal_runs)
    monkeypatch.setattr(handover, "POLL_INTERVAL_S", 0.0)

    assert handover.close_interrupted_drills(deployed, lambda _: None, lambda _: None)
    assert attempts == ["cut", "cut"]
