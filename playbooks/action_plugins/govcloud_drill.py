"""The Ansible action `govcloud_drill`: runs a drill, a switchover or a restore test with the govcloud command."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.action_base import LANGUAGE, RUN_FOLDER, GovcloudAction, describe_failure, read_argument_spec
from playbooks.controller.drill_task import build_drill_arguments, describe_plan, summarize_result
from playbooks.controller.plugin_processes import PluginProcess, release_lock


class ActionModule(GovcloudAction):
    """Runs once for all hosts of a play, on the controller."""

    ARGUMENTS = read_argument_spec(__file__)
    BYPASS_HOST_LOOP, NEEDS_LOCK = True, False

    def act(self, arguments: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        arguments["topology"] = arguments["topology"] or task_vars.get("govcloud_topology")
        words = build_drill_arguments(arguments, is_check=self._task.check_mode)
        release_lock(RUN_FOLDER, self._display.display)  # An earlier play's lock would refuse the drill.
        process = PluginProcess(RUN_FOLDER / f"govcloud-drill-{os.getpid()}")
        process.start("govcloud", words)
        process.follow(self._display.display)
        document = process.read_document()
        if arguments["to"] and document.get("error", {}).get("code") == "already-primary":
            return {"changed": False, "result": document}
        if not document or "error" in document:
            return describe_failure(document.get("error")) | {"verdict": "unknown", "result": document}
        if not self._task.check_mode:
            return summarize_result(document, LANGUAGE)
        result = describe_plan(document, LANGUAGE)
        self._display.display("\n".join(result["plan"]))
        return result
