"""The Ansible action `govcloud_lock`: starts and ends the process that locks the cloud for a plain run."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

from ansible import context, release

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from govcloud.errors import GateRefused
from govcloud.text import Text
from playbooks.controller.action_base import (
    IS_RUN_BY_GOVCLOUD,
    RUN_FOLDER,
    GovcloudAction,
    describe_failure,
    read_argument_spec,
)
from playbooks.controller.plugin_processes import LOCK_LINK, PluginProcess, release_lock

UNSUPPORTED = GateRefused(
    Text(
        "the roles need ansible-core 2.19 or later and the linear strategy without `serial`, to order their restarts",
        "各角色需要 ansible-core 2.19 或更高版本，以及不带 `serial` 的 linear 策略，才能按顺序重启",
    ),
    code="playbook-settings-unsupported",
    fix=Text(
        "use govcloud's own ansible-playbook and ansible.cfg", "请使用 govcloud 自带的 ansible-playbook 和 ansible.cfg"
    ),
)


class ActionModule(GovcloudAction):
    """Runs once for all hosts of a play, so a refusal ends the playbook."""

    ARGUMENTS = read_argument_spec(__file__)
    BYPASS_HOST_LOOP, NEEDS_LOCK = True, False

    def act(self, arguments: dict[str, Any], task_vars: Any) -> dict[str, Any]:
        if IS_RUN_BY_GOVCLOUD:
            return {}
        if arguments["state"] == "held":
            return self._take_lock(task_vars)
        is_partial = any(map(context.CLIARGS.get, ("start_at_task", "step", "skip_tags")))
        is_complete = arguments["completed"] and "all" in task_vars["ansible_run_tags"] and not is_partial
        ended = release_lock(RUN_FOLDER, self._display.display, task_vars["ansible_play_hosts"] if is_complete else ())
        return describe_failure(ended["error"]) if "error" in ended else {}

    def _take_lock(self, task_vars: Any) -> dict[str, Any]:
        play, version = self._task.get_play(), tuple(map(int, release.__version__.split(".")[:2]))
        if version < (2, 19) or play.serial or not play.strategy.endswith("linear"):
            raise UNSUPPORTED
        process, hostvars = PluginProcess(RUN_FOLDER / LOCK_LINK), task_vars["hostvars"]
        if not process.find_pid():
            process.stem.unlink(missing_ok=True)
            within_limit = hostvars._inventory.get_hosts("all", ignore_restrictions=True)  # noqa: SLF001 - no public access
            run = {
                "variables": {host: {**hostvars.raw_get(host), "groups": None} for host in task_vars["groups"]["all"]},
                "hosts": [host.name for host in within_limit],
                "is_check": task_vars["ansible_check_mode"],
            }
            arguments = (task_vars.get("govcloud_topology", ""), str(process.stem), str(os.getppid()))
            process.start("commands.deploy.playbook_lock", arguments, run, detach=True)
            process.follow(self._display.display, until=process.stem.exists)
        return {} if process.stem.exists() else describe_failure(process.read_document().get("error"))
