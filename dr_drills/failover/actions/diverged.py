"""Saves the transactions that the new primary lacks, before a failback or a take-back rewinds the old servers."""

import json
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from dr_drills.failover.actions.errors import NeedsOperator
from dr_drills.failover.actions.servers import allow_bootstrap, wipe_databases
from dr_drills.failover.actions.timelines import TimelineHistory, read_timeline_histories
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.progress import format_bytes
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text, join_texts
from playbooks.controller.calls import CallFailed
from playbooks.host.calls import Reply
from playbooks.host.database.patroni_diverged_calls import (
    BUSY,
    NO_SPACE,
    NOT_SAVED,
    CountDiverged,
    Divergence,
    DivergenceCall,
    MarkSaved,
)
from playbooks.host.wal_names import parse_lsn
from topology.planning.city_rules import SAVE_LOST
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.steps import PlanContext, PlanStep

CALL_TIMEOUT_S = 20.0
"""Timeout for one SSH call. The work continues on the host, and the step polls again."""
HASH_WAL_SCRIPT = f'{POSTGRESQL_PATHS_SCRIPT}head -c "$2" "$data/pg_wal/$1" 2>/dev/null | sha256sum'
REPORTED_FIELDS = ("fork_lsn", "wal_bytes", "transactions", "exact", "path", "size_bytes")
DivergenceReports = Mapping[str, Divergence | None]
"""What each host has after the fork; None if it has no data, or none of its own."""


def save_diverged_writes(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Back up the data directories of returning servers that have commits which the new primary lacks.

    Those are the commits after the timeline fork. The new primary is at the DR site in a failback, and at the surviving
    site in a take-back. Raises NoAnswer while a host is still working or is unreachable, and NeedsOperator when a host
    cannot save its data.
    """
    database = tools.database
    if step.rule.id == SAVE_LOST.id:
        survivor, reference = _read_reference(tools, context.to)
        sites = [site for site in context.lost if site == step.target or state.sites[site].off is not Tristate.NO]
        names = [host.name for site in sites for host in database.list_hosts_at(site)]
        counts = _count_at_lost_sites(tools, names, survivor, reference)
    else:
        _, reference = _read_reference(tools, database.dr_site)
        counts = _call_hosts(tools, CountDiverged(reference), (host.name for host in database.city.servers))
    saved = _call_hosts(tools, CountDiverged(reference, saves=True), choose_hosts_to_copy(counts))
    # Only now may a host whose pg_rewind fails replace its data: its commits may be in another host's copy.
    tails = [one.tail for one in counts.values() if one and one.tail]
    _call_hosts(tools, MarkSaved(reference, tails), counts)
    if step.rule.id == SAVE_LOST.id:  # A failback has the step `rebuild-city` for this.
        _wipe_conflicting_servers(tools, counts, reference)
    rows = tuple({"host": host, **{key: getattr(copy, key) for key in REPORTED_FIELDS}} for host, copy in saved.items())
    tools.record_evidence(tools.service_evidence.with_saved(rows, _list_contained_sites(tools, counts)))


def _list_contained_sites(tools: ActionTools, counts: DivergenceReports) -> tuple[str, ...]:
    """Return the sites whose servers were all counted exactly, and have no commit that the new primary lacks."""
    contained = {name for name, one in counts.items() if one and one.exact and not one.transactions}
    servers = tools.database.servers
    return tuple(sorted({one.site for one in servers} - {one.site for one in servers if one.name not in contained}))


def _wipe_conflicting_servers(tools: ActionTools, counts: DivergenceReports, reference: list[list[int]]) -> None:
    """Wipe the servers that have another timeline under one of the survivor's numbers, so that Patroni re-creates them.

    That happens if both sides were promoted while apart. Patroni compares only the numbers, so it would skip the rewind
    and stream WAL that the server can never replay.
    """
    database, starts = tools.database, {entry[0]: entry[1] for entry in reference}
    names = {
        name
        for name, count in counts.items()
        if count and any(starts.get(timeline, start) != start for timeline, start in count.history)
    }
    for cluster in filter(None, (database.city, database.dr)):
        if servers := [host for host in cluster.servers if host.name in names]:
            wipe_databases(tools, servers)
            if cluster is database.dr:
                allow_bootstrap(tools, cluster, database.dr_site)


def _read_reference(tools: ActionTools, site: str) -> tuple[str, list[list[int]]]:
    """Return a host with the newest timeline at the new primary's site, and its timeline history. Raises NoAnswer."""
    servers = tools.database.list_hosts_at(site)
    histories = zip(servers, read_timeline_histories(tools, servers), strict=True)
    host, history = max(histories, key=lambda pair: pair[1].current)
    if not history.current:
        raise NoAnswer(
            Text(f"cannot read the timeline history of {site}", f"无法读取 {site} 的时间线历史"),
            code="timeline-history-unreadable",
        )
    return host.name, _list_timelines(history)


def _count_at_lost_sites(
    tools: ActionTools, names: list[str], survivor: str, reference: list[list[int]]
) -> DivergenceReports:
    """Count the commits that the survivor lacks. Servers that are off are powered on for the next attempt."""
    try:
        counts = _call_hosts(tools, CountDiverged(reference), names)
    except NoAnswer as error:
        if tools.power is not None and error.code == "host-command-failed":
            for name in filter(tools.power.off, names):
                tools.power.start(name)
        raise
    return {
        name: None if one and _shares_timeline(tools, one, survivor, reference) else one for name, one in counts.items()
    }


def _shares_timeline(tools: ActionTools, count: Divergence, survivor: str, reference: list[list[int]]) -> bool:
    """Return whether a server was a standby on the survivor's current timeline, and so has nothing of its own.

    That happens if the survivor was the primary all along. Equal histories do not prove it, because two servers can be
    promoted at the same position, so the WAL is compared.
    """
    assert tools.hosts is not None
    if count.history != reference:
        return False
    if len(reference) == 1:  # Nothing was ever promoted.
        return True
    if not (tail := count.tail) or tail["end"] <= reference[-1][1]:
        return False
    argv = ("sh", "-c", HASH_WAL_SCRIPT, "hash", tail["file"], str(tail["length"]))
    return tools.hosts.run(survivor, argv, CALL_TIMEOUT_S).startswith(tail["sha256"])


def choose_hosts_to_copy(counts: DivergenceReports) -> list[str]:
    """Return the hosts whose data must be saved because they committed transactions after the timeline fork.

    Of several hosts with the same timeline history, only the host with the most WAL is chosen. A host whose commit
    count is not exact is treated as having such commits.
    """
    needed = {host: one for host, one in counts.items() if one and (one.transactions or not one.exact)}
    ranked = sorted(needed, key=lambda host: (needed[host].wal_bytes, bool(needed[host].path)))
    return sorted({json.dumps(needed[host].history): host for host in ranked}.values())


def describe_saved_writes(copies: Iterable[Mapping[str, Any]]) -> Text:
    """Return a message that says how many unreplicated transactions were saved, where, and how to query them."""
    texts = []
    for copy in copies:
        count, size, host = copy["transactions"], format_bytes(copy["wal_bytes"]), copy["host"]
        least = Text("", "") if copy["exact"] else Text("at least ", "至少 ")
        command = f"sudo -u postgres {copy['path']}/query"
        texts.append(
            Text(
                f"{least.en}{count} committed transaction(s) in {size} of WAL never reached the site that took over "
                f"and are saved on {host}; query them there with: {command}",
                f"{least.zh}{count} 个已提交事务（WAL {size}）未到达接管的中心，已保存在 {host}；"
                f"在该主机查询：{command}",
            )
        )
    if texts:
        return join_texts(*texts)
    return Text(
        "the returning sites committed nothing after the timeline fork; nothing was copied",
        "重新加入的中心在时间线分叉点之后没有提交，无需保存",
    )


def _list_timelines(history: TimelineHistory) -> list[list[int]]:
    """Return the current timeline and its ancestors, oldest first, each with the WAL position at which it begins."""
    ends = history.timelines.get(history.current, ())
    timelines = zip([*(one for one, _ in ends), history.current], [0, *(parse_lsn(at) for _, at in ends)], strict=True)
    return [list(pair) for pair in timelines]


def _call_hosts(tools: ActionTools, call: DivergenceCall[Reply], names: Iterable[str]) -> dict[str, Reply]:
    def ask(host: str) -> Reply | CallFailed:
        assert tools.hosts is not None
        try:
            return tools.hosts.call(host, call, CALL_TIMEOUT_S)
        except CallFailed as failure:
            if failure.cause in {BUSY, NO_SPACE, NOT_SAVED}:
                return failure
            raise

    answers, replies = call_parallel({host: partial(ask, host) for host in names}, CALL_TIMEOUT_S + 1), {}
    for host, answer in answers.items():
        if isinstance(answer, CallFailed) and answer.cause != BUSY:
            raise _explain_failure(host, answer)
    for host, answer in answers.items():
        if isinstance(answer, Unknown):
            raise NoAnswer(answer.reason, code="host-command-failed")
        if isinstance(answer, CallFailed):
            raise NoAnswer(
                Text(f"{host} is still saving its diverged writes", f"{host} 仍在保存数据"),
                code="diverged-save-running",
            )
        replies[host] = answer
    return replies


def _explain_failure(host: str, failure: CallFailed) -> NeedsOperator:
    why = Text(f"{failure.what.en}. Fix that", f"{failure.what.zh}。请先排除该问题")
    if failure.cause == NO_SPACE:
        needed, free = (format_bytes(int(size)) for size in failure.detail.split())
        why = Text(
            f"the copy needs {needed} and {free} are free. Enlarge the volume, "
            "or mount storage owned by postgres at /var/lib/postgresql/diverged",
            f"需要 {needed}，剩余 {free}。请扩容数据卷，或在 /var/lib/postgresql/diverged 挂载属主为 postgres 的存储",
        )
    return NeedsOperator(
        Text(
            f"cannot save the writes after the timeline fork on {host}, so nothing was rewound: {why.en}",
            f"无法保存 {host} 上分叉点之后的写入，因此未作任何回退：{why.zh}",
        ),
        code="diverged-save-failed",
    )
