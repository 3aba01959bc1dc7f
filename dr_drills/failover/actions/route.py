"""Switches the database proxies between the city cluster and the DR cluster."""

from __future__ import annotations

from functools import partial

from dr_drills.failover.actions.tools import Tools
from govcloud.parallel import NoAnswer, Unknown, ask
from health.probes.fleet import Place
from topology.planning.steps import Case, Step
from topology.planning.world import Side, World

SECONDS = 10.0
# The rename makes the update atomic for readers, and the syncs make it survive a power loss.
WRITE = {
    side: f"cd /etc/govcloud && echo {side} > route.new && sync route.new && mv route.new route && sync ."
    for side in Side
}


def route(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Route every proxy to the cluster of the new primary. Proxies at lost sites are updated without waiting for them.

    The route applies to all databases behind a proxy. Raises NoAnswer if a proxy at a surviving site was not updated.
    """
    del world, step
    assert tools.hosts is not None
    side = Side.DR if case.to == tools.database.dr_site else Side.CITY
    run, words = tools.hosts.run, ("sh", "-c", WRITE[side])
    lost, others = (
        {p: partial(run, p.host, words, SECONDS) for p in proxies(tools) if (p.site in case.lost) is gone}
        for gone in (True, False)
    )
    ask(lost, 0.0)
    for said in ask(others, SECONDS + 1).values():
        if isinstance(said, Unknown):
            raise NoAnswer(said.reason, code="proxy-route-failed")


def proxies(tools: Tools) -> tuple[Place, ...]:
    """Return the hosts that run a proxy for the database service."""
    return tuple(
        place
        for place in tools.fleet.running("haproxy_clusters")
        if any(row["service"] == tools.database.name for row in place.own["haproxy_clusters"])
    )
