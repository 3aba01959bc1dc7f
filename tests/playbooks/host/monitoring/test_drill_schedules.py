"""The alerts about scheduled drills, from the files that a deploy and the controllers write on a monitoring server."""

import subprocess
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dr_drills.drills import publish
from dr_drills.drills.scheduled_runs import ScheduledRun
from inventories.derive import derive_inventory
from playbooks.host.monitoring.drill_schedules import find_first_time, publish_schedules
from tests.inventories import application_clouds, clouds
from tests.playbooks.promtool import build_case, expect_samples, needs_promtool, read_samples, run_promtool

HOUR, DAY = 3600, 86400
DAILY = {"name": "daily", "calendar": "00:00 UTC", "has_time_zone": True, "window": HOUR}
DUE = 400 * DAY
"""A time at which DAILY is due."""
FIRING = 'group by (alertname, schedule) (ALERTS{alertstate="firing"})'
LOCAL_HOST = SimpleNamespace(run=lambda _host, argv, seconds: subprocess.run(argv, timeout=seconds, check=True))


def deploy(folder: Path, now: float, *drills: dict[str, Any]) -> None:
    publish_schedules(list(drills), folder, now)


def report(outcome: str, at: float, controller: str = "a") -> None:
    began, next_due = (datetime.fromtimestamp(seconds, UTC) for seconds in (at, (at // DAY + 1) * DAY))
    fields = {"drill": "daily", "calendar": DAILY["calendar"], "controller": controller, "outcome": outcome}
    run = ScheduledRun.model_validate({**fields, "began": began, "next_due": next_due})
    publish.publish_scheduled_run(run, LOCAL_HOST, ["watch"], pytest.fail)  # type: ignore[arg-type]  # a stand-in


def expect_alerts(name: str, folder: Path, now: float, *alerts: str) -> dict[str, Any]:
    """Return a case in which the folder's metrics raise exactly these alerts. promtool's clock is moved to `now`."""
    series = {
        key: f"{float(value) - (now - 70 if 'timestamp' in key else 0):.0f}x8"
        for key, value in read_samples(folder).items()
    }
    labels = [f'{{alertname="ScheduledDrill{alert}",schedule="daily"}}' for alert in alerts]
    return build_case(name, series, [expect_samples(FIRING, "70s", labels)])


@needs_promtool
def test_alerts_follow_the_life_of_a_schedule(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A missed run is noticed with no word from any controller, and the loser of the drill lock raises nothing."""
    monkeypatch.setattr(publish, "EXPORTER_FOLDER", str(tmp_path))
    cases = []

    def expect(name: str, now: float, *alerts: str) -> None:
        cases.append(expect_alerts(name, tmp_path, now, *alerts))

    deploy(tmp_path, DUE - HOUR, DAILY)
    expect("the first window is still open", DUE + HOUR - 1)
    expect("the timer was never installed", DUE + HOUR + 100, "Missed")
    deploy(tmp_path, DUE + 2 * HOUR, DAILY)
    expect("another deploy does not hide it", DUE + 3 * HOUR, "Missed")
    report("running", DUE + 4 * HOUR)
    report("refused", DUE + 4 * HOUR)
    expect("started too late", DUE + 9 * HOUR, "Refused")
    report("running", DUE + DAY, "b")
    report("running", DUE + DAY + 1)
    report("refused", DUE + DAY + 2)
    expect("the other controller has the lock", DUE + DAY + HOUR + 100)
    expect("the other controller died", DUE + DAY + 3 * HOUR, "Unfinished")
    report("failed", DUE + 2 * DAY)
    expect("it failed", DUE + 2 * DAY + 3 * HOUR, "Failed")
    report("refused", DUE + 3 * DAY)
    expect("a refusal does not hide the failure", DUE + 3 * DAY + 100, "Failed", "Refused")
    report("passed", DUE + 3 * DAY + 5 * HOUR, "b")
    expect("made up for by hand", DUE + 4 * DAY + HOUR - 1)
    expect("all controllers are switched off", DUE + 4 * DAY + HOUR + 100, "Missed")
    deploy(tmp_path, DUE + 5 * DAY, DAILY | {"calendar": "*-01-01 UTC"})
    expect("the schedule has changed", DUE + 9 * DAY)
    report("failed", DUE + 9 * DAY)
    deploy(tmp_path, DUE + 9 * DAY)
    expect("the drill was removed", DUE + 900 * DAY)

    run_promtool(tmp_path, ["drills"], cases)


def test_monitoring_server_learns_the_schedules_from_the_topology(tmp_path: Path) -> None:
    """The labels are those that a controller reports, with the cloud's time zone."""
    drills = {
        "night": {"scenario": "host-crash", "schedule": "02:00", "window": "1h"},
        "manual": {"scenario": "host-crash"},
    }
    data = application_clouds.topology(watch=clouds.service("monitoring")) | {"time_zone": "UTC", "drills": drills}
    deploy(tmp_path, DUE, *derive_inventory(clouds.hosts(data)).variables["watch-east-1"]["monitoring_drills"])

    labels = '{schedule="night",calendar="02:00 UTC"}'
    assert {series: float(value) for series, value in read_samples(tmp_path).items()} == {
        f"govcloud_drill_schedule_first_timestamp_seconds{labels}": DUE + 2 * HOUR,
        f"govcloud_drill_schedule_window_seconds{labels}": HOUR,
    }


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"calendar": "02:00 Asia/Shanghai"}, DUE + 18 * HOUR),
        ({"calendar": "02:00", "has_time_zone": False}, DUE + DAY + 14 * HOUR),
        ({"calendar": "1970-01-02 UTC"}, float("inf")),
        ({"calendar": "Someday UTC"}, DUE),
    ],
)
def test_first_time_is_never_before_the_timer_can_fire(changes: dict[str, Any], expected: float) -> None:
    """A controller's own time zone may be any. An invalid schedule is missed at once and does not stop the deploy."""
    assert find_first_time(DAILY | changes, DUE) == expected
