"""The effect of a topology change on existing servers: which are created, deleted, replaced or restarted."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from govcloud.text import Text
from topology.assess.outage_phases import STANDBY_LOSS_S
from topology.derived.durability import needs_second_site
from topology.derived.hostnames import server_name
from topology.derived.service_kind import is_database
from topology.diagnostics.rules import Path, format_path
from topology.model import Cloud, SiteRole
from topology.planning.city_rules import SWITCH
from topology.review.context import ReviewContext, ServerSet

OwnerAndSite = tuple[Path, str, str]
"""The topology path of the servers' owner, their site, and their service (empty for a self-managed application)."""


@dataclass(frozen=True)
class ServerChangeKind:
    """A kind of server change, such as create, delete, replace or resize.

    `count` returns how many servers it affects, given the old and the new server set.
    """

    id: str
    meaning: Text
    count: Callable[[ServerSet, ServerSet], int]


class WritePause(NamedTuple):
    """The longest write outage of a database while its servers restart; None means until the server is back."""

    seconds: float | None


class ServerChange(NamedTuple):
    """The creation, deletion, replacement or other change of named servers at one site.

    `owner` is the topology path of their service or application; `pause` is set for databases only.
    """

    act: ServerChangeKind
    owner: str
    site: str
    names: tuple[str, ...]
    pause: WritePause | None = None

    @property
    def servers(self) -> int:
        return len(self.names)


def _count_kept(old: ServerSet, new: ServerSet) -> int:
    return min(old.servers, new.servers)


SERVER_CHANGE_KINDS = (
    ServerChangeKind("make", Text("created", "新建"), lambda old, new: new.servers - old.servers),
    ServerChangeKind(
        "delete", Text("deleted with their disks", "连同磁盘删除"), lambda old, new: old.servers - new.servers
    ),
    ServerChangeKind(
        "replace",
        Text("replaced: their zone, availability zone or cloud changes", "替换：所在网络区、可用区或云已不同"),
        lambda old, new: _count_kept(old, new) * (old.zone != new.zone),
    ),
    ServerChangeKind(
        "resize",
        Text("restarted to be resized", "重启以调整规格"),
        lambda old, new: (
            _count_kept(old, new)
            * (old.flavor != new.flavor and old.flavor.disk_gb <= new.flavor.disk_gb and old.zone == new.zone)
        ),
    ),
    ServerChangeKind(
        "lose-volume",
        Text("lose their volume and its data", "失去数据卷及其中数据"),
        lambda old, new: _count_kept(old, new) * bool(old.volume_gb and not new.volume_gb),
    ),
    ServerChangeKind(
        "refuse-volume",
        Text("refused: a volume cannot shrink", "拒绝：数据卷无法缩小"),
        lambda old, new: _count_kept(old, new) * bool(new.volume_gb and old.volume_gb > new.volume_gb),
    ),
    ServerChangeKind(
        "refuse-disk",
        Text("refused: the disk of a server cannot shrink", "拒绝：服务器磁盘无法缩小"),
        lambda old, new: _count_kept(old, new) * (old.flavor.disk_gb > new.flavor.disk_gb and old.zone == new.zone),
    ),
)


def list_server_changes(before: Cloud, after: Cloud) -> Iterator[ServerChange]:
    """Yield the servers that a topology change creates, deletes, replaces or resizes, in the order of the new file.

    The servers of removed services and applications come last.
    """
    old, new = _index_server_sets(before), _index_server_sets(after)
    for place in dict.fromkeys((*new, *old)):
        known = old.get(place) or new[place]._replace(servers=0)
        wanted = new.get(place) or old[place]._replace(servers=0)
        for act in SERVER_CHANGE_KINDS:
            if (servers := act.count(known, wanted)) > 0:
                first = _count_kept(known, wanted) if act.id in {"make", "delete"} else 0
                names = tuple(_format_server_name(place, first + number) for number in range(1, servers + 1))
                pause = (
                    predict_write_pause(after, str(place[0][-1])) if act.id == "resize" and len(place[0]) == 2 else None
                )
                yield ServerChange(act, format_path(place[0]), place[1], names, pause)


def predict_write_pause(cloud: Cloud, service: str) -> WritePause | None:
    """Return how long a database's writes pause while its servers restart, or None if the service is no database.

    A single server has no standby to switch over to, and commits that need a second site wait while the only server
    of the only other site is down.
    """
    one = cloud.services[service]
    if not is_database(one):
        return None
    copies = sum(count for site, count in one.placement.items() if cloud.sites[site].role is SiteRole.ACTIVE) - 1
    counts = [count for count in one.placement.values() if count]
    if copies < 1 or (needs_second_site(cloud, service) and len(counts) == 2 and min(counts) == 1):
        return WritePause(None)
    return WritePause(max(SWITCH.predicted_s, STANDBY_LOSS_S if one.sync == "city" else 0.0))


def serialize_write_pause(pause: WritePause | None) -> dict[str, bool | float | None]:
    """Return whether a database's writes pause during server restarts, and for how many seconds, as JSON values."""
    return {"writes_stop": pause is not None, "writes_stop_s": pause.seconds if pause else None}


def _format_server_name(place: OwnerAndSite, number: int) -> str:
    """Return a server's name, built from service and site, or from department and application."""
    path, site, service = place
    return server_name(f"{service}-{site}" if service else f"{path[1]}-{path[3]}", number)


def _index_server_sets(cloud: Cloud) -> dict[OwnerAndSite, ServerSet]:
    """Return the groups of identical servers, keyed by the topology path of their service or application, and site.

    The OpenStack cloud and availability zone are appended to `zone`, so that changing either counts as a zone change.
    """
    sites = cloud.sites
    return {
        (one.path, one.site, one.service): one._replace(
            zone=f"{one.zone} {sites[one.site].openstack} {sites[one.site].availability_zone}"
        )
        for one in ReviewContext(cloud).server_sets
    }
