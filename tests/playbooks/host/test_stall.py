"""When a probe reports a stall, and when it takes a wait for slowness."""

import errno
import itertools
import os

import pytest

from playbooks.host.stall import SAMPLE_SECONDS, SLOW_SECONDS, STALL_SECONDS, Probe, Volume


def find_stall_time(probe, *, checks_return=False):
    for now in (step * SAMPLE_SECONDS for step in range(200)):
        if checks_return:
            probe.run_check()
        probe.sample(now)
        if probe.stall:
            return now
    return None


def test_waiting_check_is_a_stall_much_later_if_other_work_progresses() -> None:
    """One success ends the stall."""
    slow, stalled = (Probe("hung", lambda: None, measure) for measure in (itertools.count().__next__, lambda: 7))

    assert (find_stall_time(stalled), find_stall_time(slow)) == (STALL_SECONDS, SLOW_SECONDS)
    assert find_stall_time(stalled, checks_return=True) is None


def test_pause_of_the_watching_process_is_no_stall() -> None:
    """A virtual machine that resumes after a minute has not yet had the chance to complete a check."""
    probe = Probe("hung", lambda: None, lambda: 7)
    probe.sample(0)
    probe.sample(60)

    assert probe.stall is None


@pytest.mark.parametrize(
    ("code", "cause"), [(errno.EIO, "volume-failing"), (errno.EROFS, "volume-failing"), (errno.ENOSPC, None)]
)
def test_failing_volume_is_reported_but_a_full_one_is_not(code, cause, tmp_path, monkeypatch) -> None:
    """The probe leaves no file behind."""

    def fail(_):
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(os, "fdatasync", fail)
    probe = Volume(tmp_path).create_probe()
    find_stall_time(probe, checks_return=True)

    assert (probe.stall and probe.stall.cause) == cause
    assert not list(tmp_path.iterdir())
