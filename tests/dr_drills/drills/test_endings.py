"""A drill heals its faults after signals, a closed terminal or a full disk; only kill -9 prevents it."""

import errno
import os
import pty
import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from commands.drill.live import DrillProgressPrinter
from dr_drills.drills.history import has_run_ended, list_unhealed_faults
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import HEAD, read_events
from dr_drills.evidence.journal.heads import read_head
from dr_drills.evidence.journal.local import JOURNAL, RESERVE_FILE
from dr_drills.evidence.journal.verify import verify_journal
from govcloud.console import Console
from govcloud.errors import OutsideFailed
from govcloud.interrupts import SIGNALS, allow_interrupts, install_signal_handlers
from tests.dr_drills.drills.simulated_cloud import CITY_LOST, RUN, SimulatedCloud, build_cloud
from tests.dr_drills.error_codes import raises_code

PHASES = (
    *("gate", "baseline", "inject", "detect", "decide", "fence", "promote", "route"),
    *("hold", "heal", "rejoin", "count"),
)
BROKEN = PHASES[3:9]
"""Phases all of which have the fault in force."""
INTERRUPTED = 130


def run_in_child(folder: Path, tell: Callable[[Event], None]) -> int:
    """Run a drill in a child process, as the command line does, and return how it ended."""
    folder.mkdir()
    child = os.fork()
    if not child:
        code = 1
        try:
            for number in SIGNALS:
                signal.signal(number, signal.SIG_DFL)
            install_signal_handlers()
            cloud = build_cloud(folder, CITY_LOST)
            with allow_interrupts(0), cloud.begin(CITY_LOST) as journal:
                cloud.run_drill(CITY_LOST, journal, tell)
            code = 0
        except KeyboardInterrupt:
            code = INTERRUPTED
        finally:
            os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def assert_undone(folder: Path) -> None:
    events = read_events(folder / RUN)
    assert not SimulatedCloud.load(folder).in_force()
    assert has_run_ended(events)
    assert not list_unhealed_faults(events)
    assert verify_journal((folder / RUN / JOURNAL).read_bytes(), read_head(folder / RUN / HEAD)) == ()


def signal_from_phase(phase: str, number: signal.Signals) -> Callable[[Event], None]:
    """Return a listener that signals its own process when a phase begins, and at every later event."""
    begun = False

    def tell(event: Event) -> None:
        nonlocal begun
        begun = begun or event.data.get("phase") == phase
        if begun:
            os.kill(os.getpid(), number)

    return tell


@pytest.mark.parametrize("number", SIGNALS, ids=lambda number: number.name)
def test_signal_in_any_phase_leaves_no_active_fault(tmp_path: Path, number: signal.Signals) -> None:
    """Repeated signals do not interrupt healing."""
    for phase in PHASES:
        assert run_in_child(tmp_path / phase, signal_from_phase(phase, number)) == INTERRUPTED, phase
        assert_undone(tmp_path / phase)


def test_sigkill_leaves_fault_active(tmp_path: Path) -> None:
    """This control case shows that these phases have a fault to heal."""
    for phase in BROKEN:
        assert run_in_child(tmp_path / phase, signal_from_phase(phase, signal.SIGKILL)) == -signal.SIGKILL
        assert SimulatedCloud.load(tmp_path / phase).in_force()
        assert list_unhealed_faults(read_events(tmp_path / phase / RUN))


def test_signal_during_event_write_leaves_journal_intact(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each event is written and recorded before the interruption takes effect."""
    real, written = os.fsync, 0

    def sync(file: int) -> None:
        nonlocal written
        written += 1
        real(file)
        if written % 7 == 0:
            os.kill(os.getpid(), signal.SIGTERM)

    monkeypatch.setattr(os, "fsync", sync)
    for before in range(7):
        written = before
        assert run_in_child(tmp_path / str(before), lambda _: None) == INTERRUPTED
        assert_undone(tmp_path / str(before))


@pytest.mark.parametrize("phase", BROKEN)
def test_closed_terminal_leaves_no_active_fault(tmp_path: Path, phase: str) -> None:
    """The kernel sends SIGHUP, and all later output fails with EIO."""
    ours, theirs = pty.openpty()
    result: list[DrillProgressPrinter] = []

    def tell(event: Event) -> None:
        if not result:
            os.setsid()
            os.close(ours_again)
            os.close(os.open(os.ttyname(theirs), os.O_RDWR))  # Makes it the controlling terminal.
            result.append(DrillProgressPrinter(Console("en", err=os.fdopen(theirs, "w")), lambda: None))
        result[0].print_event(event)
        if event.data.get("phase") == phase:
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})  # It could arrive before the wait starts.
            os.kill(os.getppid(), signal.SIGUSR1)
            came = signal.sigtimedwait({signal.SIGHUP}, 10)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGHUP})
            if came:
                signal.raise_signal(signal.SIGHUP)

    ours_again = ours
    before = signal.signal(signal.SIGUSR1, lambda *_: os.close(ours))
    try:
        code = run_in_child(tmp_path / phase, tell)
    finally:
        signal.signal(signal.SIGUSR1, before)
        os.close(theirs)

    assert code == INTERRUPTED
    assert_undone(tmp_path / phase)


@pytest.mark.parametrize("taken", [False, True], ids=["with its reserve", "of which others took the reserve"])
def test_full_disk_leaves_no_active_fault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, taken: bool) -> None:
    """The drill stops with an error, and records its healing in the reserved space."""
    cloud, real = build_cloud(tmp_path, CITY_LOST), os.write

    def write(file: int, raw: bytes) -> int:
        if cloud.full and (taken or (tmp_path / RUN / RESERVE_FILE).exists()):
            raise OSError(errno.ENOSPC, "No space left on device")
        return real(file, raw)

    def fill() -> None:
        cloud.full = bool(cloud.in_force()) or cloud.full

    cloud.full, cloud.after_act = False, fill
    monkeypatch.setattr("dr_drills.evidence.journal.local.os.write", write)
    with cloud.begin(CITY_LOST) as journal, raises_code(OutsideFailed, "state-unwritable", "disk is full"):
        cloud.run_drill(CITY_LOST, journal)

    assert not cloud.in_force()
    assert bool(list_unhealed_faults(read_events(tmp_path / RUN))) is taken
    assert not (tmp_path / RUN / RESERVE_FILE).exists()
