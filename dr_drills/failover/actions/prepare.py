"""Prepares a planned switchover while the primary still serves, so that the outage is short at any database size."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import partial

from dr_drills.failover.actions.tools import CALL_SECONDS, Tools
from dr_drills.failover.observe.nodes import SMALL_LAG
from dr_drills.failover.observe.progress import read_replays
from govcloud.parallel import NoAnswer, ask
from govcloud.text import Text
from health.probes.fleet import Place
from topology.planning.steps import Case, Step
from topology.planning.world import Role, World

CHECKPOINT = ("runuser", "-u", "postgres", "--", "psql", "-XAtqc", "CHECKPOINT")
CHECKPOINT_S = 86400.0
"""An upper bound only: the step itself times out when the checkpoint stops making progress."""
REPLAY_S, POLL_S = 3.0, 0.1


def prepare_move(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Wait for the standbys that will take over, checkpoint the primary, and check the standbys again.

    Raises NoAnswer while a standby is behind, paused or unreachable.
    """
    del step
    database = tools.database
    sites = [site for site, node in world.nodes.items() if node.role is Role.PRIMARY]
    # A failback promotes the city only when all of its servers have received all WAL.
    successors = database.city.places if database.dr_site in sites else database.at(case.to)
    _require_caught_up(tools, successors)
    # Only once: the full-page writes that follow a checkpoint may be what puts a standby behind.
    if (hosts := tools.hosts) is not None and not tools.proven.checkpointed:
        # The shutdown checkpoint then has little to write. It is an optimization, so a failure does not stop the move.
        places = [place for site in sites for place in database.at(site)]
        ask({place: partial(hosts.run, place.host, CHECKPOINT, CHECKPOINT_S) for place in places}, CHECKPOINT_S)
        tools.note(tools.proven.with_checkpoint())
        _require_caught_up(tools, successors)
    tools.note(tools.proven.with_prepared(case.to))


def _require_caught_up(tools: Tools, standbys: Sequence[Place]) -> None:
    """Return once each standby is within SMALL_LAG, or has replayed what the primary had written at the call."""
    until = time.monotonic() + REPLAY_S
    targets: dict[str, int] = {}
    waiting = [place.host for place in standbys]
    while True:
        replays = read_replays(tools.web(CALL_SECONDS), tools.database.places)
        for host in tuple(waiting):
            replay = replays.get(host)
            if replay is None:
                raise NoAnswer(
                    Text(f"{host} does not respond as a standby", f"{host} 未以备库身份应答"), code="standby-not-ready"
                )
            target = targets.setdefault(host, replay.position + replay.lag)
            if replay.paused:
                raise NoAnswer(replay.describe(host), code="standby-not-ready")
            if replay.lag <= SMALL_LAG or replay.position >= target:
                waiting.remove(host)
        if not waiting:
            return
        if time.monotonic() > until:
            raise NoAnswer(replays[waiting[0]].describe(waiting[0]), code="standby-not-ready")
        time.sleep(POLL_S)
