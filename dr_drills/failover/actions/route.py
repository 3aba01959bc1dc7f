"""Tells the proxies which cluster their clients are led to."""

from __future__ import annotations

from functools import partial

from dr_drills.failover.actions.tools import Tools
from govcloud.parallel import NoAnswer, Unknown, ask
from health.probes.fleet import Place
from topology.planning.steps import Case, Step
from topology.planning.world import Side, World

SECONDS = 10.0
# A reader sees the old route or the new one, never half of one, and a power cut does not bring the old one back.
WRITE = {
    side: f"cd /etc/govcloud && echo {side} > route.new && sync route.new && mv route.new route && sync ."
    for side in Side
}


def route(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Lead every proxy to the side of the new primary; those of sites that are given up are told, and not waited for.

    The word counts for all databases a proxy leads to. Raises NoAnswer when another site's proxy was not told.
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
            raise NoAnswer(said.reason)


def proxies(tools: Tools) -> tuple[Place, ...]:
    """Return the hosts whose proxy leads to the service."""
    return tuple(
        place
        for place in tools.fleet.running("haproxy_clusters")
        if any(row["service"] == tools.database.name for row in place.own["haproxy_clusters"])
    )
