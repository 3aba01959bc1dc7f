"""Orders a rolling restart of a service's servers: replicas first, the leader last, each once the rest is healthy."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from threading import Event as Flag

from dr_drills.drills.cloud import hosts_of
from dr_drills.failover.actions.patroni import act
from dr_drills.failover.actions.tools import Tools
from dr_drills.failover.observe.progress import ProgressWatch, watch_servers
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.kinds.etcd import QuorumView
from health.kinds.postgresql import DatabaseView
from health.probes.fleet import Fleet
from health.probes.patroni import PORT
from health.probes.web import Web
from health.status.report import HealthReport
from health.verdicts import Row
from operations.maintenance.running import LOOK_S, Running

PAUSE_S = 1.0
WELL_S = 120.0
"""How long to wait for a service to be healthy before stopping its first server; a prior run may have been killed."""
BACK_S = 600.0
"""How long a server may take to boot and get in sync (minutes under emulation). Progress resets both timeouts."""
NO_HURDLE = frozenset({"S06", "S09", "S10", "S16", "S17", "S51", "S52", "S55", "S63", "S64", "S73", "S74", "S91"})
"""Health rules that do not block a restart: those on versions, archiving, free space and maintenance.

They do not show whether replicas are in sync, and the restart may be what fixes them (a resize, for example).
"""
SWITCH_S = 60.0
HANDOVERS = 3
HANDOVER_IDLE_S = 10.0
"""How long a running switchover may make no progress before it is requested again."""


@dataclass(frozen=True)
class Now:
    """The state of a service that decides which server may restart next.

    `problems` are the health findings that block a restart. `weight` is higher for servers that lead a cluster, which
    restart later. `has_standby` is whether another server can take over from the primary.
    """

    wrong: tuple[Row, ...] = ()
    weight: Mapping[str, int] = field(default_factory=dict)
    primary: str = ""
    heirs: bool = False


def read(report: HealthReport, everyone: Fleet, service: str) -> Now:
    """Extract the state of a service, and of the etcd cluster it depends on, from a health report."""
    mine = [place for place in everyone.places if place.service == service]
    names = {service, *(str(p.own[key]) for p in mine for key in ("patroni_scope", "etcd_cluster") if key in p.own)}
    hosts = {place.host for place in mine} | {row["name"] for p in mine for row in p.own.get("patroni_etcd", ())}
    remarks = (row for row in report.remarks if row.rule not in NO_HURDLE)
    wrong = tuple(row for row in remarks if row.subject in names or row.where in hosts)
    weight, primary, heirs = dict[str, int](), "", False
    for view in (one.view for one in report.seen if one.view.name in names):
        if isinstance(view, DatabaseView):
            weight |= {copy.host: 1 if view.standby else 2 for copy in view.leaders}
            if view.leaders and not view.standby:
                primary, heirs = view.leaders[0].host, len(view.copies) > 1
        elif isinstance(view, QuorumView) and view.leader:
            weight[view.leader] = max(1, weight.get(view.leader, 0))
    return Now(wrong, weight, primary, heirs)


def choose(servers: Sequence[str], now: Now) -> str:
    """Return the server to restart next: the first of those with the lowest weight."""
    return min(servers, key=lambda server: now.weight.get(server, 0))


def ailing(servers: Sequence[str], now: Now) -> str:
    """Return the only unhealthy server if it is one of `servers` and not a leader; otherwise ""."""
    hosts = {row.where for row in now.wrong if row.where and not now.weight.get(row.where)}
    return next(iter(hosts)) if len(hosts) == 1 and hosts <= set(servers) else ""


@dataclass
class Turns:
    """Decides which server of a deployed cloud may stop next, switching the primary over first if needed."""

    cloud: Running
    sleep: Callable[[Flag, float], object] = Flag.wait
    back_s: float = BACK_S
    _begun: set[str] = field(default_factory=set)
    _waited: str = ""

    def __call__(self, service: str, servers: Sequence[str], stop: Flag) -> str:
        """Return the server that may stop now. Raises GateRefused or OutsideFailed if the service stays unhealthy."""
        if not self._runs(service):
            return servers[0] if servers else ""
        with self._watch_progress(service) as progress:
            return self._await_turn(service, servers, stop, progress)

    def _await_turn(self, service: str, servers: Sequence[str], stop: Flag, progress: ProgressWatch) -> str:
        limit_s = self.back_s if service in self._begun else WELL_S
        until, handed = time.monotonic() + limit_s, 0
        while not stop.is_set():
            now = self.look(service)
            if progress.has_advanced():
                until = time.monotonic() + limit_s
            if now.wrong and time.monotonic() < until:
                self._tell(service, now)
                self.sleep(stop, PAUSE_S)
                continue
            chosen = ailing(servers, now) if now.wrong else choose(servers, now) if servers else ""
            if now.wrong and not chosen:
                raise self._unwell(service, now)
            if chosen and chosen == now.primary and now.heirs:
                if handed == HANDOVERS:
                    raise _stuck(chosen)
                if not self._hand_over(service, chosen):
                    self._await_handover(service, chosen, stop, progress)
                handed, limit_s, until = handed + 1, self.back_s, time.monotonic() + self.back_s
                continue
            self._begun.add(service)
            return chosen
        return ""

    @contextmanager
    def _watch_progress(self, service: str) -> Iterator[ProgressWatch]:
        """Track a database's servers for progress: replay, crash recovery and rewind times depend on the data size."""
        places = [place for place in self.cloud.fleet.running("patroni_scope") if place.service == service]
        if not places or self.cloud.keys is None:
            yield ProgressWatch()
            return
        with closing(hosts_of(self.cloud.opened)) as hosts:
            yield watch_servers(self.cloud.keys, hosts, places, places, self.cloud.note)

    def _await_handover(self, service: str, primary: str, stop: Flag, progress: ProgressWatch) -> None:
        """Wait for a switchover that outlasts Patroni's response, because the primary first writes a checkpoint."""
        until = time.monotonic() + HANDOVER_IDLE_S
        while not stop.is_set() and time.monotonic() < until and self.look(service).primary == primary:
            if progress.has_advanced():
                until = time.monotonic() + HANDOVER_IDLE_S
            self.sleep(stop, PAUSE_S)

    def _tell(self, service: str, now: Now) -> None:
        """Print a waiting message, once per server."""
        if (where := now.wrong[0].where or service) != self._waited:
            self._waited = where
            self.cloud.note(Text(f"{service}: waiting until {where} is in sync", f"{service}：等待 {where} 恢复同步"))

    def _unwell(self, service: str, now: Now) -> GateRefused | OutsideFailed:
        first = now.wrong[0]
        where = first.where or first.subject
        if service in self._begun:
            return OutsideFailed(
                Text(
                    f"{where} is still not in sync after {self.back_s:.0f} s without progress: {first.message.en}",
                    f"{where} 已 {self.back_s:.0f} 秒没有进展，仍未恢复同步：{first.message.zh}",
                ),
                code="restart-resync-timeout",
                where=service,
            )
        return GateRefused(
            Text(
                f"{service} is unhealthy, so none of its servers will be stopped: {where}: {first.message.en}",
                f"{service} 状态异常，不停止其任何服务器：{where}：{first.message.zh}",
            ),
            code="restart-service-unhealthy",
            where=service,
        )

    def _hand_over(self, service: str, primary: str) -> bool:
        """Ask Patroni to switch over to a standby that has every acknowledged write; return whether it confirmed."""
        self.cloud.note(
            Text(f"{service}: switchover, {primary} restarts last", f"{service}：主备切换，{primary} 最后重启")
        )
        assert self.cloud.keys is not None
        tools = Tools.of(self.cloud.fleet, service, self.cloud.keys)
        place = next(place for place in tools.database.places if place.host == primary)
        try:
            act(tools, place, "POST", "/switchover", {"leader": place.own["patroni_name"]}, SWITCH_S)
        except NoAnswer as lost:
            self.cloud.note(lost.what)
            return False
        return True

    def _runs(self, service: str) -> bool:
        """Return whether any host of a service has been configured; until then, a restart cannot disrupt it."""
        return self.cloud.keys is not None and any(place.service == service for place in self.cloud.fleet.places)

    def look(self, service: str) -> Now:
        return read(self.cloud.health(), self.cloud.fleet, service)


def _stuck(primary: str) -> OutsideFailed:
    what = Text(
        f"{primary} is still the primary after {HANDOVERS} switchover attempts",
        f"{HANDOVERS} 次切换后 {primary} 仍为主库",
    )
    return OutsideFailed(what, code="restart-switchover-failed", where=primary)


def hand_over_removed(cloud: Running) -> None:
    """Switch over from any primary that was removed from the topology, before its server is deleted."""
    if cloud.keys is None:
        return
    web, removed = Web(cloud.keys, LOOK_S), cloud.configured.read().keys() - cloud.variables.keys()
    for scope, places in cloud.fleet.clusters().items():
        declared = {place.host for place in places}
        if not any(host.startswith(f"{scope}-") for host in removed):
            continue
        try:
            members = web.get(f"https://{places[0].address}:{PORT}/cluster").document().get("members", ())
            leader = next((one["name"] for one in members if one["role"] == "leader"), "")
            heirs = sorted((one["role"] != "sync_standby", one["name"]) for one in members if one["name"] in declared)
            if leader and leader not in declared and heirs:
                cloud.note(
                    Text(
                        f"{scope}: switching over because {leader} will be removed",
                        f"{scope}：主备切换，{leader} 将被移除",
                    )
                )
                tools = Tools.of(cloud.fleet, places[0].service, cloud.keys)
                act(tools, places[0], "POST", "/switchover", {"leader": leader, "candidate": heirs[0][1]}, SWITCH_S)
        except NoAnswer as silent:
            cloud.note(silent.what)
