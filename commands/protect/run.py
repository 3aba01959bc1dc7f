"""`govcloud protect run` and `protect verify`."""

from collections.abc import Collection
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from govcloud.console import Console
from govcloud.durations import format_duration
from govcloud.errors import GovcloudError
from govcloud.text import Text
from govcloud.times import format_time

if TYPE_CHECKING:
    from inventories.protected_servers import ProtectedServer
    from operations.protection.schedule import Outcome, Work
    from playbooks.host.calls import Progress

MIB = 1 << 20


def run_work(
    console: Console, path: Path, work: Work, applications: Collection[str], parallel: int, *, forever: bool = False
) -> int:
    """Copy or verify the servers of `applications`, or of all. Return the lowest exit code of their errors."""
    from operations.protection.metrics import keep_publishing
    from operations.protection.movers import MoverFleet
    from operations.protection.schedule import CopyScheduler
    from playbooks.controller.deployed_cloud import open_cloud

    def show(server: ProtectedServer, progress: Progress) -> None:
        if progress.total:
            console.note(f"{server.label}: {progress.done // MIB:,} / {progress.total // MIB:,} MiB")

    def is_outdated() -> bool:
        with suppress(GovcloudError):  # a broken edit must not end the protection
            current = open_cloud(path, console.note)
            return (current.digest, current.list_protected_servers(applications)) != (deployed.digest, servers)
        return False

    deployed = open_cloud(path, console.note)
    servers, outcomes = deployed.list_protected_servers(applications), {}
    if not servers:
        console.note(Text("no deployed application has `protect`", "没有已部署的应用设置了 `protect`"))
    with MoverFleet(deployed) as fleet, keep_publishing(deployed) if forever else nullcontext():
        scheduler = CopyScheduler(fleet, servers, parallel, show)
        for outcome in scheduler.run_forever(is_outdated) if forever else scheduler.run_once(work):
            if outcome.error or outcome.manifest:
                outcomes[outcome.server.id] = outcome
                _print_outcome(console, outcome)
    if forever:
        console.note(Text("the topology has changed; start this command again", "拓扑已变更，请重新启动本命令"))
    code = min((one.error.exit_code for one in outcomes.values() if one.error), default=0)
    documents = {server: _build_document(outcome, console.lang) for server, outcome in outcomes.items()}
    console.print_document({"ok": not code, "exit_code": code, "servers": documents})
    return code


def _print_outcome(console: Console, outcome: Outcome) -> None:
    label, manifest, took = outcome.server.label, outcome.manifest, format_duration(outcome.seconds)
    if outcome.error:
        message = outcome.error.say(console.lang)
        console.note(message if message.startswith(label) else f"{label}: {message}")
    elif manifest:
        name, taken = f"{label} ({manifest.server.name})", format_time(manifest.taken)
        sent = f"{sum(disk.sent_bytes for disk in manifest.disks) / MIB:,.1f} MiB"
        console.say(
            Text(f"{name}: the point of {taken} equals its source", f"{name}：{taken} 的恢复点与源盘一致")
            if outcome.work == "verify"
            else Text(
                f"{name}: point of {taken}; sent {sent} in {took}", f"{name}：恢复点 {taken}；用时 {took}，传输 {sent}"
            )
        )


def _build_document(outcome: Outcome, lang: str) -> dict[str, Any]:
    manifest, error = outcome.manifest, outcome.error
    point = manifest and {
        "number": manifest.number,
        "taken": manifest.taken.isoformat(),
        "consistency": manifest.consistency,
        "disks": [disk.model_dump() for disk in manifest.disks],
    }
    return {
        "application": outcome.server.application.name,
        "seconds": round(outcome.seconds, 1),
        "point": point,
        "error": error and error.document(lang),
    }
