"""Detects whether the active sites and the DR site have diverged, by comparing PostgreSQL timeline history files."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from dr_drills.failover.actions.lease import run_transaction
from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.keys import build_key_path, read_from_first_member
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from inventories.fleet import Host
from playbooks.host.etcd_api import build_put_op, compare_revision
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

READ_TIMEOUT_S = 20.0
READ_HISTORY_SCRIPT = (
    f"{POSTGRESQL_PATHS_SCRIPT}[ -e $data/global/pg_control ] && cd $data/pg_wal 2>/dev/null || exit 0; "
    'for f in *.history; do if [ -e "$f" ]; then echo "## $f"; cat "$f"; echo; fi; done; '
    "$bin/pg_controldata $data"
)
FILE = re.compile(r"^## ([0-9A-F]{8})\.history$")
FORK_PATTERN = re.compile(r"^(\d+)\s+([0-9A-F]+/[0-9A-F]+)(?:\s|$)")
CURRENT_TIMELINE_PATTERN = re.compile(r"^Latest checkpoint's TimeLineID:\s+(\d+)$")
TimelineForks = tuple[tuple[int, str], ...]
"""The ancestors of one timeline: each earlier timeline ID with the LSN at which it ended."""


@dataclass(frozen=True)
class TimelineHistory:
    """The PostgreSQL timelines in a server's history files, by ID. `current` is its timeline, or 0 without data."""

    current: int
    timelines: Mapping[int, TimelineForks]


def compare_timelines(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Compare the PostgreSQL timelines of the active sites and the DR site, and record whether they have diverged.

    Raises NoAnswer if a server's files cannot be read. Powered-off servers at the active sites are then started for the
    next attempt.
    """
    del state, step
    assert tools.database.dr is not None
    try:
        city = read_timeline_histories(tools, tools.database.city.servers)
    except NoAnswer:
        _power_on_city(tools, context)
        raise
    dr = read_timeline_histories(tools, tools.database.dr.servers)
    if not all(history.current for history in dr):
        raise NoAnswer(
            Text("cannot read the timeline history of the DR site", "无法读取灾备中心的时间线历史"),
            code="timeline-history-unreadable",
        )
        # A city without data also needs the rebuild: until that resets the cluster, its servers wait for each other.
    is_empty = not any(history.current for history in city)
    tools.record_evidence(
        tools.service_evidence.with_fork_result(
            forked=is_empty or any(has_diverged(one, other) for one in city for other in dr)
        )
    )


def has_diverged(city: TimelineHistory, dr: TimelineHistory) -> bool:
    """Return whether the timeline history of a stopped active-site server (`city`) conflicts with the DR primary's.

    Extra WAL on a shared timeline is not a conflict, because pg_rewind removes it. Both sides may have used the same
    timeline ID: the DR server's current timeline began while the active sites were fenced, so their timeline with that
    ID is a different timeline, even if it forked at the same LSN.
    """
    if dr.current in city.timelines or city.current >= dr.current:
        return city.current > 0
    common = city.timelines.keys() & dr.timelines.keys()
    return any(city.timelines[number] != dr.timelines[number] for number in common)


def parse_timeline_history(text: str) -> TimelineHistory:
    """Parse a server's timeline history files and pg_controldata output, as READ_HISTORY_SCRIPT prints them."""
    timelines: dict[int, list[tuple[int, str]]] = {}
    number, now = 0, 0
    for line in text.splitlines():
        if file := FILE.match(line):
            number = int(file[1], 16)
            timelines[number] = []
        elif (fork := FORK_PATTERN.match(line)) and number:
            timelines[number].append((int(fork[1]), fork[2]))
        elif control := CURRENT_TIMELINE_PATTERN.match(line):
            now = int(control[1])
    return TimelineHistory(max([now, *timelines]) if now else 0, {n: tuple(rows) for n, rows in timelines.items()})


def _power_on_city(tools: ActionTools, context: PlanContext) -> None:
    """Power on the active sites' database servers, after pausing Patroni so that it does not start PostgreSQL."""
    power, city = tools.power, tools.database.city
    off = [host.name for host in city.servers if power is not None and power.off(host.name)]
    if power is None or not off:
        return
    client = tools.create_client(API_TIMEOUT_S)
    address, keys = read_from_first_member(client, city, context.to)
    config = build_key_path(keys.scope, "config")
    settings = json.dumps({**keys.get_json("config"), "pause": True})
    same = compare_revision(config, keys.entries["config"].revision)
    if run_transaction(client, address, {"compare": [same], "success": [build_put_op(config, settings)]}):
        for host in off:
            power.start(host)


def read_timeline_histories(tools: ActionTools, servers: Iterable[Host]) -> list[TimelineHistory]:
    """Return the timeline history of each server. Raises NoAnswer."""
    assert tools.hosts is not None
    run = tools.hosts.run
    outputs = call_parallel(
        {p: partial(run, p.name, ("sh", "-c", READ_HISTORY_SCRIPT), READ_TIMEOUT_S) for p in servers},
        READ_TIMEOUT_S + 1,
    )
    if failure := next((output for output in outputs.values() if isinstance(output, Unknown)), None):
        raise NoAnswer(failure.reason, code="timeline-history-unreadable")
    return [parse_timeline_history(output) for output in outputs.values() if isinstance(output, str)]
