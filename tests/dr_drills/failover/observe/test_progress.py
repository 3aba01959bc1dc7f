"""Tests what counts as progress, and that only progress extends the waits of steps, guards and rolling changes."""

import os
import subprocess
import time
from collections.abc import Iterable
from dataclasses import replace
from threading import Event

import pytest

from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import GUARD_TIMEOUT_S, PlanExecutor, PlanRequest
from dr_drills.failover.observe.progress import ProgressSample, ProgressWatch, ReplayStatus
from dr_drills.failover.step import BoundAction, run_step
from govcloud.errors import GateRefused, OutcomeUnknown, OutsideFailed
from playbooks.host.database.patroni_activity import Activity, classify_process, list_activities, list_archiving
from tests.dr_drills.city import STANDBY, well
from tests.dr_drills.drills.simulated_cloud import A_LOST, FAST, SERVICE, FakeStepResult, SimulatedCloud
from tests.dr_drills.failover.actions.scripted import CONTEXT, FAILED_OVER, LOST, step
from tests.operations.maintenance.test_restart_order import STOPPED, ScriptedCoordinator, build_restart_state
from topology.planning.city_rules import AWAIT_LEASE
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind

MB = 1 << 20


class Advancing(ProgressWatch):
    """A progress watch that reports progress for a given number of polls."""

    def __init__(self, polls: int) -> None:
        super().__init__()
        self.polls = polls

    def has_advanced(self) -> bool:
        self.polls -= 1
        return self.polls >= 0


def list_advances(samples: Iterable[ProgressSample]) -> list[bool]:
    watch, advances = ProgressWatch(), []
    watch._due_s = float("inf")
    for sample in samples:
        watch.record(sample)
        advances.append(watch.has_advanced())
    return advances[1:]


def rewinding(pid: int, size: int, switches: int = 0, *, on_disk: bool = False) -> ProgressSample:
    process = Activity("rewind", pid, size, switches, on_disk)
    return ProgressSample(activities={"db": [process]})


@pytest.mark.parametrize(
    ("positions_and_lags", "expected"),
    [
        ([(0, 900), (100, 800), (200, 700)], [True, True]),
        ([(0, 100), (100, 900), (200, 800)], [False, True]),
        ([(0, 900), (0, 900), (0, 950)], [False, False]),
        ([(0, 0), (100, 2), (200, 1)], [False, False]),
    ],
    ids=["catching-up", "after-a-burst", "stuck", "keeping-up"],
)
def test_replay_is_progress_only_while_it_gains(positions_and_lags, expected):
    """A healthy standby of a busy primary moves all the time, and must not keep a stuck step alive."""
    samples = (ProgressSample({"db": ReplayStatus(at * MB, lag * MB)}) for at, lag in positions_and_lags)

    assert list_advances(samples) == expected


def test_process_is_progress_while_it_moves_data_or_waits_for_a_live_disk():
    """Polling for a file and hanging on a disk are not."""
    samples = [rewinding(1, 0), rewinding(1, 9 * MB), rewinding(1, 9 * MB + 8192, 5)]
    samples += [rewinding(1, 9 * MB + 8192, 50, on_disk=True)] * 2

    assert list_advances(samples) == [True, False, True, False]


def test_crash_loop_stops_counting_as_progress():
    """A base backup that fills the disk and starts again would otherwise be waited for without end."""
    advances = list_advances(rewinding(pid, size) for pid in range(8) for size in (0, 9 * MB))

    assert advances[::2] == [True] * 4 + [False] * 4


@pytest.mark.parametrize(
    ("title", "status", "other", "kind"),
    [
        ("postgres: db: checkpointer", "ready", "postgres: db: app app 10.0.0.1(5) UPDATE", ""),
        ("postgres: db: checkpointer", "ready", "postgres: db: postgres postgres [local] CHECKPOINT", "checkpoint"),
        ("postgres: db: checkpointer", "stopping", "", "checkpoint"),
        ("postgres: db: startup recovering 000000010000000000000003", "ready", "", ""),
        ("postgres: db: startup recovering 000000010000000000000003", "starting", "", "recovery"),
        ("/usr/lib/postgresql/15/bin/postgres --single -D /data template1", "", "", "recovery"),
    ],
)
def test_routine_work_of_a_server_is_not_listed(title, status, other, kind):
    """Only work that a step may be waiting for is listed."""
    assert classify_process(title, status, [title, other]) == kind


def test_archiving_before_a_rewind_is_progress(tmp_path):
    """The archiving of a running server is routine work."""
    folder = tmp_path / "15/main/pg_wal/archive_status"
    folder.mkdir(parents=True)
    for name in ("1.ready", "2.ready"):
        (folder / name).touch()
    before = ProgressSample(activities={"db": list(list_archiving(tmp_path))})
    (folder / "1.ready").rename(folder / "1.done")
    after = ProgressSample(activities={"db": list(list_archiving(tmp_path))})
    (tmp_path / "15/main/postmaster.pid").touch()

    assert list_advances([before, after, after]) == [True, False]
    assert not list(list_archiving(tmp_path))


def test_real_process_is_listed_with_the_bytes_it_moved():
    """The counters come from the kernel."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["pg_rewind"], executable="cat", **pipes) as process:
        process.stdin.write(b"x" * 30000)
        process.stdin.flush()
        process.stdout.read(30000)
        (found,) = (activity for activity in list_activities(os.getuid(), "") if activity.pid == process.pid)

    assert (found.kind, found.moved >= 30000) == ("rewind", True)


@pytest.mark.parametrize(("polls", "answer"), [(10**6, Tristate.YES), (0, Tristate.UNKNOWN)])
@pytest.mark.parametrize("before", [LOST, replace(LOST, copies=None)], ids=["action", "guard"])
def test_step_outlasts_its_timeout_only_with_progress(before, polls, answer, monkeypatch):
    """The standby needs many times the timeout to be promoted."""
    monkeypatch.setattr("dr_drills.failover.step.POLL_INTERVAL_S", 0.02)
    action = BoundAction(lambda _: None, progress=Advancing(polls))
    states = iter([*[before] * 20, FAILED_OVER])

    result = run_step(step(AWAIT_LEASE, timeout_s=0.05), CONTEXT, action, lambda: next(states))

    assert (result.answer is Tristate.YES) == (answer is Tristate.YES)


def carry_out_failover(cloud: SimulatedCloud, **changes) -> None:
    """Run a failover on the simulated cloud, with some of its methods replaced."""
    vars(cloud).update(changes)
    with cloud.begin(FAST) as journal:
        executor = PlanExecutor(RunLog(journal, lambda _: None, cloud.monotonic), cloud, cloud, approved=False)
        executor.execute_plans([PlanRequest(PlanKind.FAILOVER, A_LOST)], [SERVICE])


@pytest.mark.parametrize("polls", [0, 20])
def test_closed_guard_is_waited_for_until_progress_ends(polls, tmp_path):
    """The limit counts from the last progress."""
    cloud = SimulatedCloud(tmp_path, "b")
    states, began = {SERVICE: replace(cloud.observe_services()[SERVICE], copies=None)}, cloud.now

    def sleep(_seconds: float) -> None:
        cloud.now += 10

    with pytest.raises(GateRefused):
        carry_out_failover(cloud, observe_services=lambda: states, sleep=sleep, watch_step=lambda *_: Advancing(polls))
    assert cloud.now - began == pytest.approx(10 * polls + GUARD_TIMEOUT_S, abs=10)


@pytest.mark.parametrize(("is_final", "attempts"), [(True, 1), (False, 3)])
def test_final_step_failure_is_not_retried(is_final, attempts, tmp_path):
    """The operator gets the error at once."""
    calls = []

    with pytest.raises(OutcomeUnknown):
        carry_out_failover(
            SimulatedCloud(tmp_path, "b"),
            run_step=lambda *_: calls.append(1) or FakeStepResult(Tristate.UNKNOWN, is_final=is_final),
        )
    assert len(calls) == attempts


def test_rolling_change_waits_for_a_replica_only_while_it_advances():
    """A replica that replays for longer than the limit keeps its patch."""

    def await_replica(polls: int) -> str:
        coordinator = ScriptedCoordinator(
            build_restart_state(well()), *[build_restart_state(STOPPED)] * 15, build_restart_state(well())
        )
        coordinator.sleep = lambda *_: time.sleep(0.02)
        coordinator("citizen-db", (STANDBY,), Event())
        coordinator.progress = Advancing(polls)
        return coordinator("citizen-db", (), Event())

    assert await_replica(100) == ""
    with pytest.raises(OutsideFailed):
        await_replica(0)


def test_flush_is_listed_with_the_writes_of_its_disk(tmp_path, monkeypatch):
    """The kernel writes on behalf of `sync`, whose own counters stand still."""
    device = tmp_path.stat().st_dev
    stat = tmp_path / f"{os.major(device)}:{os.minor(device)}/stat"
    stat.parent.mkdir()
    stat.write_text("1 0 8 0 5 0 6144 0")
    monkeypatch.setattr("playbooks.host.database.patroni_activity.DISKS", tmp_path)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["sync", stat, "-"], executable="cat", **pipes) as process:
        process.stdout.read(1)
        (found,) = (activity for activity in list_activities(os.getuid(), "") if activity.pid == process.pid)

    assert (found.kind, found.moved) == ("flush", 3 << 20)
