"""Remembers since when each database and application has not been seen serving its clients."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from typing import NamedTuple

from govcloud.parallel import Unknown
from govcloud.text import NOTHING, Text
from health.findings import ReplicatedView, SynchronousView
from health.kinds.app import ApplicationView
from health.kinds.dns import ProxyView
from health.probes.exporter import read_host
from health.readings import Readings
from health.service_checks import load_service_checks
from health.stalls import list_stalls
from health.status.report import HealthReport
from inventories.fleet import Fleet

DATABASE, APPLICATION = Text("database", "数据库"), Text("application", "应用")
MAX_OBSERVATION_GAP = timedelta(seconds=60)
"""After a longer gap, such as a suspended laptop, the service may have been back in between."""
_DATABASE_REASONS = {
    False: Text("no server is primary", "没有主库"),
    None: Text("no server that answers is primary", "已应答的服务器中没有主库"),
}
_BLOCKED = Text("commits wait for a second site, which is not streaming", "提交须等待第二个中心，但其未在复制")
_INSTANCE_REASONS = {
    False: Text("no instance is ready", "没有就绪的实例"),
    None: Text("no instance that answers is ready", "已应答的实例均未就绪"),
}


class Availability(NamedTuple):
    """One observation. `is_served` is None if it is unknown. A host itself has seen `reported_s` of the outage."""

    kind: Text
    name: str
    is_served: bool | None
    reason: Text = NOTHING
    reported_s: float = 0.0


class Outage(NamedTuple):
    """A database or application that no observation from `since` to `observed_at` found serving.

    `served_at` is the last one that did, if any. `down_since` is None while a host that does not answer may serve it.
    """

    kind: Text
    name: str
    reason: Text
    served_at: datetime | None
    since: datetime
    down_since: datetime | None
    observed_at: datetime

    @property
    def is_confirmed(self) -> bool:
        return self.down_since is not None


class OutageTracker:
    """Turns successive observations into the current outages, databases first."""

    def __init__(self) -> None:
        self.outages: tuple[Outage, ...] = ()
        self._served_at: dict[tuple[Text, str], datetime] = {}

    def record(self, observations: Iterable[Availability], began: datetime, ended: datetime) -> None:
        """Record a round of probes. Any probe may have run at either end of it, so each bound takes the safer end."""
        earlier = {(one.kind, one.name): one for one in self.outages if ended - one.observed_at <= MAX_OBSERVATION_GAP}
        outages = []
        for kind, name, is_served, reason, reported_s in observations:
            if is_served:
                self._served_at[kind, name] = began
                continue
            since = down_since = ended - timedelta(seconds=reported_s)
            if last := earlier.get((kind, name)):
                since, down_since = min(since, last.since), min(down_since, last.down_since or down_since)
            served_at = self._served_at.get((kind, name))
            # A stalled primary looks healthy until its host notices the stall.
            served_at = served_at if served_at and served_at <= since else None
            outages.append(
                Outage(kind, name, reason, served_at, since, None if is_served is None else down_since, ended)
            )
        self.outages = tuple(outages)


def list_availability(fleet: Fleet, readings: Readings, health: HealthReport) -> Iterator[Availability]:
    """Yield whether each database and application is served, by the same facts that `status` judges."""
    stalls, unwritable = _find_stalled_primaries(readings, health), set[str]()
    proxies = {one.view.name: one.view for one in health.views if isinstance(one.view, ProxyView)}
    synchronous = (one.view for one in health.views if isinstance(one.view, SynchronousView))
    blocked = {health.hosts[view.blocked_primary].service for view in synchronous if view.blocked_primary}
    for kind in load_service_checks():
        for name, has_primary in kind.find_primaries(fleet, readings).items():
            reason = _explain_missing_route(proxies.get(name), has_primary=has_primary)
            if reason and has_primary is not False:
                unwritable.add(name)
                yield Availability(DATABASE, name, False, reason)
            elif not has_primary:
                yield Availability(DATABASE, name, has_primary, _DATABASE_REASONS[has_primary])
            elif name in blocked:
                unwritable.add(name)
                yield Availability(DATABASE, name, False, _BLOCKED)
            elif name in stalls:
                reason = Text("the primary completes no writes", "主库无法完成写入")
                yield Availability(DATABASE, name, False, reason, stalls[name])
            else:
                yield Availability(DATABASE, name, True)
    yield from _list_application_availability(health, unwritable)


def _explain_missing_route(view: ProxyView | None, *, has_primary: bool | None) -> Text | None:
    """Return the reason if the proxies show that clients cannot write, whatever a silent server may be doing.

    A silent proxy may still route. So all must answer if a primary runs, and otherwise a majority: a primary that only
    a minority of the sites can reach loses its lease.
    """
    if view is None or view.targets:
        return None
    total = len(view.write_backends)
    count = sum(not isinstance(one, Unknown) or one.is_refused for one in view.write_backends.values())
    if count < total if has_primary else 2 * count <= total:
        return None
    return Text(
        f"{count} of {total} proxies have no server for writes", f"{total} 个代理中 {count} 个没有可写入的服务器"
    )


def _find_stalled_primaries(readings: Readings, health: HealthReport) -> Mapping[str, float]:
    """Return the seconds for which a primary has completed no write, by service."""
    hosts = readings.of(read_host)
    return {
        health.hosts[replica.host].service: stall.seconds
        for one in health.views
        if isinstance(one.view, ReplicatedView)
        for replica in one.view.list_replicas()
        if replica.role == "primary" and (stall := list_stalls(hosts, one.view.kind).get(replica.host))
    }


def _list_application_availability(health: HealthReport, unwritable: set[str]) -> Iterator[Availability]:
    for service in (one.view for one in health.views if isinstance(one.view, ApplicationView)):
        is_unsure = any(isinstance(one, Unknown) and not one.is_refused for one in service.health.values())
        is_served = True if service.ready_hosts else None if is_unsure else False
        yield Availability(APPLICATION, service.name, is_served, NOTHING if is_served else _INSTANCE_REASONS[is_served])
    for view in (one.view for one in health.applications):
        down = dict.fromkeys(unwritable.intersection(view.primaries), False)
        needs, is_served = {**view.primaries, **view.other_needs, **down}, False if down else view.is_available
        if not is_served and (names := ", ".join(name for name, state in needs.items() if state is is_served)):
            yield Availability(APPLICATION, view.name, is_served, Text(f"depends on {names}", f"依赖 {names}"))
        elif is_served or not view.instances:  # an application that cannot be probed is judged by its needs alone
            yield Availability(APPLICATION, view.name, True)
        else:
            yield Availability(APPLICATION, view.name, is_served, _INSTANCE_REASONS[is_served])
