"""The journals and reports of the failovers and failbacks of whole servers, and the fence that each renews.

They are evidence. A command resumes from what the sites show, so it needs no journal of another machine.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING, Any

from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.head_archive import list_head_archives
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import read_intact_prefix
from dr_drills.evidence.report.files import write_report
from dr_drills.evidence.report.history import SERVER_RUNS_FOLDER
from dr_drills.evidence.report.whole_servers import judge_finished_run
from govcloud.errors import GateRefused, GovcloudError
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from govcloud.times import name_time_zone
from inventories.protected_servers import ProtectedServer
from operations.protection.movers import MoverFleet
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.recovery_points.catalogue import RecoveryPoint
from stacks.recovery_points.failover_site import FailoverSite
from stacks.recovery_points.fencing import fence_server, list_unfenced
from stacks.store.sharing import hold_shared_state_for_recovery

if TYPE_CHECKING:
    from operations.protection.failover_plan import Start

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


def build_server_entry(server: ProtectedServer, name: str, action: str) -> dict[str, Any]:
    """Return what the report needs to know about a server of a run."""
    application = {"application": server.application.name, "rpo_s": server.application.rpo_s}
    return {"id": server.id, "name": name, "site": server.site, "action": action, **application}


def describe_start(start: Start) -> dict[str, Any]:
    """Return a server of a failover, with its point and the times that bound its lost writes."""
    state, point, failover = start.state, start.point, start.state.failover
    taken, since = point.manifest.taken.isoformat(), failover and failover.since.isoformat()
    ran_at = max((one.manifest.taken for one in state.points if not one.manifest.was_stopped), default=None)
    return build_server_entry(start.server, state.name, start.kind) | {
        **({} if start.kind == "move" else {"point": point.id, "taken": taken}),
        "tested": state.judge_test(replace(point, notes={}) if start.kind == "move" else point),
        "kept_until": since if start.kind == "restart" else taken,
        "ran_at": ran_at and ran_at.isoformat(),
        "recorded_at": since if start.kind == "resume" else None,
        "had_copy": bool(failover and failover.is_at_target and start.kind == "point"),
    }


@contextmanager
def record_run(
    deployed: DeployedCloud, kind: str, servers: Iterable[dict[str, Any]], **facts: Any
) -> Iterator[FailoverJournal]:
    """Journal a run. It takes no lock of the cloud, so that a long copy cannot block the recovery of a database."""
    home, run = deployed.home, f"{kind}-{datetime.now(UTC):%Y%m%dT%H%M%S.%fZ}"
    facts |= {"cloud": home.cloud, "operator": get_operator_name(), "topology_sha256": deployed.digest}
    facts |= {"scenario": kind, "whole_servers": [*servers], "time_zone": name_time_zone(deployed.cloud.time_zone)}
    heads = ReplicationTargets.from_clusters((), list_head_archives(deployed.cloud, home))
    with Journal.begin(home.folder / SERVER_RUNS_FOLDER / run, run, facts, targets=heads) as journal:
        try:
            yield FailoverJournal(deployed, journal)
        except GovcloudError as error:
            _end_run(journal, verdict="fail", error={"code": error.code, "en": error.say("en"), "zh": error.say("zh")})
            raise
        _end_run(journal, verdict=str(judge_finished_run(journal.events)))


def _end_run(journal: Journal, **result: Any) -> None:
    journal.append(EventKind.RUN_ENDED, "", **result)
    with suppress(OSError):  # it must not fail a recovery, and `report show` needs only the journal
        write_report(journal.folder, journal.flush())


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
    files = (deployed.home.folder / SERVER_RUNS_FOLDER).glob(f"*/{JOURNAL}")
    runs = (read_intact_prefix(file.read_bytes()) for file in files)
    done = (one for one in runs if one and one[-1].kind == EventKind.RUN_ENDED and "error" not in one[-1].data)
    return {event.data["statement"] for events in done for event in events if event.kind == EventKind.APPROVAL}


def fence_returned_source(fleet: MoverFleet, server: ProtectedServer, point: RecoveryPoint) -> bool:
    """Fence the source of a server that has failed over from `point`. Return whether it was not fenced before."""
    api, target = fleet.connect(server.site), FailoverSite(fleet.connect(server.target), fleet.cloud.name)
    unfenced = list_unfenced(api, server.id, server.project, point.manifest.server)
    # A failback changes the phase before it starts a server. Reading the phase last therefore spares that server.
    if not unfenced or not (failover := target.read_failover(server.id)) or not failover.is_at_target:
        return False
    facts = build_server_entry(server, f"{server.label} ({point.manifest.server.name})", "fence")
    with record_run(fleet.deployed, "fence", [facts]) as run, run.step("fence", server, servers=unfenced):
        for one in unfenced:
            fence_server(api, one)
    return True
