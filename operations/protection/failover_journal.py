"""The journals of the failovers and failbacks of whole servers, and the fence that every such command renews.

They are evidence. A command resumes from what the sites show, so it needs no journal of another machine.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from threading import Event
from typing import Any

from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.head_archive import list_head_archives
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import read_intact_prefix
from govcloud.errors import GateRefused, GovcloudError
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from inventories.protected_servers import ProtectedServer
from operations.protection.movers import MoverFleet
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.recovery_points.catalogue import RecoveryPoint
from stacks.recovery_points.failover_site import FailoverSite
from stacks.recovery_points.fencing import fence_server, list_unfenced
from stacks.store.sharing import hold_shared_state_for_recovery

FOLDER = "server-failovers"
STEPS = {
    "copy": Text("making a recovery point", "正在创建恢复点"),
    "stop": Text("locking and shutting down the server at {source}", "正在锁定并关闭 {source} 的服务器"),
    "fence": Text("fencing the server at {source}", "正在隔离 {source} 的服务器"),
    "commit": Text("recording the failover at {target}", "正在 {target} 记录本次切换"),
    "start": Text("starting the copy at {target}", "正在 {target} 启动副本"),
    "send": Text("sending the copy's changes to {source}", "正在把副本的变化传回 {source}"),
    "stop-copy": Text("locking and shutting down the copy at {target}", "正在锁定并关闭 {target} 的副本"),
    "return": Text("starting the server at {source}", "正在 {source} 启动服务器"),
    "remove": Text("deleting the copy at {target}", "正在删除 {target} 的副本"),
}


@dataclass(frozen=True)
class FailoverJournal:
    deployed: DeployedCloud
    journal: Journal

    @property
    def path(self) -> Path:
        return self.journal.folder / JOURNAL

    @contextmanager
    def step(self, action: str, server: ProtectedServer, **facts: Any) -> Iterator[dict[str, Any]]:
        """Journal and announce one of STEPS before the block. The block may add its results to what is yielded."""
        facts |= {"server": server.id, "application": server.application.name}
        self.journal.append(EventKind.STEP_INTENT, action, **facts)
        text = (one.format(source=server.site, target=server.target) for one in STEPS[action])
        self.deployed.note(Text(*(f"{server.label}: {one}" for one in text)))
        yield facts
        self.journal.append(EventKind.STEP_DONE, action, **facts)


@contextmanager
def record_run(deployed: DeployedCloud, kind: str, **facts: Any) -> Iterator[FailoverJournal]:
    """Journal a run. It takes no lock of the cloud, so that a long copy cannot block the recovery of a database."""
    home, run = deployed.home, f"{kind}-{datetime.now(UTC):%Y%m%dT%H%M%S.%fZ}"
    facts |= {"cloud": home.cloud, "operator": get_operator_name(), "topology_sha256": deployed.digest}
    heads = ReplicationTargets.from_clusters((), list_head_archives(deployed.cloud, home))
    with Journal.begin(home.folder / FOLDER / run, run, facts, targets=heads) as journal:
        try:
            yield FailoverJournal(deployed, journal)
        except GovcloudError as error:
            journal.append(EventKind.RUN_ENDED, "", verdict="fail", error=error.document("en"))
            raise
        journal.append(EventKind.RUN_ENDED, "", verdict="pass")


def share_journals(deployed: DeployedCloud) -> None:
    """Upload the journals to the state backend. If another command holds the lock, a later command does that."""
    with (
        suppress(GateRefused),
        hold_cloud_lock(deployed.home.lock, "protect"),
        hold_shared_state_for_recovery(deployed.home, "protect", deployed.note, Event()),
    ):
        pass


def read_used_approvals(deployed: DeployedCloud) -> set[str]:
    """Return the approvals of the failovers that finished. That of an interrupted one is needed to repeat it."""
    runs = (read_intact_prefix(file.read_bytes()) for file in (deployed.home.folder / FOLDER).glob(f"*/{JOURNAL}"))
    passed = (events for events in runs if events and events[-1].data.get("verdict") == "pass")
    return {event.data["statement"] for events in passed for event in events if event.kind == EventKind.APPROVAL}


def fence_returned_source(fleet: MoverFleet, server: ProtectedServer, point: RecoveryPoint) -> bool:
    """Fence the source of a server that has failed over from `point`. Return whether it was not fenced before."""
    api, target = fleet.connect(server.site), FailoverSite(fleet.connect(server.target), fleet.cloud.name)
    unfenced = list_unfenced(api, server.id, server.project, point.manifest.server)
    # A failback changes the phase before it starts a server. Reading the phase last therefore spares that server.
    if not unfenced or not (failover := target.read_failover(server.id)) or not failover.is_at_target:
        return False
    with record_run(fleet.deployed, "fence") as run, run.step("fence", server, servers=unfenced):
        for one in unfenced:
            fence_server(api, one)
    return True
