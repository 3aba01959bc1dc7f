"""The recovery points of servers, stored wholly in the target site's Cinder, so that recovery needs nothing else.

A point is one snapshot for each disk. Its manifest is in the metadata of the first disk's snapshot, and is written
last, in one request. Snapshots without a manifest are therefore never a point, wherever a copy was killed.
"""

import base64
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from textwrap import wrap
from typing import Any, Literal

from pydantic import AwareDatetime, BaseModel

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, SiteApi
from stacks.recovery_points.description import ServerDescription
from stacks.recovery_points.storage import (
    OwnStorage,
    build_storage_name,
    delete_snapshot,
    list_site_storage,
)

MANIFEST_KEY, FIRST_SNAPSHOT_KEY = "manifest_", "first_snapshot"
MAX_VALUE_CHARACTERS = 255
NEWEST_KEPT, HOURS_KEPT = 3, 6
HOUR_S, DAY_S = 3600, 86400
NoteName = Literal["verified", "tested", "failed_over"]
NOTE_NAMES: tuple[NoteName, ...] = ("verified", "tested", "failed_over")


class PointDisk(BaseModel, frozen=True):
    """A disk's snapshot at the target. After a scan it has a `digest`; after a diff, the `source_snapshot` is kept."""

    snapshot: str
    source_snapshot: str = ""
    digest: str = ""
    changed_bytes: int = 0
    sent_bytes: int = 0


class Manifest(BaseModel, frozen=True):
    """A recovery point. It has every write that the server had flushed before `taken`.

    `number` orders a server's points without trusting any clock. `disks` are in the order of the server's disks.
    `was_stopped` means that the server was off, so that it has written nothing since unless it was started again.
    """

    format: Literal[1] = 1
    number: int
    taken: AwareDatetime
    application: str
    site: str
    consistency: Literal["crash", "quiesced"]
    was_stopped: bool = False
    server: ServerDescription
    disks: tuple[PointDisk, ...]


@dataclass(frozen=True)
class Note:
    """What was done with a point. The `result` of a verification or test is `pass`, `fail` or `unknown`."""

    result: str
    at: datetime


@dataclass(frozen=True)
class RecoveryPoint:
    """A listed point. It is not `is_complete` if one of its snapshots is missing."""

    manifest: Manifest
    notes: Mapping[NoteName, Note]
    is_complete: bool
    is_damaged: bool = False

    @property
    def id(self) -> str:
        return self.manifest.disks[0].snapshot

    @property
    def is_usable(self) -> bool:
        return self.is_complete and not self.is_damaged

    def get_result(self, name: NoteName) -> str:
        return self.notes[name].result if name in self.notes else ""


def open_points(api: SiteApi, cloud: str, server: str) -> OwnStorage:
    return OwnStorage(api, build_storage_name(cloud, server, "point"))


def list_points(storage: OwnStorage) -> list[RecoveryPoint]:
    """Return a server's points, oldest first, with the unusable ones."""
    return parse_points(storage.list_snapshots())


def list_site_points(api: SiteApi, cloud: str) -> dict[str, list[RecoveryPoint]]:
    """Return the points of all servers that are copied to a site, by the server's ID, from one listing."""
    listed = list_site_storage(api, cloud, "snapshots")
    return {server: parse_points(rows) for (server, purpose), rows in listed.items() if purpose == "point"}


def parse_points(snapshots: Sequence[Any]) -> list[RecoveryPoint]:
    available = {row["id"] for row in snapshots if row["status"] == "available"}
    found = [_parse_point(row, available) for row in snapshots if _has_manifest(row)]
    points: list[RecoveryPoint] = []
    for point in sorted(found, key=lambda one: (one.manifest.number, one.manifest.taken)):
        # A diff keeps the errors of the copy to which it was applied. Only a scan of every disk removes them.
        inherits = bool(points) and points[-1].is_damaged and not all(disk.digest for disk in point.manifest.disks)
        points.append(replace(point, is_damaged=inherits or point.get_result("verified") == "fail"))
    return points


def _has_manifest(snapshot: Any) -> bool:
    return any(key.startswith(MANIFEST_KEY) for key in snapshot["metadata"])


def _parse_point(snapshot: Any, available: set[str]) -> RecoveryPoint:
    metadata = snapshot["metadata"]
    try:
        packed = "".join(value for key, value in sorted(metadata.items()) if key.startswith(MANIFEST_KEY))
        manifest = Manifest.model_validate_json(zlib.decompress(base64.b64decode(packed)))
        words = {name: metadata[name].rpartition(" ") for name in NOTE_NAMES if name in metadata}
        notes = {name: Note(result, datetime.fromisoformat(at)) for name, (result, _, at) in words.items()}
    except (ValueError, zlib.error) as error:
        raise InputInvalid(
            Text("this recovery point's manifest cannot be read", "无法读取该恢复点的清单"),
            code="recovery-point-unreadable",
            where=f"snapshot {snapshot['id']}",
            fix=Text(
                "use the version of govcloud that wrote it; if its metadata was edited, delete the snapshot",
                "请使用写入该清单的 govcloud 版本；若其元数据被人改动，请删除该快照",
            ),
        ) from error
    return RecoveryPoint(manifest, notes, all(disk.snapshot in available for disk in manifest.disks))


def find_point(points: Sequence[RecoveryPoint], until: datetime | None = None) -> RecoveryPoint | None:
    """Return the newest usable point, or the newest that was taken no later than `until`."""
    usable = (one for one in reversed(points) if one.is_usable)
    return next((one for one in usable if until is None or one.manifest.taken <= until), None)


def find_failed_test(points: Sequence[RecoveryPoint]) -> RecoveryPoint | None:
    """Return the newest point whose test boot failed, unless a later test has passed on it or on a newer point."""
    passed_at = datetime.min.replace(tzinfo=UTC)
    for point in reversed(points):
        if point.is_usable and point.get_result("tested") == "pass":
            passed_at = max(passed_at, point.notes["tested"].at)
        elif point.get_result("tested") == "fail" and point.notes["tested"].at >= passed_at:
            return point
    return None


def start_point_snapshots(storage: OwnStorage, volumes: Sequence[str]) -> list[str]:
    """Start the snapshots of a new point. Each of the others names the first, which will have the manifest."""
    first = storage.start_snapshot(volumes[0])
    return [first, *(storage.start_snapshot(volume, {FIRST_SNAPSHOT_KEY: first}) for volume in volumes[1:])]


def commit_point(api: SiteApi, manifest: Manifest) -> None:
    packed = base64.b64encode(zlib.compress(manifest.model_dump_json().encode())).decode()
    metadata = {f"{MANIFEST_KEY}{index:03}": part for index, part in enumerate(wrap(packed, MAX_VALUE_CHARACTERS))}
    api.send(CINDER, "POST", f"/snapshots/{manifest.disks[0].snapshot}/metadata", {"metadata": metadata})


def write_note(api: SiteApi, point: RecoveryPoint, name: NoteName, result: str) -> None:
    """Record a result with a point, or remove the note if `result` is empty. A point with a new note is not pruned."""
    if result:
        value = f"{result} {datetime.now(UTC).isoformat(timespec='seconds')}"
        api.send(CINDER, "POST", f"/snapshots/{point.id}/metadata", {"metadata": {name: value}})
    else:
        api.send(CINDER, "DELETE", f"/snapshots/{point.id}/metadata/{name}")


def select_kept(points: Sequence[RecoveryPoint], keep_s: int) -> set[str]:
    """Return the IDs of the points to keep: the newest, the first of recent hours and days, and those with new notes.

    Only hours and days that have a point are counted. So a source that returns after a long absence, or a wrong clock,
    pushes out no more than one hour and one day, and the points from before an attack stay for all of `keep_s`.
    """
    usable = [point for point in points if point.is_usable]
    kept = usable[-NEWEST_KEPT:]
    for span_s, count in ((HOUR_S, HOURS_KEPT), (DAY_S, -(-keep_s // DAY_S) + 1)):
        firsts: dict[float, RecoveryPoint] = {}
        for point in usable:
            firsts.setdefault(point.manifest.taken.timestamp() // span_s, point)
        kept += list(firsts.values())[-count:]
    for name in NOTE_NAMES:
        noted = sorted((point for point in usable if name in point.notes), key=lambda point: point.notes[name].at)
        kept += noted[-1:] + [point for point in noted if point.get_result(name) == "pass"][-1:]
    if failed := find_failed_test(usable):  # without it, an earlier pass would count again
        kept.append(failed)
    return {point.id for point in kept}


def count_kept(keep_s: int) -> int:
    """Return the most points that `select_kept` keeps of a server that has not failed over."""
    noted = 5  # the last verification and test, the last pass of each, and a failed test
    return NEWEST_KEPT + HOURS_KEPT + -(-keep_s // DAY_S) + 1 + noted


def prune_points(storage: OwnStorage, keep_s: int) -> list[Any]:
    """Delete the points that are not kept, and return the snapshots that were listed before.

    Call this only with the server's lease, so that no copy is under way. Nothing is pruned unless the newest point is
    usable.
    """
    api, snapshots = storage.api, storage.list_snapshots()
    points = parse_points(snapshots)
    if points and points[-1].is_usable:
        kept = select_kept(points, keep_s)
        # The newest goes first, so that a damaged point never outlives the one whose note marks it as damaged.
        for point in reversed(points):
            if point.id not in kept and (point.is_complete or _has_lost_snapshot(api, point)):
                api.send(CINDER, "PUT", f"/snapshots/{point.id}/metadata", {"metadata": {}})
                next(row for row in snapshots if row["id"] == point.id)["metadata"] = {}
    remove_unfinished(api, snapshots)
    return snapshots


def _has_lost_snapshot(api: SiteApi, point: RecoveryPoint) -> bool:
    """Ask for each snapshot by its ID, because a listing that was cut short must not cost a point."""
    rows = (api.find(CINDER, f"/snapshots/{disk.snapshot}") for disk in point.manifest.disks)
    return any(row is None or row["snapshot"]["status"].startswith("error") for row in rows)


def remove_unfinished(api: SiteApi, snapshots: Iterable[Any]) -> None:
    """Delete those of a server's listed snapshots that belong to no point. Call this only with the server's lease."""
    listed = {row["id"]: row for row in snapshots}
    for row in listed.values():
        first = row["metadata"].get(FIRST_SNAPSHOT_KEY, row["id"])
        owner = listed.get(first) or (api.find(CINDER, f"/snapshots/{first}") or {}).get("snapshot")
        if not owner or not _has_manifest(owner):
            delete_snapshot(api, row)
