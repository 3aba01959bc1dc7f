"""Tests of how a test failover ends, and of what the next command does with its leftovers."""

import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Barrier, Event, Thread
from types import SimpleNamespace

import pytest

from dr_drills.evidence.isolated_failovers import (
    IsolatedApplicationResult,
    IsolatedFailoverResult,
    locate_isolated_failover,
    read_isolated_failovers,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import NO_REPLICATION
from dr_drills.evidence.journal.verify import read_intact_prefix
from govcloud.errors import GateRefused, SiteUnreachable
from govcloud.home import StateDirectory
from govcloud.interrupts import SIGNALS
from govcloud.text import Text
from operations.isolated_failover import record
from operations.isolated_failover import run as failover_run
from operations.isolated_failover.record import IsolatedRunRecord
from operations.isolated_failover.removal import LeftoverRemover
from operations.isolated_failover.run import RunAborter, acquire_site_lease, hold_lease, run_and_remove
from stacks.isolated_network import resources
from stacks.isolated_network.resources import remove_isolated_resources
from tests.stacks.isolated_network.fake_site import CLOUD, FakeSite, build_spec, build_test, refuse

SPEC = build_spec()


@pytest.fixture(autouse=True)
def _isolate_process(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(resources, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(failover_run, "POLL_INTERVAL_S", 0.01)
    handlers = {number: signal.getsignal(number) for number in SIGNALS}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


@pytest.fixture
def running(tmp_path: Path) -> Iterator[IsolatedRunRecord]:
    """The record of a test in which all has gone well so far."""
    home = StateDirectory(tmp_path / "here", CLOUD)
    facts = {"cloud": CLOUD, "site": "away", "source": "replica", "operator": "li", "deadline": SPEC.deadline}
    applications = [IsolatedApplicationResult(name="health-portal", verdict="pass")]
    result = IsolatedFailoverResult(
        run=SPEC.run, began=datetime.now(UTC), isolation="pass", applications=applications, **facts
    )
    journal = Journal.begin(locate_isolated_failover(home, SPEC.run), SPEC.run, {})
    opened = IsolatedRunRecord(home, result, journal, lambda _: None)
    opened.save(EventKind.STEP_INTENT)
    yield opened
    journal.close()


def finish(site: FakeSite, running: IsolatedRunRecord, work=lambda: None, aborter: RunAborter | None = None):
    """Build the test, do `work`, end the run, and return its stored result."""
    build_test(site, SPEC)
    run_and_remove(SimpleNamespace(api=site, spec=SPEC), running, aborter or RunAborter(), work)
    running.journal.close()
    return read_isolated_failovers(running.home)[0]


def remove_leftovers(site: FakeSite, home: StateDirectory, *, with_kept: bool = False):
    return LeftoverRemover(home, lambda: NO_REPLICATION, lambda _: None).remove_tests(site, with_kept=with_kept)


@pytest.mark.parametrize("verdict", ["pass", "fail", "unknown"])
def test_finished_run_is_removed_and_judged_by_its_applications(running: IsolatedRunRecord, verdict) -> None:
    """The journal's last event has the same result as the report."""
    site, running.result.applications[0].verdict = FakeSite(), verdict
    result = finish(site, running)
    assert (result.verdict, result.resources, site.count()) == (verdict, "removed", 0)
    events = read_intact_prefix((running.journal.folder / "journal.jsonl").read_bytes())
    assert events[-1].data["result"] == result.model_dump(mode="json")


def test_ctrl_c_removes_the_test_and_is_no_pass(running: IsolatedRunRecord) -> None:
    """The signal is a real one."""
    site = FakeSite()
    result = finish(site, running, lambda: signal.raise_signal(signal.SIGTERM))
    assert (result.verdict, result.errors[0].code, site.count()) == ("unknown", "interrupted", 0)


def test_abort_from_another_thread_ends_a_long_wait(running: IsolatedRunRecord) -> None:
    """The stop switch and the deadline work this way. Their reason is recorded."""
    site, aborter = FakeSite(), RunAborter()

    def work() -> None:
        Thread(target=aborter.abort, args=(GateRefused(Text("stop", "停止"), code="drills-stopped"),)).start()
        time.sleep(20)

    result = finish(site, running, work, aborter)
    assert ([error.code for error in result.errors], site.count()) == (["drills-stopped"], 0)


def test_full_disk_does_not_stop_the_removal(running: IsolatedRunRecord, monkeypatch: pytest.MonkeyPatch) -> None:
    """The report cannot be written any more, but the resources go."""

    def fail(*_) -> None:
        raise OSError(28, "No space left on device")

    site = FakeSite()
    monkeypatch.setattr(record, "save_isolated_failover", fail)
    finish(site, running, lambda: running.save(EventKind.MEASURED))
    assert ([error.code for error in running.errors], site.count()) == (["local-disk-full"], 0)


@pytest.mark.parametrize(
    ("error", "method", "verdict", "code"),
    [
        (refuse("busy"), "DELETE", "fail", "test-failover-removal-incomplete"),
        (SiteUnreachable(Text("down", "不可达")), "GET", "unknown", "test-failover-removal-unconfirmed"),
    ],
)
def test_failed_removal_is_no_pass_and_the_next_command_completes_it(
    running: IsolatedRunRecord, error, method, verdict, code
) -> None:
    """The verdict stays what it was."""
    site = FakeSite()

    def fail(used: str, path: str) -> None:
        if used == method and path.startswith("/ports"):
            raise error

    result = finish(site, running, lambda: setattr(site, "before", fail))
    assert (result.verdict, result.resources, result.errors[0].code) == (verdict, "present", code)
    site.before = lambda *_: None
    assert list(remove_leftovers(site, running.home).removed) == [SPEC.run]
    (result,) = read_isolated_failovers(running.home)
    assert (result.verdict, result.resources, site.count()) == (verdict, "removed", 0)


def test_test_is_removed_here_as_soon_as_its_controller_is_dead(running: IsolatedRunRecord) -> None:
    """While the controller lives, not even an explicit removal touches it."""
    site = FakeSite()
    build_test(site, SPEC)
    assert list(remove_leftovers(site, running.home, with_kept=True).remaining) == [SPEC.run]
    running.journal.close()
    remove_leftovers(site, running.home)
    (result,) = read_isolated_failovers(running.home)
    assert (result.verdict, result.resources, site.count()) == ("unknown", "removed", 0)
    assert [error.code for error in result.errors] == ["test-failover-abandoned"]


@pytest.mark.parametrize(
    ("state", "minutes", "with_kept", "is_removed"),
    [
        ("running", 2, True, False),
        ("running", -1, False, True),
        ("kept", 60, False, False),
        ("kept", 60, True, True),
        ("kept", -1, False, True),
    ],
)
def test_machine_without_state_goes_by_the_lease(tmp_path: Path, state, minutes, with_kept, is_removed) -> None:
    """It cannot see whether the controller is alive."""
    site = FakeSite()
    build_test(site, SPEC, state, minutes)
    outcome = remove_leftovers(site, StateDirectory(tmp_path, CLOUD), with_kept=with_kept)
    assert (site.count() == 0, bool(outcome.removed), bool(outcome.remaining)) == (
        is_removed,
        is_removed,
        not is_removed,
    )


def test_two_teams_that_start_at_once_leave_one_test() -> None:
    """Both have created their network before either looks."""
    site, created = FakeSite(), Barrier(2)
    site.before = lambda _method, path: path == "/projects" and not passed.is_set() and (created.wait(10), passed.set())
    passed = Event()

    def start(run: str) -> str:
        try:
            acquire_site_lease(site, build_spec(run))
        except GateRefused as refusal:
            remove_isolated_resources(site, CLOUD, run, lambda _: None)
            return refusal.code
        return "started"

    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(start, ["run-a", "run-b"])) == ["started", "test-failover-in-progress"]
    assert site.count() == 1


def test_earlier_name_does_not_displace_a_running_test(monkeypatch: pytest.MonkeyPatch) -> None:
    """The order of the names decides only who gives up first."""
    monkeypatch.setattr(failover_run, "RIVAL_WAIT_S", 0.05)
    site = FakeSite()
    acquire_site_lease(site, build_spec("run-b"))
    with pytest.raises(GateRefused):
        acquire_site_lease(site, build_spec("run-a"))


def test_lease_holder_is_told_when_the_deadline_passes() -> None:
    """The servers power off then, so the run cannot go on."""
    site, reached = FakeSite(), Event()
    spec = replace(SPEC, deadline=datetime.now(UTC))
    with hold_lease(site, spec, acquire_site_lease(site, spec), reached.set):
        assert reached.wait(10)
