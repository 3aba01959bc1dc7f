"""The Ansible action `govcloud_host`: sends `host/setup/desired_state.py` to a host to apply a desired state."""

from __future__ import annotations

import json
import sys
import zlib
from base64 import b64encode
from pathlib import Path
from typing import Any
from urllib.parse import quote

from ansible.plugins.loader import filter_loader, lookup_loader, test_loader

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.action_base import RUN_FOLDER, GovcloudAction, read_argument_spec
from playbooks.controller.host_package import build_host_package, build_standalone_program

HOST_PROGRAM = build_standalone_program("setup.desired_state")
HOST_PACKAGE = b64encode(zlib.compress(json.dumps(build_host_package()).encode())).decode()
# Ansible imports this module before it forks a worker for each task on each host, and each would load these again.
filter_loader.get("to_json")
test_loader.get("defined")
lookup_loader.get("govcloud_template", class_only=True)
ROLLOUT_STOPPED_MESSAGE = (
    "{} failed to recover from its update, so this host was not changed. Repair that host, then deploy again"
)


class ActionModule(GovcloudAction):
    """It is an action plugin, because the startup of an Ansible module takes seven times the CPU on a host.

    The desired state may contain secrets: it is sent through stdin and never appears in a result, so tasks do not need
    `no_log`, which would hide why they failed.
    """

    ARGUMENTS = read_argument_spec(__file__)

    def act(self, desired: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        if self._task.throttle != 1 or self._task.check_mode:
            return self._apply_state(desired, dry=self._task.check_mode)
        marker = RUN_FOLDER / quote(f"{self._task.name} {task_vars['govcloud_service']}", safe="")
        if marker.exists():
            outcome = self._apply_state(desired, dry=True)
            stopped = {"failed": True, "msg": ROLLOUT_STOPPED_MESSAGE.format(marker.read_text())}
            return stopped if outcome["changed"] else outcome
        marker.write_text(task_vars["inventory_hostname"])  # It remains if this host fails.
        outcome = self._apply_state(desired, dry=False)
        marker.unlink()
        return outcome

    def _apply_state(self, desired: dict[str, Any], *, dry: bool) -> dict[str, Any]:
        request = desired | {"host_package": HOST_PACKAGE if desired["host_package"] else "", "dry": dry}
        request |= {"diff": bool(self._task.diff), "planned": self.read_planned_files()}
        outcome = self.call_on_host(HOST_PROGRAM, "apply_state", request)
        if self._task.check_mode:
            self.save_planned_files(outcome["planned"])
        diff = {"diff": outcome["diff"] + self.describe_actions(outcome["actions"])} if self._task.diff else {}
        return {"changed": bool(outcome["changes"]), "changes": outcome["changes"], **diff}
