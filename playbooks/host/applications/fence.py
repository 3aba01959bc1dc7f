"""Fences a single-instance application: kills its program as soon as the agent that supervises it dies.

The agent's ExecStopPost alone is not enough: in a frozen control group it does not run, and systemd may then block.
"""

from __future__ import annotations

import fcntl
import os

from playbooks.host.applications.program_units import ProgramUnits
from playbooks.host.applications.settings import HostPaths, Settings
from playbooks.host.systemd import notify_ready


def take_agent_lock(paths: HostPaths) -> None:
    """Acquire the lock file that shows that the application agent is alive, and hold it until this process exits.

    The call blocks while another process holds the lock. Child processes do not inherit the lock.
    """
    paths.agent_lock.parent.mkdir(parents=True, exist_ok=True)
    fcntl.lockf(os.open(paths.agent_lock, os.O_WRONLY | os.O_CREAT, 0o600), fcntl.LOCK_EX)


def run_fence(settings: Settings, paths: HostPaths) -> None:
    """Block until the application agent exits and so releases its lock, then kill the application's program."""
    units = ProgramUnits(settings, paths)
    notify_ready()
    take_agent_lock(paths)
    units.kill()
