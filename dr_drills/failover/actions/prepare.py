"""Prepares a planned switchover while the primary still serves, so that the outage is short at any database size."""

from collections.abc import Sequence
from functools import partial

from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.observe.nodes import CAUGHT_UP_LAG_BYTES
from dr_drills.failover.observe.progress import ReplayStatus, read_replays
from govcloud.parallel import NoAnswer, call_parallel
from govcloud.polling import poll
from govcloud.text import Text
from inventories.fleet import Host
from topology.planning.cluster_state import ClusterState, NodeRole
from topology.planning.steps import PlanContext, PlanStep

CHECKPOINT_COMMAND = ("runuser", "-u", "postgres", "--", "psql", "-XAtqc", "CHECKPOINT")
CHECKPOINT_TIMEOUT_S = 86400.0
"""The upper limit for a CHECKPOINT. In practice the step times out sooner, once the checkpoint stops progressing."""
CATCH_UP_TIMEOUT_S, POLL_S = 3.0, 0.1
WAL_PAGE_BYTES = 8192


def prepare_switchover(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Wait until the standbys that will take over have caught up, run CHECKPOINT on the primary, and check them again.

    Raises NoAnswer while a standby is behind, paused or unreachable.
    """
    del step
    database = tools.database
    sites = [site for site, node in state.nodes.items() if node.role is NodeRole.PRIMARY]
    # A failback promotes the city only when all of its servers have received all WAL.
    successors = database.city.servers if database.dr_site in sites else database.list_hosts_at(context.to)
    _require_caught_up(tools, successors)
    # Only once: the full-page writes that follow a checkpoint may be what puts a standby behind.
    if (hosts := tools.hosts) is not None and not tools.service_evidence.checkpointed:
        # The shutdown checkpoint then has little to write. It is an optimization, so a failure does not stop the move.
        places = [host for site in sites for host in database.list_hosts_at(site)]
        call_parallel(
            {host: partial(hosts.run, host.name, CHECKPOINT_COMMAND, CHECKPOINT_TIMEOUT_S) for host in places},
            CHECKPOINT_TIMEOUT_S,
        )
        tools.record_evidence(tools.service_evidence.with_checkpoint())
        _require_caught_up(tools, successors)
    tools.record_evidence(tools.service_evidence.with_prepared(context.to))


def _require_caught_up(tools: ActionTools, standbys: Sequence[Host]) -> None:
    """Return once each standby has caught up. Raises NoAnswer if one has not within CATCH_UP_TIMEOUT_S."""
    first_replays: dict[str, ReplayStatus] = {}
    waiting = [host.name for host in standbys]
    for _ in poll(CATCH_UP_TIMEOUT_S, POLL_S):
        replays = read_replays(tools.create_client(API_TIMEOUT_S), tools.database.servers)
        for host in tuple(waiting):
            replay = replays.get(host)
            if replay is None:
                raise NoAnswer(
                    Text(f"{host} does not respond as a standby", f"{host} 未以备库身份应答"), code="standby-not-ready"
                )
            if replay.paused:
                raise NoAnswer(replay.describe(host), code="standby-not-ready")
            if _has_caught_up(first_replays.setdefault(host, replay), replay):
                waiting.remove(host)
        if not waiting:
            return
    raise NoAnswer(replays[waiting[0]].describe(waiting[0]), code="standby-not-ready")


def _has_caught_up(first: ReplayStatus, now: ReplayStatus) -> bool:
    """Return whether a standby has caught up, given its first and its latest replay status.

    A small lag is accepted only while replay advances: a stalled standby would prolong the switchover's outage.
    """
    if now.lag <= WAL_PAGE_BYTES or now.position >= first.position + first.lag:
        return True
    return now.lag <= CAUGHT_UP_LAG_BYTES and now.position > first.position
