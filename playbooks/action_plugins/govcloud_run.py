"""The Ansible action `govcloud_run`: runs a command on a host without transferring an Ansible module."""

from __future__ import annotations

import re
import shlex
import sys
import time
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.action_base import GovcloudAction, read_argument_spec
from playbooks.controller.host_package import build_standalone_program

JOB_PROGRAM = build_standalone_program("setup.background_job")
JOBS = "/run/govcloud-jobs"
REMINDER_SECONDS = 60
"""Seconds between status lines of a background job without new progress; they show that Ansible is still running."""


class ActionModule(GovcloudAction):
    """It avoids the startup of `ansible.builtin.command`, which takes seven times the CPU."""

    ARGUMENTS = read_argument_spec(__file__)

    def act(self, arguments: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        if self._task.check_mode:
            return {"skipped": True, "msg": "commands are not run in check mode"}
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
        return fields

    def _follow_job(self, arguments: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        """Start or reattach to a background job on the host, print its progress, and return its final state."""
        job, stall = arguments["job"], arguments["stall"]
        if not re.fullmatch(r"[a-z0-9-]+", job):
            raise AnsibleActionFail(f"the job name {job!r} may only have lower-case letters, digits and hyphens")
        folder = f"{task_vars.get('govcloud_jobs', JOBS)}/{job}"
        request = {"folder": folder, "argv": arguments["argv"], "stall": stall, "run": ""}
        started, shown, shown_at = False, "", time.monotonic()
        while True:
            state: dict[str, Any] = self.call_on_host(JOB_PROGRAM, "answer_request", request)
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
                self._display.display(f"progress on {task_vars['inventory_hostname']}: {self.hide(text)}{idle}")
                shown, shown_at = text, time.monotonic()
