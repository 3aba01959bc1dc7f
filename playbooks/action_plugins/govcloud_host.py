"""Ansible's action `govcloud_host`: sends the tool of that name to a host, with what is wanted there."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase

TOOL = Path(__file__).parent.parent / "files" / "govcloud_host.py"


class ActionModule(ActionBase):
    """No module, as one costs each host seven times the processor time before it begins.

    `changes` names what was changed. What is wanted may hold secrets: it goes by standard input, no answer has it, and
    no task needs `no_log`, which hides why it failed.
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
            }
        )
        request = json.dumps({**wanted, "dry": self._task.check_mode})
        program = f"{TOOL.read_text(encoding='utf-8')}\nmain(json.loads({request!r}))\n"
        ended = self._low_level_execute_command("/usr/bin/python3 -", in_data=program.encode())
        if ended["rc"]:
            return answer | {"failed": True, "msg": (ended["stderr"] or ended["stdout"]).strip()}
        changes = json.loads(ended["stdout"])
        return answer | {"changed": bool(changes), "changes": changes}
