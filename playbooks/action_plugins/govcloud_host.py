"""Ansible's action `govcloud_host`: sends the tool of that name to a host, with what is wanted there."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from urllib.parse import quote

from ansible import constants
from ansible.plugins.action import ActionBase

TOOL = Path(__file__).parent.parent / "files" / "govcloud_host.py"
HELD = "{} did not come back, so this host was not changed. Repair that one, then deploy again"


class ActionModule(ActionBase):
    """No module, as one costs each host seven times the processor time before it begins.

    `changes` names what was changed. What is wanted may hold secrets: it goes by standard input, no answer has it, and
    no task needs `no_log`, which hides why it failed.

    With `throttle: 1` the hosts of a service take turns: after one has failed, the rest are not changed.
    """

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        answer: dict[str, Any] = super().run(tmp, task_vars)
        _, wanted = self.validate_argument_spec(
            {
                "release": {"type": "str", "default": ""},
                "packages": {"type": "list", "elements": "str", "default": []},
                "folders": {"type": "list", "elements": "dict", "default": []},
                "files": {"type": "list", "elements": "dict", "default": []},
                "exact": {"type": "list", "elements": "path", "default": []},
                "serve": {"type": "dict", "default": {}},
                "retire": {"type": "list", "elements": "str", "default": []},
            }
        )
        if self._task.throttle != 1:
            return answer | self._bring(wanted, dry=self._task.check_mode)
        # Each host's turn is a process of its own; Ansible removes this folder when the run ends.
        turn = Path(constants.DEFAULT_LOCAL_TMP, quote(f"{self._task.name} {task_vars['govcloud_service']}", safe=""))
        if turn.exists():
            found = self._bring(wanted, dry=True)
            return answer | ({"failed": True, "msg": HELD.format(turn.read_text())} if found.get("changed") else found)
        turn.write_text(task_vars["inventory_hostname"])
        found = self._bring(wanted, dry=self._task.check_mode)
        if not found.get("failed"):
            turn.unlink()
        return answer | found

    def _bring(self, wanted: dict[str, Any], *, dry: bool) -> dict[str, Any]:
        request = json.dumps({**wanted, "dry": dry})
        program = f"{TOOL.read_text(encoding='utf-8')}\nmain(json.loads({request!r}))\n"
        ended = self._low_level_execute_command("/usr/bin/python3 -", in_data=program.encode())
        if ended["rc"]:
            return {"failed": True, "msg": (ended["stderr"] or ended["stdout"]).strip()}
        changes = json.loads(ended["stdout"])
        return {"changed": bool(changes), "changes": changes}
