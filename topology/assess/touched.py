"""The effect of a topology change on existing servers: which are created, deleted, replaced or restarted."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from govcloud.text import Text
from topology.assess.terms import COPY_GONE_S
from topology.derived.hostnames import server_name
from topology.diagnostics.rules import Path, dotted
from topology.model import Cloud, SiteRole
from topology.planning.rows_city import SWITCH
from topology.review.context import ServerSet, Situation

Place = tuple[Path, str]
"""The topology path of the servers' owner, and their site."""


@dataclass(frozen=True)
class Act:
    """A kind of server change. `count` returns how many servers it affects, given the old and the new server set."""

    id: str
    meaning: Text
    count: Callable[[ServerSet, ServerSet], int]


class Pause(NamedTuple):
    """The longest write outage of a database while its servers restart; None means until the server is back."""

    seconds: float | None


class Touched(NamedTuple):
    """A change to named servers at one site. `owner` is their topology path; `pause` is set for databases only."""

    act: Act
    owner: str
    site: str
    names: tuple[str, ...]
    pause: Pause | None = None

    @property
    def servers(self) -> int:
        return len(self.names)


def _staying(old: ServerSet, new: ServerSet) -> int:
    return min(old.servers, new.servers)


ACTS = (
    Act("make", Text("created", "新建"), lambda old, new: new.servers - old.servers),
    Act("delete", Text("deleted with their disks", "连同磁盘删除"), lambda old, new: old.servers - new.servers),
    Act(
        "replace",
        Text("replaced: their zone, availability zone or cloud changes", "替换：所在网络区、可用区或云已不同"),
        lambda old, new: _staying(old, new) * (old.zone != new.zone),
    ),
    Act(
        "resize",
        Text("restarted to be resized", "重启以调整规格"),
        lambda old, new: (
            _staying(old, new)
            * (old.flavor != new.flavor and old.flavor.disk_gb <= new.flavor.disk_gb and old.zone == new.zone)
        ),
    ),
    Act(
        "lose-volume",
        Text("lose their volume and its data", "失去数据卷及其中数据"),
        lambda old, new: _staying(old, new) * bool(old.volume_gb and not new.volume_gb),
    ),
    Act(
        "refuse-volume",
        Text("refused: a volume cannot shrink", "拒绝：数据卷无法缩小"),
        lambda old, new: _staying(old, new) * bool(new.volume_gb and old.volume_gb > new.volume_gb),
    ),
    Act(
        "refuse-disk",
        Text("refused: the disk of a server cannot shrink", "拒绝：服务器磁盘无法缩小"),
        lambda old, new: _staying(old, new) * (old.flavor.disk_gb > new.flavor.disk_gb and old.zone == new.zone),
    ),
)


def touched(before: Cloud, after: Cloud) -> Iterator[Touched]:
    """Yield the server changes in the order of the new file, then those of removed entries."""
    old, new = _sets(before), _sets(after)
    for place in dict.fromkeys((*new, *old)):
        known = old.get(place) or new[place]._replace(servers=0)
        wanted = new.get(place) or old[place]._replace(servers=0)
        for act in ACTS:
            if (servers := act.count(known, wanted)) > 0:
                first = _staying(known, wanted) if act.id in {"make", "delete"} else 0
                names = tuple(_server(place, first + number) for number in range(1, servers + 1))
                pause = pause_of(after, str(place[0][-1])) if act.id == "resize" and len(place[0]) == 2 else None
                yield Touched(act, dotted(place[0]), place[1], names, pause)


def pause_of(cloud: Cloud, service: str) -> Pause | None:
    """Return a service's measured write outage while its servers restart, or None if it is not a database.

    A single server has no standby to switch over to, and a strict tier blocks writes while its only standby is down.
    """
    one = cloud.services[service]
    if one.kind != "postgresql":
        return None
    copies = sum(count for site, count in one.placement.items() if cloud.sites[site].role is SiteRole.ACTIVE) - 1
    strict = bool(one.tier and cloud.tiers[one.tier].strict)
    if copies < 1 + strict:
        return Pause(None)
    return Pause(max(SWITCH.predicted_s, COPY_GONE_S if one.sync == "city" else 0.0))


def paused(pause: Pause | None) -> dict[str, bool | float | None]:
    """Return a write outage as JSON values."""
    return {"writes_stop": pause is not None, "writes_stop_s": pause.seconds if pause else None}


def _server(place: Place, number: int) -> str:
    """Return a server's name, built from service and site, or from department and application."""
    path, site = place
    return server_name(f"{path[1]}-{site}" if path[0] == "services" else f"{path[1]}-{path[3]}", number)


def _sets(cloud: Cloud) -> dict[Place, ServerSet]:
    """Return the server sets by owner and site. `zone` is extended by the OpenStack cloud and availability zone."""
    sites = cloud.sites
    return {
        (one.path, one.site): one._replace(
            zone=f"{one.zone} {sites[one.site].openstack} {sites[one.site].availability_zone}"
        )
        for one in Situation(cloud).server_sets
    }
