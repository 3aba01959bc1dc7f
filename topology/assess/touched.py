"""What a changed topology does to the servers that stand: made, deleted, replaced, restarted."""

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
"""Whose servers, and at which site."""


@dataclass(frozen=True)
class Act:
    """A row: what happens to how many servers of a set that was, and still is, there."""

    id: str
    meaning: Text
    count: Callable[[ServerSet, ServerSet], int]


class Pause(NamedTuple):
    """The longest time that a database takes no writes while its servers restart; None: until each is back."""

    seconds: float | None


class Touched(NamedTuple):
    """`owner` is the path of a service or an application, `names` are those of its servers, `pause` is a database's."""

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
    Act("make", Text("made", "新建"), lambda old, new: new.servers - old.servers),
    Act("delete", Text("deleted with their disks", "连同磁盘删除"), lambda old, new: old.servers - new.servers),
    Act(
        "replace",
        Text("replaced: they would stand elsewhere", "替换：所在网络区、可用区或云已不同"),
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
        Text("lose their volume and what is on it", "失去数据卷及其中数据"),
        lambda old, new: _staying(old, new) * bool(old.volume_gb and not new.volume_gb),
    ),
    Act(
        "refuse-volume",
        Text("refused: no volume can shrink", "拒绝：数据卷无法缩小"),
        lambda old, new: _staying(old, new) * bool(new.volume_gb and old.volume_gb > new.volume_gb),
    ),
    Act(
        "refuse-disk",
        Text("refused: the disk of a server cannot shrink", "拒绝：服务器磁盘无法缩小"),
        lambda old, new: _staying(old, new) * (old.flavor.disk_gb > new.flavor.disk_gb and old.zone == new.zone),
    ),
)


def touched(before: Cloud, after: Cloud) -> Iterator[Touched]:
    """Yield what happens where, in the order of the new file, then what is no longer in it."""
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
    """Return how long a service takes no writes while its servers restart, as measured; None for no database.

    A lone server has nobody to take over, and where a tier is strict no write counts while the only copy is away.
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
    """Return a pause as JSON values."""
    return {"writes_stop": pause is not None, "writes_stop_s": pause.seconds if pause else None}


def _server(place: Place, number: int) -> str:
    """Return the name of a server: of a service with its site, of an application with its department."""
    path, site = place
    return server_name(f"{path[1]}-{site}" if path[0] == "services" else f"{path[1]}-{path[3]}", number)


def _sets(cloud: Cloud) -> dict[Place, ServerSet]:
    """Return the servers of each place; their zone is written with the cloud and availability zone that it is in."""
    sites = cloud.sites
    return {
        (one.path, one.site): one._replace(
            zone=f"{one.zone} {sites[one.site].openstack} {sites[one.site].availability_zone}"
        )
        for one in Situation(cloud).server_sets
    }
