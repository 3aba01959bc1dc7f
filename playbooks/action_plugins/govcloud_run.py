"""The Ansible action `govcloud_run`: runs a command on a host without transferring an Ansible module."""

from __future__ import annotations

import json
import re
import shlex
import sys
import time
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.host_package import build_standalone_program

JOB_PROGRAM = build_standalone_program("setup.background_job")
JOBS = "/run/govcloud-jobs"
STALL_SECONDS = 600
REMINDER_SECONDS = 60
"""Seconds between status lines of a background job without new progress; they show that Ansible is still running."""
ARGUMENTS = {
    "argv": {"type": "list", "elements": "str", "required": True},
    "job": {"type": "str"},
    "stall": {"type": "float", "default": STALL_SECONDS},
}


class ActionModule(ActionBase):
    """The `govcloud_run` action: runs a command on a host, like `ansible.builtin.command` with `argv`.

    It avoids that module's startup, which takes seven times the CPU.

    With `job`, the command runs detached under that name until it ends or prints no new `progress: TEXT` line for
    `stall` seconds. If the job is already running the same command, the task takes its result; if it is running
    another one, the task waits for it first.
    """

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        _, arguments = self.validate_argument_spec(ARGUMENTS)
        if self._task.check_mode:
            return result | {"skipped": True, "msg": "commands are not run in check mode"}
        if arguments["job"] is None:
            # With stdin data Ansible allocates no terminal, which would merge stdout and stderr.
            process = self._low_level_execute_command(shlex.join(arguments["argv"]), in_data=b"\n")
        else:
            process = self._follow_job(arguments, task_vars)
        fields = {
            "changed": True,
            "rc": process["rc"],
            "stdout": process["stdout"].rstrip("\r\n"),
            "stderr": process["stderr"],
        }
        if process.get("stalled"):
            reason = f"no progress for {arguments['stall']:g} s after '{process['progress'] or 'its start'}'"
            fields |= {"failed": True, "msg": f"job {arguments['job']} was stopped: {reason}"}
        elif process["rc"]:
            fields |= {"failed": True, "msg": f"{arguments['argv'][0]}: exit code {process['rc']}"}
        return result | fields

    def _follow_job(self, arguments: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        """Start or reattach to a background job on the host, print its progress, and return its final state."""
        job, stall = arguments["job"], arguments["stall"]
        if not re.fullmatch(r"[a-z0-9-]+", job):
            raise AnsibleActionFail(f"the job name {job!r} may only have lower-case letters, digits and hyphens")
        folder = f"{task_vars.get('govcloud_jobs', JOBS)}/{job}"
        request = {"folder": folder, "argv": arguments["argv"], "stall": stall, "run": ""}
        started, shown, shown_at = False, "", time.monotonic()
        while True:
            state = self._poll_job(request)
            started = started or state["started"]
            if state["ours"] and "rc" in state:
                return state
            if not state["running"] and (state["ours"] or request["run"]):
                raise AnsibleActionFail(f"job {job} ended without a result: it was killed, or the host restarted")
            if state["running"] and state["idle"] > 2 * stall + REMINDER_SECONDS:
                raise AnsibleActionFail(
                    f"job {job} is stalled and does not end: check PID {state.get('pid')} on the host"
                )
            if state["ours"]:
                request["run"] = state["run"]
            text = state.get("progress") or "running"
            if not started:
                text = f"job {job} of an earlier run: {text}"
            if text != shown or time.monotonic() - shown_at > REMINDER_SECONDS:
                idle = f" (no progress for {state['idle']:.0f} s)" if text == shown else ""
                self._display.display(f"progress on {task_vars['inventory_hostname']}: {text}{idle}")
                shown, shown_at = text, time.monotonic()

    def _poll_job(self, request: dict[str, Any]) -> dict[str, Any]:
        program = f"{JOB_PROGRAM}module.main(json.loads({json.dumps(request)!r}))\n"
        process = self._low_level_execute_command("/usr/bin/python3 -", in_data=program.encode())
        if process["rc"]:
            raise AnsibleActionFail((process["stderr"] or process["stdout"]).strip())
        state: dict[str, Any] = json.loads(process["stdout"])
        return state
