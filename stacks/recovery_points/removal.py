"""Finds and deletes what copying servers has made at a site.

Everything is found by our own names in the project of the clouds.yaml account, so no original resource is among it.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, GLANCE, NOVA, SiteApi, connect_to_site
from stacks.recovery_points.catalogue import parse_points
from stacks.recovery_points.description import read_image
from stacks.recovery_points.movers import list_movers, list_own_objects, name_mover, remove_mover
from stacks.recovery_points.storage import await_cinder, delete_volume, list_site_storage
from topology.model import Cloud

COLLECTIONS = ("volumes", "snapshots", "images")
BACKUP_PURPOSES = frozenset({"point", "warm"})


@dataclass(frozen=True)
class ServerStorage:
    """The volumes, snapshots and images that were made for one server at one site, by collection and purpose."""

    api: SiteApi
    server: str
    rows: Mapping[tuple[str, str], list[Any]]

    @property
    def point_snapshots(self) -> list[Any]:
        return self.rows.get(("snapshots", "point"), [])

    @property
    def has_failed_over(self) -> bool:
        """Whether a point has that note, which counts even if its manifest is unreadable."""
        return any("failed_over" in row["metadata"] for row in self.point_snapshots)

    def read_application(self) -> str:
        """Return the application that the newest point names, or "" if there is no readable point."""
        with suppress(InputInvalid, IndexError):
            return parse_points(self.point_snapshots)[-1].manifest.application
        return ""

    def select(self, collection: str, without: Collection[str] = ()) -> list[Any]:
        found = (rows for (kind, purpose), rows in self.rows.items() if kind == collection and purpose not in without)
        return [row for rows in found for row in rows]

    def delete(self, without: Collection[str] = ()) -> None:
        """Delete all but the purposes in `without`, each before what it was made from, and wait until it is gone."""
        api, snapshots = self.api, self.select("snapshots", without)
        for row in self.select("volumes", {*without, "warm"}):
            delete_volume(api, row)
        for row in self.select("images", without):
            api.send(GLANCE, "DELETE", f"/images/{row['id']}")
        for row in snapshots:
            if row["status"] == "creating":
                await_cinder(api, "snapshot", row["id"], "available", "error", "gone", size_gb=row["size"])
            if row["status"] != "deleting":
                api.send(CINDER, "DELETE", f"/snapshots/{row['id']}")
        for row in snapshots:
            # Some backends accept the request, and then make a snapshot that has a clone available again.
            if await_cinder(api, "snapshot", row["id"], "gone", "available", size_gb=row["size"]):
                raise OutsideFailed(
                    Text(f"Cinder did not delete the snapshot {row['id']}", f"Cinder 未删除快照 {row['id']}"),
                    code="server-copy-resource-failed",
                    where=api.site,
                    fix=Text("delete the volumes that were made from it first", "请先删除由该快照创建的云硬盘"),
                )
        for row in () if "warm" in without else self.rows.get(("volumes", "warm"), ()):
            delete_volume(api, row)


def list_server_storage(api: SiteApi, cloud: str) -> list[ServerStorage]:
    found: dict[str, dict[tuple[str, str], list[Any]]] = defaultdict(dict)
    for collection in COLLECTIONS if api.has_volumes() else ():
        for (server, purpose), rows in list_site_storage(api, cloud, collection).items():
            # After a failback in place, Nova needs the server's image for as long as the server exists.
            needed = purpose == "root" and read_image((api.find(NOVA, f"/servers/{server}") or {}).get("server"))
            if unneeded := [row for row in rows if row["id"] != needed]:
                found[server][collection, purpose] = unneeded
    return [ServerStorage(api, server, rows) for server, rows in sorted(found.items())]


def refuse_failed_over(stored: Iterable[ServerStorage]) -> None:
    """The copy of such a server holds the only current data, and its points record where that is."""
    for one in (one for one in stored if one.has_failed_over):
        command = f"govcloud protect failback PATH {one.read_application() or 'APPLICATION'}"
        raise GateRefused(
            Text(
                f"the server has failed over to {one.api.site}; nothing was deleted",
                f"该服务器已切换到 {one.api.site}；未删除任何资源",
            ),
            code="server-failed-over",
            where=one.server,
            fix=Text(f"keep its `protect`, and first run: {command}", f"请保留其 `protect`，并先执行：{command}"),
        )


def release_copies(cloud: Cloud, doomed: Mapping[str, Collection[str] | None], note: Callable[[Text], None]) -> None:
    """Delete the movers and source snapshots that would block the deletion of resources. Recovery points stay.

    `doomed` has the IDs of those resources by site, or None for a site that is destroyed.
    """
    surveys = []
    for site in (site for site in doomed if site in cloud.sites):
        api = connect_to_site(cloud, site)
        movers = list_movers(api, cloud.name)
        stored = list_server_storage(api, cloud.name) if movers or cloud.sites[site].movers else []
        if doomed[site] is None:
            refuse_failed_over(stored)
        surveys.append((api, doomed[site], movers, stored))
    for api, ids, movers, stored in surveys:
        for one in stored:
            if ids is None or any(row["volume_id"] in ids for row in one.select("snapshots")):
                one.delete(without=BACKUP_PURPOSES)
        for department in movers:
            if ids is None or not _list_mover_networks(api, cloud.name, department).isdisjoint(ids):
                note(Text(f"deleting mover-{department}-{api.site}", f"正在删除 mover-{department}-{api.site}"))
                remove_mover(api, cloud.name, department)
        if ids is None and (count := sum(bool(one.point_snapshots) for one in stored)):
            note(
                Text(
                    f"{api.site} keeps the recovery points of {count:,} server{'s' * (count > 1)}; to delete them,"
                    " take `protect` out of the topology and run `govcloud protect remove PATH`",
                    f"{api.site} 仍保留 {count:,} 台服务器的恢复点；如需删除，"
                    "请从拓扑中去掉 `protect` 并执行 `govcloud protect remove PATH`",
                )
            )


def _list_mover_networks(api: SiteApi, cloud: str, department: str) -> set[str]:
    """Return the IDs of the network and the subnets in which a mover has its port."""
    ports = list_own_objects(api, "port", {"name": name_mover(cloud, department)})
    return {port["network_id"] for port in ports} | {one["subnet_id"] for port in ports for one in port["fixed_ips"]}
