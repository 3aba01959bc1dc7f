"""Predicts, for Ansible's check mode, what patroni_node.py would reload or restart. It changes nothing."""

from __future__ import annotations

import json
import re
import subprocess
from typing import Any

from playbooks.host.database.patroni_dynamic import build_config_patch
from playbooks.host.database.patroni_node import (
    CERTIFICATE,
    YAML,
    list_restart_inputs,
    needs_reload,
    read_newest_mtime,
    read_start_time,
)
from playbooks.host.database.patroni_rest import PatroniNode, get_role, is_healthy
from playbooks.host.setup.unit_inputs import PlannedFiles

START_PARAMETERS = "SELECT name FROM pg_settings WHERE context = 'postmaster'"


def predict_actions(
    planned: PlannedFiles, dynamic: dict[str, Any], standby: dict[str, Any], parameters: dict[str, Any]
) -> list[str]:
    """Return the actions. `parameters` are this node's own, and `dynamic` has those of the cluster."""
    try:
        node = PatroniNode.read()
    except (OSError, ValueError, KeyError):
        return ["possibly restart PostgreSQL: the node's settings cannot be read"]
    if not is_healthy(status := node.status()):
        return ["possibly restart PostgreSQL: the node is not healthy"]
    since, patch = read_start_time(), build_config_patch(node.get("/config"), dynamic, standby)
    actions = [f"change the cluster's settings: {', '.join(sorted(patch))}"] if patch else []
    if read_newest_mtime(*list_restart_inputs()) > since or planned.keys() & map(str, list_restart_inputs()):
        switchover = "switch over if there is a synchronous standby, and " if get_role(status) == "primary" else ""
        return [*actions, f"{switchover}restart Patroni and PostgreSQL"]
    if needs_reload(since) or planned.keys() & {str(YAML), str(CERTIFICATE)}:
        actions.append("reload Patroni")
    changed = {*patch.get("postgresql", {}).get("parameters", ()), *list_changed_parameters(parameters)}
    if names := {*status.get("pending_restart_reason", ()), *(changed and changed & _list_start_parameters())}:
        actions.append(f"restart PostgreSQL for {', '.join(sorted(names))}")
    return actions


def list_changed_parameters(wanted: dict[str, Any]) -> set[str]:
    """Return the node's own parameters that differ from its configuration file; all, if that cannot be read."""
    try:
        (line,) = re.findall(r"^  parameters: (\{.*\})$", YAML.read_text(encoding="utf-8"), re.MULTILINE)
        written = json.loads(line)
    except (OSError, ValueError):
        written = {}
    return {name for name in written | wanted if written.get(name) != wanted.get(name)}


def _list_start_parameters() -> set[str]:
    argv = ["psql", "-XqAtc", START_PARAMETERS]
    return set(subprocess.check_output(argv, user="postgres", cwd="/", text=True, timeout=30).split())
