"""Switches the database proxies between the active sites' Patroni cluster and the DR site's cluster."""

from functools import partial

from dr_drills.failover.actions.tools import ActionTools
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from inventories.components import Component
from inventories.fleet import Host
from topology.planning.cluster_state import ClusterSide, ClusterState
from topology.planning.forced_rules import ROUTE_SERVICE
from topology.planning.return_rules import ROUTE_BACK
from topology.planning.steps import PlanContext, PlanStep

WRITE_TIMEOUT_S = 10.0
# The rename makes the update atomic for readers, and the syncs make it survive a power loss.
WRITE_ROUTE_SCRIPT = """
set -e
cd /etc/govcloud
echo "$3" > route.new
sync route.new
mv route.new "$1"
[ "$1" = "$2" ] || rm -f "$2"
sync .
"""
"""Writes the side $3 to the route file $1. The service's own file $2 is removed, since it would override it."""


def build_route_command(service: str, side: ClusterSide, *, alone: bool) -> tuple[str, ...]:
    """Return the command that routes all of a proxy's databases to a side or, with `alone`, only `service`."""
    own_file = f"route-{service}"
    return "sh", "-c", WRITE_ROUTE_SCRIPT, "route", own_file if alone else "route", own_file, str(side)


def route_proxies(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Route every proxy to the cluster of the new primary. Proxies at lost sites are updated without waiting for them.

    The route applies to all databases behind a proxy, except in a forced failover, and on a way back that may leave
    other databases at the DR site. Raises NoAnswer if a proxy at a surviving site was not updated.
    """
    del state
    assert tools.hosts is not None
    side = ClusterSide.DR if context.to == tools.database.dr_site else ClusterSide.CITY
    has_others = any(set(proxy.proxy.services) - {tools.database.name} for proxy in list_proxy_hosts(tools))
    is_alone = step.rule is ROUTE_SERVICE or (step.rule is ROUTE_BACK and has_others)
    run, argv = tools.hosts.run, build_route_command(tools.database.name, side, alone=is_alone)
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
