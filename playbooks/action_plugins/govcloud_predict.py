"""The Ansible action `govcloud_predict`: asks a host what a later command would restart."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.action_base import GovcloudAction, read_argument_spec
from playbooks.controller.host_package import build_standalone_program


class ActionModule(GovcloudAction):
    """Sends the module with the task, because a check run does not update the host's programs."""

    ARGUMENTS = read_argument_spec(__file__)

    def act(self, arguments: dict[str, Any], _task_vars: Any) -> dict[str, Any]:
        program = build_standalone_program(arguments["program"])
        actions = self.call_on_host(program, "predict_actions", self.read_planned_files(), **arguments["settings"])
        return {"changed": bool(actions), "changes": actions, "diff": self.describe_actions(actions)}
