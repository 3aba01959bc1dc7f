"""Scheduled jobs: their times according to systemd, and their claims in a real PostgreSQL server."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import datetime

import pytest

from playbooks.host.applications import jobs
from playbooks.host.applications.jobs import JobRun, JobTimer, describe_jobs, find_scheduled_time
from playbooks.host.applications.records import DatabaseUnavailable, Record, Snapshot

THREE_IN_SHANGHAI = int(datetime.fromisoformat("2030-05-01T03:00:00+08:00").timestamp())
DAY = 86400
TIMERS = dict.fromkeys(("prune", "other"), JobTimer("2099-01-01", 0))


@pytest.mark.parametrize(
    ("schedule", "late", "expected"),
    [
        ("03:00 Asia/Shanghai", 0.1, 0),
        ("03:00 Asia/Shanghai", 45, 0),
        ("03:00 Asia/Shanghai", -1, None),
        ("03:00 Asia/Shanghai", 90, None),
        ("03:00 UTC", 1, None),
        ("*:*:0/10 UTC", 27, 20),
        ("*:*:* UTC", 7.5, 7),
    ],
)
def test_hosts_agree_on_the_scheduled_time(schedule: str, late: float, expected: int | None) -> None:
    """A timer that fires a little late still finds the same time, and a start at any other time finds none."""
    found = find_scheduled_time(schedule, THREE_IN_SHANGHAI + late)

    assert found == (None if expected is None else THREE_IN_SHANGHAI + expected)


def test_job_runs_once_for_each_scheduled_time(connect) -> None:
    """Every host then reports the last result."""
    now, runs = int(time.time()), []

    def fire(host: str, scheduled: int) -> None:
        JobRun(connect(), "prune", scheduled, 60, host, lambda _: True).run(lambda: runs.append(scheduled) or False)

    for scheduled in (now - 2, now - 1, now - 2):
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(fire, ["east", "west", "far"], [scheduled] * 3))

    assert runs == [now - 2, now - 1]
    described = describe_jobs(connect().read(), TIMERS)
    assert datetime.fromisoformat(described["prune"]["last_run"]).timestamp() == now - 1
    assert (described["prune"]["ok"], described["other"]) == (False, {"last_run": None, "ok": None})


def test_job_does_not_overlap_its_previous_run(connect) -> None:
    """A run without a result counts as running until its time limit, and then as failed."""
    now, runs, store = int(time.time()), [], connect()

    def run_long() -> bool:
        JobRun(store, "prune", now, 60, "west", lambda _: True).run(lambda: runs.append("west") or True)
        snapshot = store.read()
        runs.extend(describe_jobs(replace(snapshot, time=now + late), TIMERS)["prune"]["ok"] for late in (1, 600))
        return True

    JobRun(connect(), "prune", now - 1, 60, "east", lambda _: True).run(run_long)

    assert runs == [None, False]
    assert describe_jobs(store.read(), TIMERS)["prune"]["ok"] is True


@pytest.mark.parametrize(("ahead", "is_ready"), [(3600, True), (0, False)])
def test_unfit_host_claims_nothing(connect, monkeypatch, ahead: int, *, is_ready: bool) -> None:
    """A claim by a host whose clock is ahead would block the job until then."""
    monkeypatch.setattr(jobs, "WINDOW_SECONDS", 1)
    store = connect()

    JobRun(store, "prune", int(time.time()) + ahead, 60, "east", lambda _: is_ready).run(pytest.fail)

    assert store.read().records == {}


def test_unconfirmed_claim_is_repeated_before_the_job_runs(connect, monkeypatch) -> None:
    """The host does not take its own unconfirmed claim for another's, nor for a confirmed one."""
    store, events = connect(), []
    swap = store.swap

    def lose_first_answer(*arguments) -> bool:
        events.append(swap(*arguments))
        if len(events) == 1:
            raise DatabaseUnavailable
        return events[-1]

    monkeypatch.setattr(store, "swap", lose_first_answer)
    JobRun(store, "prune", int(time.time()), 60, "east", lambda _: True).run(lambda: events.append("run") or True)

    assert events == [True, True, "run", True]


@pytest.mark.parametrize(
    ("installed", "ended", "now", "missed"),
    [
        (-9 * DAY, 5, DAY + 60, None),
        (-9 * DAY, 5, DAY + 120, DAY),
        (-9 * DAY, 5, 30 * DAY, DAY),
        (-9 * DAY, DAY + 100, DAY + 900, None),
        (5 * DAY - 60, 5, 5 * DAY + 7200, None),
        (-9 * DAY, None, 0, -8 * DAY),
    ],
    ids=["may-still-start", "skipped", "stopped", "long-run", "new-schedule", "never-ran"],
)
def test_job_that_stopped_running_is_not_ok(installed: int, ended: int | None, now: int, missed: int | None) -> None:
    """The times are seconds after the job's last run, which succeeded."""
    run = {"scheduled": THREE_IN_SHANGHAI, "ok": True, "ended": THREE_IN_SHANGHAI + (ended or 0)}
    snapshot = Snapshot("", {"job/prune": Record(value=run)} if ended else {}, time=THREE_IN_SHANGHAI + now)

    found = describe_jobs(snapshot, {"prune": JobTimer("03:00 Asia/Shanghai", THREE_IN_SHANGHAI + installed)})["prune"]

    assert found["ok"] is (missed is None)
    assert missed is None or datetime.fromisoformat(found["missed"]).timestamp() == THREE_IN_SHANGHAI + missed
