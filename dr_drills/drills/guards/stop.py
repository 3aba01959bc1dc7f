"""Implements `drill stop`: asks all drills to stop and waits for them. Needs neither the drill lock nor SSH."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from dr_drills.drills.guards.running import DrillActivity, observe_drills
from dr_drills.drills.guards.stop_switch import POLL_INTERVAL_S, StopRequest, StopSwitch
from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.drills.runs import get_drills_directory
from govcloud.errors import GovcloudError, OutcomeUnknown
from govcloud.polling import poll
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud

Note = Callable[[Text], None]


@dataclass(frozen=True)
class StopResult:
    """The result of `drill stop`. If the stop request could not be written to etcd, `unshared` has the reason."""

    request: StopRequest
    unshared: Text | None
    ended: tuple[str, ...]
    activity: DrillActivity

    def list_problems(self, topology: Path) -> list[GovcloudError]:
        """Return an error for each reason why a drill may still be running or a fault may still be active."""
        again = Text(f"run `govcloud drill stop {topology}` again", f"请再次执行 `govcloud drill stop {topology}`")
        problems: list[GovcloudError] = []
        if self.unshared:
            what = Text(
                f"drills are stopped on this machine, but other machines may not have the request: {self.unshared.en}",
                f"本机的演练已被停止，但其他运维终端可能尚未得知：{self.unshared.zh}",
            )
            fix = Text(
                "run the same command on a machine that reaches a majority of etcd, or on the one that runs the drill",
                "请在能访问 etcd 多数派的终端，或正在执行演练的终端上执行同一命令",
            )
            problems.append(OutcomeUnknown(what, code="stop-not-shared", fix=fix))
        elif not self.activity.is_complete:
            what = Text(
                "etcd stopped responding, so it is unknown whether all drills have ended",
                "etcd 不再应答，无法确认演练是否均已结束",
            )
            problems.append(OutcomeUnknown(what, code="stop-unconfirmed", fix=again))
        for run in sorted(self.activity.running):
            what = Text("this drill has not ended yet", "该演练尚未结束")
            problems.append(OutcomeUnknown(what, code="stop-unconfirmed", where=run, fix=again))
        for run in sorted(self.activity.interrupted):
            what = Text(
                "this drill is unfinished, and the govcloud process that ran it has died",
                "该演练尚未结束，且其控制程序已不存在",
            )
            heal = f"govcloud drill heal {topology} {run}"
            problems.append(OutcomeUnknown(what, code="stop-run-interrupted", where=run, fix=Text(heal, heal)))
        return problems


def connect_stop_switch(deployed: DeployedCloud) -> StopSwitch:
    """Return a cloud's stop switch (the flag of `drill stop`). Without the cloud's credentials, it is local only."""
    return StopSwitch(deployed.home, load_journal_replicas(deployed).stores)


def stop_drills(deployed: DeployedCloud, reason: str, stall_s: float) -> StopResult:
    """Request that all drills stop, and wait until they have ended or made no progress for `stall_s` seconds."""
    request, note = StopRequest.create(reason), deployed.note
    drills_folder, local = get_drills_directory(deployed.home), StopSwitch(deployed.home, ())
    seen = observe_drills(local.folder, drills_folder, None).running
    local_error = None
    try:
        # The local copy comes first, because fetching the credentials may wait for a state backend at a lost site.
        local.store_locally(request)
    except OSError as error:
        local_error = error
    switch = connect_stop_switch(deployed)
    unshared = switch.share([request])
    if unshared and local_error:
        raise local_error
    etcd = None if unshared else switch.shared
    ended, activity = wait_for_drills(lambda: observe_drills(switch.folder, drills_folder, etcd), stall_s, note)
    return StopResult(
        request, unshared, tuple(sorted((seen | ended) - activity.running - activity.interrupted)), activity
    )


def wait_for_drills(
    observe: Callable[[], DrillActivity], stall_s: float, note: Note
) -> tuple[frozenset[str], DrillActivity]:
    """Wait until all drills end or stall. Return the names of the drills seen running, and the last observation."""
    seen: frozenset[str] = frozenset()
    progress, progressed_at, has_etcd_answered = None, time.monotonic(), False
    for _ in poll(float("inf"), POLL_INTERVAL_S):
        activity = observe()
        for run in sorted(activity.running - seen):
            note(Text(f"waiting for {run} to undo its faults and end", f"正在等待 {run} 撤除故障并结束"))
        seen |= activity.running
        has_etcd_answered |= activity.is_complete
        # While a site rejoins, etcd may not answer for a moment. That says nothing about the drill.
        is_known = activity.is_complete or not has_etcd_answered
        if is_known and activity.progress != progress:
            progress, progressed_at = activity.progress, time.monotonic()
        if (is_known and not activity.running) or time.monotonic() - progressed_at >= stall_s:
            break
    return seen, activity
