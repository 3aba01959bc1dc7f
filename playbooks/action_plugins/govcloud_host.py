"""The Ansible action `govcloud_host`: sends `host/setup/desired_state.py` to a host to apply a desired state."""

from __future__ import annotations

import json
import sys
import zlib
from base64 import b64encode
from pathlib import Path
from typing import Any
from urllib.parse import quote

from ansible import constants
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import filter_loader, lookup_loader, test_loader

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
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


class ActionModule(ActionBase):
    """The `govcloud_host` action: brings a host's packages, directories, files and systemd units to a desired state.

    It is an action plugin, because the startup of an Ansible module takes seven times the CPU on a host.

    The result's `changes` lists what was changed. The desired state may contain secrets: it is sent through stdin and
    never appears in a result, so tasks do not need `no_log`, which would hide why they failed.

    `host_package: true` first installs govcloud's own programs. A unit under `serve` restarts when a listed file
    changes; a listed program includes all the code that it imports.

    With `throttle: 1` the hosts of a service are updated one at a time; after one fails, the rest are left unchanged.
    """

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        _, desired = self.validate_argument_spec(
            {
                "release": {"type": "str", "default": ""},
                "machine": {"type": "str", "default": ""},
                "host_package": {"type": "bool", "default": False},
                "packages": {"type": "list", "elements": "str", "default": []},
                "folders": {"type": "list", "elements": "dict", "default": []},
                "files": {"type": "list", "elements": "dict", "default": []},
                "exact": {"type": "list", "elements": "path", "default": []},
                "serve": {"type": "dict", "default": {}},
                "retire": {"type": "list", "elements": "str", "default": []},
            }
        )
        if self._task.throttle != 1:
            return result | self._apply_state(desired, dry=self._task.check_mode)
        # Each host runs in its own process, so a file records the failed host. Ansible removes it after the run.
        marker = Path(constants.DEFAULT_LOCAL_TMP, quote(f"{self._task.name} {task_vars['govcloud_service']}", safe=""))
        if marker.exists():
            outcome = self._apply_state(desired, dry=True)
            return result | (
                {"failed": True, "msg": ROLLOUT_STOPPED_MESSAGE.format(marker.read_text())}
                if outcome.get("changed")
                else outcome
            )
        marker.write_text(task_vars["inventory_hostname"])
        outcome = self._apply_state(desired, dry=self._task.check_mode)
        if not outcome.get("failed"):
            marker.unlink()
        return result | outcome

    def _apply_state(self, desired: dict[str, Any], *, dry: bool) -> dict[str, Any]:
        request = json.dumps({**desired, "host_package": HOST_PACKAGE if desired["host_package"] else "", "dry": dry})
        program = f"{HOST_PROGRAM}module.main(json.loads({request!r}))\n"
        process = self._low_level_execute_command("/usr/bin/python3 -", in_data=program.encode())
        if process["rc"]:
            return {"failed": True, "msg": (process["stderr"] or process["stdout"]).strip()}
        changes = json.loads(process["stdout"])
        return {"changed": bool(changes), "changes": changes}
