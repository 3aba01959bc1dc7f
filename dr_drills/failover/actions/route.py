"""Switches the database proxies between the active sites' Patroni cluster and the DR site's cluster."""

from __future__ import annotations

from functools import partial

from dr_drills.failover.actions.tools import ActionTools
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from inventories.components import Component
from inventories.fleet import Host
from topology.planning.cluster_state import ClusterSide, ClusterState
from topology.planning.steps import PlanContext, PlanStep

WRITE_TIMEOUT_S = 10.0
# The rename makes the update atomic for readers, and the syncs make it survive a power loss.
WRITE_ROUTE_SCRIPTS = {
    side: f"cd /etc/govcloud && echo {side} > route.new && sync route.new && mv route.new route && sync ."
    for side in ClusterSide
}


def route_proxies(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Route every proxy to the cluster of the new primary. Proxies at lost sites are updated without waiting for them.

    The route applies to all databases behind a proxy. Raises NoAnswer if a proxy at a surviving site was not updated.
    """
    del state, step
    assert tools.hosts is not None
    side = ClusterSide.DR if context.to == tools.database.dr_site else ClusterSide.CITY
    run, argv = tools.hosts.run, ("sh", "-c", WRITE_ROUTE_SCRIPTS[side])
    lost, others = (
        {
            p: partial(run, p.name, argv, WRITE_TIMEOUT_S)
            for p in list_proxy_hosts(tools)
            if (p.site in context.lost) is gone
        }
        for gone in (True, False)
    )
    call_parallel(lost, 0.0)
    for output in call_parallel(others, WRITE_TIMEOUT_S + 1).values():
        if isinstance(output, Unknown):
            raise NoAnswer(output.reason, code="proxy-route-failed")


def list_proxy_hosts(tools: ActionTools) -> tuple[Host, ...]:
    """Return the hosts that run a proxy for the database service."""
    return tuple(host for host in tools.fleet.running(Component.PROXY) if tools.database.name in host.proxy.services)
