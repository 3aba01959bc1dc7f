"""Runs an action on a data flow on the primary that runs the flow."""

from functools import partial
from math import inf
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.parallel import call_parallel
from inventories.components import Component
from inventories.fleet import Fleet
from playbooks.controller.connections import HostConnections
from playbooks.host.backup.restore_tables import IsPrimary

ROLE_TIMEOUT_S = 30.0
ACTION_TIMEOUT_S = 14 * 86400.0
"""Practically unlimited, because tables have any size. The action ends when a lock or a connection stalls."""


def run_flow_action(
    fleet: Fleet, ssh: HostConnections, flow: str, action: str, window_s: float = inf
) -> dict[str, Any]:
    """Return the action's result, which has `problem` and `detail` if it failed or its outcome is unknown.

    It is a short call with a long timeout, because a cut-over must not be interrupted when the controller is lost.
    """
    from playbooks.host.flows.actions import ActOnFlow  # noqa: PLC0415 - most drills and recoveries do not need it

    hosts = [host.name for host in fleet.running(Component.FLOW_AGENT) if flow in host.patroni.flow_lag_limits]
    roles = call_parallel(
        {host: partial(ssh.call, host, IsPrimary(), ROLE_TIMEOUT_S) for host in hosts}, ROLE_TIMEOUT_S
    )
    primaries = [host for host, is_primary in roles.items() if is_primary is True]
    if len(primaries) != 1:
        return {"problem": "not-running", "detail": ", ".join(hosts)}
    try:
        return ssh.call(primaries[0], ActOnFlow(flow, action, window_s), ACTION_TIMEOUT_S)
    except OutsideFailed as error:
        return {"problem": "unreachable", "detail": error.what.en}
