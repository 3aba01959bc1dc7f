"""Runs an action on a data flow, over SSH, on the primary that runs the flow."""

from __future__ import annotations

import json
from functools import partial
from typing import Any

from dr_drills.failover.hosts.interfaces import CommandRunner
from govcloud.errors import OutsideFailed
from govcloud.parallel import call_parallel
from inventories.components import Component
from inventories.fleet import Fleet

TOOL = ("runuser", "-u", "postgres", "--", "/opt/govcloud/patroni/bin/python", "/usr/local/lib/govcloud/flow_tool.py")
ROLE_TIMEOUT_S = 30.0
ACTION_TIMEOUT_S = 14 * 86400.0
"""Practically unlimited, because tables have any size. The tool ends when a lock or a connection stalls."""


def run_flow_action(fleet: Fleet, ssh: CommandRunner, flow: str, action: str, *options: str) -> dict[str, Any]:
    """Return the action's result, which has `problem` and `detail` if it failed or its outcome is unknown."""

    def run_tool(host: str, seconds: float, *argv: str) -> dict[str, Any]:
        return dict(json.loads(ssh.run(host, (*TOOL, *argv), seconds)))

    hosts = [host.name for host in fleet.running(Component.FLOW_AGENT) if flow in host.patroni.flow_lag_limits]
    roles = call_parallel({host: partial(run_tool, host, ROLE_TIMEOUT_S, "role") for host in hosts}, ROLE_TIMEOUT_S)
    primaries = [host for host, role in roles.items() if role == {"is_primary": True}]
    if len(primaries) != 1:
        return {"problem": "not-running", "detail": ", ".join(hosts)}
    try:
        return run_tool(primaries[0], ACTION_TIMEOUT_S, action, flow, *options)
    except OutsideFailed as error:
        return {"problem": "unreachable", "detail": error.what.en}
