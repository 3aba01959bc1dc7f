"""The Ansible action `govcloud_clock`: compares a host's clock with the controller's, and corrects it on a new host."""

from __future__ import annotations

import json
import math
import sys
import time
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.host_package import build_standalone_program

HOST_PROGRAM = build_standalone_program("setup.clock")
MAX_SAMPLES = 3
ARGUMENTS = {
    "limit": {"type": "float", "required": True},
    "servers": {"type": "list", "elements": "str", "default": []},
}
NOT_SYNCHRONISED_MESSAGE = (
    "the clock is at least {offset:+.0f} s off the controller's (limit {limit:g} s) and was not set, because"
    " {obstacle}. Correct the clock that is wrong ('chronyc makestep' or 'date -s'), then run this again"
)
STILL_WRONG_MESSAGE = (
    "the clock was set from the time server {server}, but is at least {offset:+.0f} s off the controller's"
    " (limit {limit:g} s). Correct the controller's clock or that time server, then run this again"
)


class ActionModule(ActionBase):
    """The `govcloud_clock` action: checks that a host's clock is within `limit` seconds of the controller's.

    A new host's wrong clock is set from one of the time `servers`. If the clock cannot be set, the task fails.
    """

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        _, arguments = self.validate_argument_spec(ARGUMENTS)
        return result | self.correct_clock(arguments["limit"], arguments["servers"], dry=self._task.check_mode)

    def correct_clock(self, limit: float, servers: list[str], *, dry: bool) -> dict[str, Any]:
        """Measure the host's clock offset, set the clock if it exceeds `limit`, and return the Ansible task result."""
        offset = self._measure_offset(limit)
        if abs(offset) < limit:
            return {"changed": False}
        outcome = {"obstacle": "this is a dry run"} if dry else self._synchronise(servers)
        if "obstacle" in outcome:
            return {"failed": True, "msg": NOT_SYNCHRONISED_MESSAGE.format(offset=offset, limit=limit, **outcome)}
        remaining = self._measure_offset(limit)
        if abs(remaining) >= limit:
            return {"failed": True, "msg": STILL_WRONG_MESSAGE.format(offset=remaining, limit=limit, **outcome)}
        return {"changed": True, "msg": f"the clock was {offset:+.0f} s off and was set from {outcome['server']}"}

    def _measure_offset(self, limit: float) -> float:
        """Return a lower bound for how far the host's clock is off the controller's, in signed seconds.

        The host reads its clock at an unknown moment of the call, so a slow host widens the range of possible offsets
        but never looks wrong. The first call includes the SSH login, so it is repeated if its range is too wide.
        """
        lowest, highest = -math.inf, math.inf
        for _ in range(MAX_SAMPLES):
            before = time.time()
            host_time = float(self._run_on_host("date +%s.%N", b"\n", as_root=False))
            lowest, highest = max(lowest, host_time - time.time()), min(highest, host_time - before)
            if lowest >= limit or highest <= -limit or (-limit < lowest and highest < limit):
                break
        return lowest if lowest > 0 else min(highest, 0.0)

    def _synchronise(self, servers: list[str]) -> dict[str, str]:
        program = f"{HOST_PROGRAM}module.main(json.loads({json.dumps(servers)!r}))\n"
        outcome: dict[str, str] = json.loads(self._run_on_host("/usr/bin/python3 -", program.encode(), as_root=True))
        return outcome

    def _run_on_host(self, command: str, stdin: bytes, *, as_root: bool) -> str:
        """Return the last line of a command's output; a login script may print lines before it."""
        process = self._low_level_execute_command(command, sudoable=as_root, in_data=stdin)
        if process["rc"]:
            raise AnsibleActionFail((process["stderr"] or process["stdout"]).strip())
        return str(process["stdout"]).strip().rpartition("\n")[2]
