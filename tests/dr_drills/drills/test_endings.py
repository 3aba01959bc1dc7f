"""Whatever ends a drill but kill -9, its faults are undone: signals, a closed terminal, a full disk."""

from __future__ import annotations

import errno
import os
import pty
import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from commands.drill_live import DrillProgressPrinter
from dr_drills.drills.history import has_run_ended, list_unhealed_faults
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import HEAD, JOURNAL, read_events
from dr_drills.evidence.journal.heads import read_head
from dr_drills.evidence.journal.local import RESERVE_FILE
from dr_drills.evidence.journal.verify import verify_journal
from govcloud.console import Console
from govcloud.errors import OutsideFailed
from govcloud.interrupts import SIGNALS, allow_interrupts, install_signal_handlers
from tests.dr_drills.drills.stand import CITY_LOST, RUN, Stand, stand

PHASES = (
    *("gate", "baseline", "inject", "detect", "decide", "fence", "promote", "route"),
    *("hold", "heal", "rejoin", "count"),
)
BROKEN = PHASES[3:9]
"""Phases all of which have the fault in force."""
INTERRUPTED = 130


def drill(folder: Path, tell: Callable[[Event], None]) -> int:
    """Run a drill in a process of its own, as the command line begins one, and return how it ended."""
    folder.mkdir()
    child = os.fork()
    if not child:
        code = 1
        try:
            for number in SIGNALS:
                signal.signal(number, signal.SIG_DFL)
            install_signal_handlers()
            cloud = stand(folder, CITY_LOST)
            with allow_interrupts(0), cloud.begin(CITY_LOST) as journal:
                cloud.rehearse(CITY_LOST, journal, tell)
            code = 0
        except KeyboardInterrupt:
            code = INTERRUPTED
        finally:
            os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def assert_undone(folder: Path) -> None:
    events = read_events(folder / RUN)
    assert not Stand.again(folder).in_force()
    assert has_run_ended(events)
    assert not list_unhealed_faults(events)
    assert verify_journal((folder / RUN / JOURNAL).read_bytes(), read_head(folder / RUN / HEAD)) == ()


def sent_from(phase: str, number: signal.Signals) -> Callable[[Event], None]:
    """Return a listener that sends its own process a signal when a phase begins, and at each event after that."""
    begun = False

    def tell(event: Event) -> None:
        nonlocal begun
        begun = begun or event.data.get("phase") == phase
        if begun:
            os.kill(os.getpid(), number)

    return tell


@pytest.mark.parametrize("number", SIGNALS, ids=lambda number: number.name)
def test_drill_ended_by_a_signal_in_any_phase_leaves_nothing_in_force(tmp_path: Path, number: signal.Signals) -> None:
    """The signal comes again and again while the faults are undone, as a lost terminal's does, and hinders nothing."""
    for phase in PHASES:
        assert drill(tmp_path / phase, sent_from(phase, number)) == INTERRUPTED, phase
        assert_undone(tmp_path / phase)


def test_drill_ended_by_kill_9_leaves_its_fault_in_force(tmp_path: Path) -> None:
    """Negative control: in these phases there is something to undo."""
    for phase in BROKEN:
        assert drill(tmp_path / phase, sent_from(phase, signal.SIGKILL)) == -signal.SIGKILL
        assert Stand.again(tmp_path / phase).in_force()
        assert list_unhealed_faults(read_events(tmp_path / phase / RUN))


def test_signal_while_an_event_is_written_leaves_the_journal_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The event is on the disk and known before the drill is interrupted, whichever event it is."""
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
        assert drill(tmp_path / str(before), lambda _: None) == INTERRUPTED
        assert_undone(tmp_path / str(before))


@pytest.mark.parametrize("phase", BROKEN)
def test_drill_whose_terminal_is_closed_leaves_nothing_in_force(tmp_path: Path, phase: str) -> None:
    """The kernel sends SIGHUP, and whatever is printed after that fails with EIO."""
    ours, theirs = pty.openpty()
    told: list[DrillProgressPrinter] = []

    def tell(event: Event) -> None:
        if not told:
            os.setsid()
            os.close(ours_again)
            os.close(os.open(os.ttyname(theirs), os.O_RDWR))  # a session's first terminal is its own
            told.append(DrillProgressPrinter(Console("en", err=os.fdopen(theirs, "w")), lambda: None))
        told[0].print_event(event)
        if event.data.get("phase") == phase:
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})  # or it could come before it is waited for
            os.kill(os.getppid(), signal.SIGUSR1)
            came = signal.sigtimedwait({signal.SIGHUP}, 10)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGHUP})
            if came:
                signal.raise_signal(signal.SIGHUP)

    ours_again = ours
    before = signal.signal(signal.SIGUSR1, lambda *_: os.close(ours))
    try:
        code = drill(tmp_path / phase, tell)
    finally:
        signal.signal(signal.SIGUSR1, before)
        os.close(theirs)

    assert code == INTERRUPTED
    assert_undone(tmp_path / phase)


@pytest.mark.parametrize("taken", [False, True], ids=["with its reserve", "of which others took the reserve"])
def test_drill_on_a_disk_that_fills_up_leaves_nothing_in_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, taken: bool
) -> None:
    """It is stopped and told why; what is undone is written into the room that was kept for it."""
    cloud, real = stand(tmp_path, CITY_LOST), os.write

    def write(file: int, raw: bytes) -> int:
        if cloud.full and (taken or (tmp_path / RUN / RESERVE_FILE).exists()):
            raise OSError(errno.ENOSPC, "No space left on device")
        return real(file, raw)

    def fill() -> None:
        cloud.full = bool(cloud.in_force()) or cloud.full

    cloud.full, cloud.after_act = False, fill
    monkeypatch.setattr("dr_drills.evidence.journal.local.os.write", write)
    with cloud.begin(CITY_LOST) as journal, pytest.raises(OutsideFailed, match="disk is full"):
        cloud.rehearse(CITY_LOST, journal)

    assert not cloud.in_force()
    assert bool(list_unhealed_faults(read_events(tmp_path / RUN))) is taken
    assert not (tmp_path / RUN / RESERVE_FILE).exists()
