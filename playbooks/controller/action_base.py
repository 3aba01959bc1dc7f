"""The base class of govcloud's Ansible actions. Only Ansible imports this module."""

from __future__ import annotations

import atexit
import json
import os
import runpy
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import yaml
from ansible import constants
from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from govcloud.console import choose_language
from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.text import Text
from playbooks.controller.leftovers import RUN_FOLDER_VARIABLE
from playbooks.controller.plugin_processes import ROOT, end_processes, read_guards

RUN_FOLDER = Path(constants.DEFAULT_LOCAL_TMP)
"""Each task runs in its own process, so they share files here. Ansible removes the folder after the run."""
IS_RUN_BY_GOVCLOUD = RUN_FOLDER_VARIABLE in os.environ
LANGUAGE = choose_language(os.environ)
NOT_LOCKED = GateRefused(
    Text("this run does not hold the cloud's lock, or has lost it", "本次运行未持有或已失去该云的锁"),
    code="playbook-not-locked",
    fix=Text("run the whole play, which must begin with govcloud_lock", "请完整执行以 govcloud_lock 开头的 play"),
)
PROCESS_DIED = OutsideFailed(
    Text("govcloud ended without a result", "govcloud 已退出，但没有给出结果"),
    code="playbook-process-died",
    fix=Text("read its messages above, and run `govcloud status`", "请查看上方消息，并执行 `govcloud status`"),
)

# Ansible's main process imports the actions, and its workers exit without running this.
atexit.register(end_processes, RUN_FOLDER, Display().display)


def read_argument_spec(action_file: str) -> dict[str, Any]:
    """Return an action's options as `ansible-doc` shows them."""
    text = runpy.run_path(str(ROOT / "playbooks/library" / Path(action_file).name))["DOCUMENTATION"]
    return dict(yaml.safe_load(text)["options"])


def describe_failure(error: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the task result for the `error` of a JSON document."""
    error = error or PROCESS_DIED.document(LANGUAGE)
    what = ": ".join(filter(None, (error["where"], error["what"])))
    return {"failed": True, "code": error["code"], "msg": " -> ".join(filter(None, (what, error["fix"])))}


def hide_secrets(value: Any, secrets: Sequence[str]) -> Any:
    if isinstance(value, str):
        for secret in secrets:
            value = value.replace(secret, "********")
    if isinstance(value, dict):
        return {key: hide_secrets(item, secrets) for key, item in value.items()}
    return [hide_secrets(item, secrets) for item in value] if isinstance(value, list) else value


class GovcloudAction(ActionBase):  # type: ignore[misc]  # Ansible has no type annotations
    """An action whose method `act` receives the validated ARGUMENTS and the task's variables."""

    ARGUMENTS: Mapping[str, Any]
    NEEDS_LOCK = True

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        _, arguments = self.validate_argument_spec(self.ARGUMENTS)
        self._host = task_vars["inventory_hostname"]
        if max(self._display.verbosity, self._display.log_verbosity) > 2:  # SSH would print the host's raw output.
            self._connection._play_context.no_log = True  # noqa: SLF001 - no public access
        try:
            result |= self._find_refusal(task_vars) or self.act(arguments, task_vars)
        except GovcloudError as error:
            result |= describe_failure(error.document(LANGUAGE))
        except AnsibleActionFail as error:
            result |= {"failed": True, "msg": error.message}
        # Tasks parse the other keys, which a short secret of an application could corrupt.
        shown = result.keys() if result.get("failed") else result.keys() & {"diff", "stderr"}
        return result | {key: self.hide(result[key]) for key in shown}

    def hide(self, value: Any) -> Any:
        """Mask the cloud's secrets. When govcloud runs Ansible, it masks them itself."""
        return hide_secrets(value, self._guards.get("secrets", ()))

    def call_on_host(self, program: str, function: str, *arguments: Any, **keywords: Any) -> Any:
        """Call a function of a `build_standalone_program`, and return its result. All arguments travel on stdin."""
        call = f"module.{function}(*json.loads({json.dumps(arguments)!r}), **json.loads({json.dumps(keywords)!r}))"
        stdin = f"{program}print(json.dumps({call}))\n".encode()
        process = self._low_level_execute_command("/usr/bin/python3 -", in_data=stdin)
        if process["rc"]:
            raise AnsibleActionFail((process["stderr"] or process["stdout"]).strip())
        return json.loads(process["stdout"].strip().rpartition("\n")[2])  # A login script may print lines before it.

    def read_planned_files(self) -> dict[str, str]:
        """Return the files that the earlier tasks of a check run would have written on this host."""
        record = RUN_FOLDER / f"planned-{self._host}"
        return dict(json.loads(record.read_bytes())) if record.exists() else {}

    def save_planned_files(self, planned: Mapping[str, str]) -> None:
        (RUN_FOLDER / f"planned-{self._host}").write_text(json.dumps(planned))

    def describe_actions(self, actions: Sequence[str]) -> list[dict[str, str]]:
        """Return the entries of `diff` that show restarts and other actions."""
        prefix = f"{self._host}: would " if self._task.check_mode else f"{self._host}: "
        return [{"prepared": f"{prefix}{action}\n"} for action in actions]

    @cached_property
    def _guards(self) -> dict[str, Any]:
        return read_guards(RUN_FOLDER)

    def _find_refusal(self, task_vars: Mapping[str, Any]) -> dict[str, Any] | None:
        if IS_RUN_BY_GOVCLOUD or not self.NEEDS_LOCK or "govcloud_server" not in task_vars:
            return None
        if not self._guards:
            raise NOT_LOCKED
        error = self._guards["refusals"].get(self._host)
        return describe_failure(error) if error else None
