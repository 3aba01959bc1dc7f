"""Lets an etcd that ran out of space take writes again: compact, defragment each member, disarm."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import EtcdReading, call, read_etcd, read_quota
from health.probes.web import Web
from operations.maintenance.running import Running
from stacks.budget import REACH_SECONDS

DEFRAGMENT_S = 120.0


def reclaim_all(cloud: Running) -> None:
    """Reclaim the space of each store that has the alarm. A failure is told, and left for the proofs to find."""
    told = cloud.read(read_etcd).of(read_etcd)
    for name, places in cloud.fleet.stores().items():
        members = {place.address: said for place in places if isinstance(said := told[place.host], EtcdReading)}
        if any("NOSPACE" in alarm for said in members.values() for alarm in said.alarms):
            cloud.note(Text(f"{name} is out of space: compacting it", f"{name} 空间已满：正在压缩"))
            try:
                reclaim(Web(cloud.keys, DEFRAGMENT_S, REACH_SECONDS), list(members))
            except OutsideFailed as error:
                cloud.note(Text(f"{name}: {error.what.en}", f"{name}：{error.what.zh}"))


def reclaim(web: Web, members: Sequence[str]) -> None:
    """Raises OutsideFailed where a member does not answer, or present keys alone fill it."""
    with suppress(NoAnswer):  # it is refused when that revision is compacted already
        call(web, members[0], "kv/compaction", {"revision": read_etcd(web, members[0]).revision, "physical": True})
    for member in members:
        call(web, member, "maintenance/defragment", {})
        if (quota := read_quota(web, member)) and read_etcd(web, member).size_bytes >= quota:
            raise OutsideFailed(Text("it is still full: delete keys with etcdctl", "空间仍然不足：请用 etcdctl 删除键"))
    for alarm in call(web, members[0], "maintenance/alarm", {"action": "GET"}).get("alarms", ()):
        if alarm.get("alarm") == "NOSPACE":
            call(web, members[0], "maintenance/alarm", {**alarm, "action": "DEACTIVATE"})
