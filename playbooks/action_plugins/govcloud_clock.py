"""The Ansible action `govcloud_clock`: compares a host's clock with the controller's, and corrects it on a new host."""

from __future__ import annotations

import math
import sys
import time
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.action_base import GovcloudAction, read_argument_spec
from playbooks.controller.host_package import build_standalone_program

HOST_PROGRAM = build_standalone_program("setup.clock")
MAX_SAMPLES = 3
NOT_SYNCHRONISED_MESSAGE = (
    "the clock is at least {offset:+.0f} s off the controller's (limit {limit:g} s) and was not set, because"
    " {obstacle}. Correct the clock that is wrong ('chronyc makestep' or 'date -s'), then run this again"
)
STILL_WRONG_MESSAGE = (
    "the clock was set from the time server {server}, but is at least {offset:+.0f} s off the controller's"
    " (limit {limit:g} s). Correct the controller's clock or that time server, then run this again"
)


class ActionModule(GovcloudAction):
    ARGUMENTS = read_argument_spec(__file__)

    def act(self, arguments: dict[str, Any], _task_vars: Any) -> dict[str, Any]:
        return self.correct_clock(arguments["limit"], arguments["servers"], dry=self._task.check_mode)

    def correct_clock(self, limit: float, servers: list[str], *, dry: bool) -> dict[str, Any]:
        """Measure the host's clock offset, set the clock if it exceeds `limit`, and return the Ansible task result."""
        offset = self._measure_offset(limit)
        if abs(offset) < limit:
            return {"changed": False}
        outcome = (
            {"obstacle": "this is a dry run"} if dry else self.call_on_host(HOST_PROGRAM, "synchronise_clock", servers)
        )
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
            host_time = self._read_clock()
            lowest, highest = max(lowest, host_time - time.time()), min(highest, host_time - before)
            if lowest >= limit or highest <= -limit or (-limit < lowest and highest < limit):
                break
        return lowest if lowest > 0 else min(highest, 0.0)

    def _read_clock(self) -> float:
        process = self._low_level_execute_command("date +%s.%N", sudoable=False, in_data=b"\n")
        if process["rc"]:
            raise AnsibleActionFail((process["stderr"] or process["stdout"]).strip())
        return float(process["stdout"].split()[-1])  # A login script may print lines before it.
