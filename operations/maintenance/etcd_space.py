"""Recovers an etcd cluster from a NOSPACE alarm: compacts it, defragments each member and disarms the alarm."""

from collections.abc import Sequence
from contextlib import suppress

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import EtcdReading, call_etcd, read_etcd, read_quota
from health.probes.http_client import ProbeClient
from operations.maintenance.observe import build_probe_credentials, probe_configured_hosts
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.budget import SITE_CONNECT_TIMEOUT_S

DEFRAGMENT_TIMEOUT_S = 120.0


def reclaim_all_etcd_space(cloud: DeployedCloud) -> None:
    """Reclaim space in each etcd cluster with a NOSPACE alarm. Failures are only logged; the smoke tests catch them."""
    readings = probe_configured_hosts(cloud, read_etcd).of(read_etcd)
    for name, hosts in cloud.configured_fleet.etcd_clusters().items():
        members = {
            place.address: reading for place in hosts if isinstance(reading := readings[place.name], EtcdReading)
        }
        if any("NOSPACE" in alarm for reading in members.values() for alarm in reading.alarms):
            cloud.note(Text(f"{name} is out of space: compacting it", f"{name} 空间已满：正在压缩"))
            client = ProbeClient(build_probe_credentials(cloud), DEFRAGMENT_TIMEOUT_S, SITE_CONNECT_TIMEOUT_S)
            try:
                reclaim_etcd_space(client, list(members))
            except OutsideFailed as error:
                cloud.note(Text(f"{name}: {error.what.en}", f"{name}：{error.what.zh}"))


def reclaim_etcd_space(client: ProbeClient, members: Sequence[str]) -> None:
    """Compact and defragment one etcd cluster, and clear its NOSPACE alarm.

    Raises OutsideFailed if a member is unreachable, or if the current keys alone exceed the quota.
    """
    with suppress(NoAnswer):  # etcd rejects the request if this revision is already compacted
        call_etcd(
            client, members[0], "kv/compaction", {"revision": read_etcd(client, members[0]).revision, "physical": True}
        )
    for member in members:
        call_etcd(client, member, "maintenance/defragment", {})
        if (quota := read_quota(client, member)) and read_etcd(client, member).size_bytes >= quota:
            what = Text(
                "etcd is still full after defragmentation; delete keys with etcdctl",
                "碎片整理后 etcd 空间仍然不足：请用 etcdctl 删除键",
            )
            raise OutsideFailed(what, code="etcd-still-full")
    for alarm in call_etcd(client, members[0], "maintenance/alarm", {"action": "GET"}).get("alarms", ()):
        if alarm.get("alarm") == "NOSPACE":
            call_etcd(client, members[0], "maintenance/alarm", {**alarm, "action": "DEACTIVATE"})
