"""Time limits of hooks, and the kernel timer that ends a frozen agent."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from playbooks.host.applications.files import write_file
from playbooks.host.applications.processes import ENVIRONMENT, TIMED_OUT, run_limited
from playbooks.host.applications.settings import HostPaths
from tests.playbooks.host.applications.hosts import build_settings


def is_alive(pid: str) -> bool:
    try:
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False


@pytest.mark.parametrize(("end", "seconds", "code"), [("wait", 2, TIMED_OUT), ("exit 3", 60, 3)])
def test_command_leaves_no_process_behind(end: str, seconds: float, code: int) -> None:
    """A child that ignores SIGTERM and keeps the output open ends with the command or at its time limit."""
    script = f"trap '' TERM; sleep 600 & echo $!; {end}"

    result = run_limited(["sh", "-c", script], seconds, ENVIRONMENT, lambda *_: None)

    assert (result.code, result.is_timed_out) == (code, code == TIMED_OUT)
    assert result.output.strip().isdigit()
    assert wait_until(lambda: not is_alive(result.output.strip()), 10, 0.05)


def test_endless_output_is_cut_to_its_end() -> None:
    """The last line survives, and the first is whole."""
    result = run_limited(["sh", "-c", "yes 0123456789 | head -n 100000; echo end"], 60, ENVIRONMENT, lambda *_: None)

    assert len(result.output) < 300_000
    assert set(result.output.splitlines()) == {"0123456789", "end"}


@pytest.mark.parametrize(
    ("action", "code"),
    [
        ("timer.arm(now + 1); os.kill(os.getpid(), signal.SIGSTOP)", -signal.SIGKILL),
        ("timer.arm(0); time.sleep(30)", -signal.SIGKILL),
        ("timer.arm(now + 2); timer.arm(now + 600); time.sleep(2.5)", 0),
        ("timer.arm(now + 2); timer.disarm(); time.sleep(2.5)", 0),
    ],
)
def test_kill_timer_ends_a_process_that_does_not_extend_it(action: str, code: int) -> None:
    """It works on a stopped process, and for a time that has already passed."""
    setup = "import os, signal, time; from playbooks.host.applications.kill_timer import *; timer, now = KillTimer(), read_boot_clock()"

    ended = subprocess.run([sys.executable, "-B", "-c", f"{setup}; {action}"], timeout=25, check=False)

    assert ended.returncode == code


def test_fence_acts_when_the_agent_dies_and_not_before(tmp_path: Path) -> None:
    """A child that the agent left behind does not keep the fence waiting."""
    paths = HostPaths(tmp_path)
    write_file(paths.active, json.dumps(build_settings(run="one").document).encode())
    write_file(paths.cgroup / "cgroup.kill", b"")
    write_file(paths.permit, b"")
    setup = (
        "import sys; from playbooks.host.applications.fence import *; from playbooks.host.applications.settings import *; "
        f"paths = HostPaths(Path({str(tmp_path)!r}))"
    )

    def start(action: str) -> subprocess.Popen[bytes]:
        pipe = subprocess.PIPE
        return subprocess.Popen([sys.executable, "-Buc", f"{setup}; {action}"], stdin=pipe, stdout=pipe)

    with start("take_agent_lock(paths); os.fork() and print(); sys.stdin.read()") as agent:
        agent.stdout.readline()
        with start("print(); run_fence(load_settings(paths.active), paths)") as fence:
            fence.stdout.readline()
            is_early = wait_until(lambda: not paths.permit.exists(), 1, 0.05)
            os.kill(agent.pid, signal.SIGKILL)
            fence.wait(20)

    assert not is_early
    assert (paths.permit.exists(), (paths.cgroup / "cgroup.kill").read_text()) == (False, "1")
