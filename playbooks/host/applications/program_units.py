"""Starts, stops and observes the program's units and folder mounts through systemd."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress

from playbooks.host.applications.folders import folder_unit_name, is_folder_mounted
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.settings import HostPaths, Settings

SYSTEMCTL_TIMEOUT_S = 5
STOPPED_STATES = frozenset({"inactive", "failed"})
INVOCATIONS = "/run/systemd/units/invocation:"
"""The prefix of the link that systemd keeps for each running unit. Its target differs after each start."""
REUSE_SECONDS = 15.0


class ProgramUnits:
    """Controls the systemd units of an application's program. No method waits for a unit to start or stop."""

    def __init__(self, settings: Settings, paths: HostPaths) -> None:
        self._paths, self._units = paths, settings.program.units
        self._folders = {folder_unit_name(need): need.path for need in settings.list_needs("folder")}
        self._active_invocations: list[str] | None = None
        self._asked_at = 0.0

    def read_states(self) -> dict[str, str] | None:
        """Return the active state of each unit and folder unit, or None if systemd does not answer in time.

        Starting systemctl costs more than all the rest of the agent's work, so it is skipped for a while if all units
        were active and none has stopped or restarted since.
        """
        names = [*self._units, *self._folders]
        invocations = self._read_invocations(names)
        is_recent = time.monotonic() - self._asked_at < REUSE_SECONDS
        if invocations and invocations == self._active_invocations and is_recent:
            return dict.fromkeys(names, "active")
        states, self._asked_at = self._ask_systemd(names), time.monotonic()
        self._active_invocations = invocations if states and set(states.values()) == {"active"} else None
        return states

    def _read_invocations(self, names: list[str]) -> list[str] | None:
        with suppress(OSError):
            return [str(self._paths.locate(INVOCATIONS + name).readlink()) for name in names]
        return None

    def _ask_systemd(self, names: list[str]) -> dict[str, str] | None:
        """Return the units' states. A unit that waits in systemd's queue for another one counts as activating."""
        blocks = _run_systemctl("show", "--property=ActiveState,Job", "--", *names).strip().split("\n\n")
        found = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in blocks]
        if len(found) != len(names) or not all(found):
            return None
        return {
            name: "activating" if unit.get("Job") and unit["ActiveState"] in STOPPED_STATES else unit["ActiveState"]
            for name, unit in zip(names, found, strict=True)
        }

    def find_unmounted_folder(self, states: dict[str, str]) -> str:
        unmounted = (
            path
            for unit, path in self._folders.items()
            if states[unit] != "active" or not is_folder_mounted(self._paths.locate(path))
        )
        return next(unmounted, "")

    def mount_folders(self, states: dict[str, str]) -> None:
        self.start([unit for unit in self._folders if states[unit] in STOPPED_STATES])

    def is_permitted(self) -> bool:
        return self._paths.permit.exists()

    def permit(self) -> None:
        self._paths.permit.parent.mkdir(parents=True, exist_ok=True)
        self._paths.permit.touch()

    def start(self, units: Sequence[str]) -> None:
        # In the default mode, this would cancel a pending stop of the agent, to which the units may be bound.
        if units:
            _run_systemctl("start", "--no-block", "--job-mode=fail", "--", *units)

    def stop(self) -> None:
        """Stop the program's units gracefully, and remove the `may-run` marker so that they cannot start again."""
        self._active_invocations = None
        self._paths.permit.unlink(missing_ok=True)
        _run_systemctl("stop", "--no-block", "--", *self._units)

    def kill(self) -> None:
        """Kill the program's processes through their cgroup, and remove the `may-run` marker to prevent a restart."""
        self._active_invocations = None
        self._paths.permit.unlink(missing_ok=True)
        with suppress(FileNotFoundError):
            (self._paths.cgroup / "cgroup.kill").write_text("1")

    def clear_failures(self) -> None:
        """Run `systemctl reset-failed` on the program's units, so that a deliberate kill does not show as a failure."""
        _run_systemctl("reset-failed", "--", *self._units)

    def has_processes(self) -> bool:
        try:
            return "populated 1" in (self._paths.cgroup / "cgroup.events").read_text()
        except FileNotFoundError:
            return False


def _run_systemctl(*arguments: str) -> str:
    try:
        return run_tool("systemctl", *arguments, check=False, seconds=SYSTEMCTL_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        return ""
