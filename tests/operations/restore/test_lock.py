"""A real restore takes the lock from a restore test, and from nothing else."""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from operations.restore.lock import hold_restore_lock

HOLDER = """
import signal, sys
from govcloud import errors, home, interrupts
from operations.restore import lock
signal.signal(signal.SIGINT, signal.SIG_IGN)
interrupts.install_signal_handlers()
own = home.get_state_directory("city", {"GOVCLOUD_HOME": sys.argv[1]})
with lock.hold_restore_lock(own, "db", print, is_test=sys.argv[2] == "True"):
    try:
        with lock.stop_for_real_restore(own, "db"):
            print("working", flush=True)
            sys.stdin.read()
    except errors.Interrupted:
        print("cleaned up", flush=True)
"""


@contextmanager
def run_holder(folder, *, is_test: bool):
    argv = [sys.executable, "-c", HOLDER, str(folder), str(is_test)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "working\n"
        yield holder, get_state_directory("city", {"GOVCLOUD_HOME": str(folder)})


def test_a_real_restore_stops_a_test(tmp_path) -> None:
    """The test ignores SIGINT, as a background job does."""
    with run_holder(tmp_path, is_test=True) as (holder, home), hold_restore_lock(home, "db", print):
        assert (holder.stdout.read(), holder.wait(60)) == ("cleaned up\n", 0)


@pytest.mark.parametrize(("first", "second"), [(False, False), (False, True), (True, True)])
def test_any_other_second_run_is_refused(tmp_path, first, second) -> None:
    """The first one keeps running."""
    with run_holder(tmp_path, is_test=first) as (holder, home):
        with pytest.raises(GateRefused), hold_restore_lock(home, "db", print, is_test=second):
            pytest.fail("both hold the lock")
        assert holder.communicate(timeout=60)[0] == ""
