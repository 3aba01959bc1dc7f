"""Detects whether the city and the DR site have diverged, by comparing PostgreSQL timeline history files."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial

from dr_drills.failover.actions.lease import same_revision, transact
from dr_drills.failover.actions.tools import CALL_SECONDS, Tools
from dr_drills.failover.hosts.postgresql import PATHS
from dr_drills.failover.observe.keys import path_of, read_first
from dr_drills.failover.observe.services import Cluster
from govcloud.parallel import NoAnswer, Unknown, ask
from govcloud.text import Text
from health.probes.etcd import coded
from topology.planning.steps import Case, Step
from topology.planning.world import World

SECONDS = 20.0
READ = (
    f"{PATHS}[ -e $data/global/pg_control ] && cd $data/pg_wal 2>/dev/null || exit 0; "
    'for f in *.history; do if [ -e "$f" ]; then echo "## $f"; cat "$f"; echo; fi; done; '
    "$bin/pg_controldata $data"
)
FILE = re.compile(r"^## ([0-9A-F]{8})\.history$")
FORK = re.compile(r"^(\d+)\s+([0-9A-F]+/[0-9A-F]+)(?:\s|$)")
NOW = re.compile(r"^Latest checkpoint's TimeLineID:\s+(\d+)$")
Forks = tuple[tuple[int, str], ...]
"""The ancestors of one timeline: each earlier timeline ID with the LSN at which it ended."""


@dataclass(frozen=True)
class History:
    """The timelines that a server knows, by ID. `current` is the timeline it is on, or 0 if it has no data."""

    now: int
    timelines: Mapping[int, Forks]


def compare_forks(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Record as evidence whether the timelines of the city and the DR site have diverged.

    Raises NoAnswer if a server's files cannot be read; powered-off city servers are then started for the next attempt.
    """
    del world, step
    assert tools.database.dr is not None
    try:
        city = read_histories(tools, tools.database.city)
    except NoAnswer:
        _wake(tools, case)
        raise
    dr = read_histories(tools, tools.database.dr)
    if not all(history.now for history in dr):
        raise NoAnswer(
            Text("cannot read the timeline history of the DR site", "无法读取灾备中心的时间线历史"),
            code="timeline-history-unreadable",
        )
        # A city without data also needs the rebuild: until that resets the cluster, its servers wait for each other.
    is_empty = not any(history.now for history in city)
    tools.note(tools.proven.compared(forked=is_empty or any(parted(one, other) for one in city for other in dr)))


def parted(city: History, dr: History) -> bool:
    """Return whether a stopped city server's timeline history conflicts with that of the promoted DR server.

    Both sides may have used the same timeline ID. Extra WAL on the common timeline is not a conflict: pg_rewind removes
    it. The DR server's current timeline began while the city was fenced, so a city timeline with the same ID is a
    different timeline, even if it forked at the same LSN.
    """
    if dr.now in city.timelines or city.now >= dr.now:
        return city.now > 0
    common = city.timelines.keys() & dr.timelines.keys()
    return any(city.timelines[number] != dr.timelines[number] for number in common)


def parsed(text: str) -> History:
    """Parse the output of READ_HISTORY_SCRIPT."""
    timelines: dict[int, list[tuple[int, str]]] = {}
    number, now = 0, 0
    for line in text.splitlines():
        if file := FILE.match(line):
            number = int(file[1], 16)
            timelines[number] = []
        elif (fork := FORK.match(line)) and number:
            timelines[number].append((int(fork[1]), fork[2]))
        elif control := NOW.match(line):
            now = int(control[1])
    return History(max([now, *timelines]) if now else 0, {n: tuple(rows) for n, rows in timelines.items()})


def _wake(tools: Tools, case: Case) -> None:
    """Power on the city's servers, after pausing the Patroni cluster so that they do not start PostgreSQL."""
    power, city = tools.power, tools.database.city
    off = [place.host for place in city.places if power is not None and power.off(place.host)]
    if power is None or not off:
        return
    web = tools.web(CALL_SECONDS)
    address, keys = read_first(web, city, case.to)
    config = coded(path_of(keys.scope, "config"))
    settings = json.dumps({**keys.document("config"), "pause": True})
    same = same_revision(config, keys.held["config"].revision)
    if transact(
        web, address, {"compare": [same], "success": [{"requestPut": {"key": config, "value": coded(settings)}}]}
    ):
        for host in off:
            power.start(host)


def read_histories(tools: Tools, cluster: Cluster) -> list[History]:
    """Return the timeline history of each server of a cluster. Raises NoAnswer."""
    assert tools.hosts is not None
    run = tools.hosts.run
    told = ask({p: partial(run, p.host, ("sh", "-c", READ), SECONDS) for p in cluster.places}, SECONDS + 1)
    if silent := next((said for said in told.values() if isinstance(said, Unknown)), None):
        raise NoAnswer(silent.reason, code="timeline-history-unreadable")
    return [parsed(said) for said in told.values() if isinstance(said, str)]
