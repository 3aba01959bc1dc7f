"""Writes systemd timers for the drills of a topology."""

from __future__ import annotations

import os
import shlex
from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.text import Text

if TYPE_CHECKING:
    from govcloud.home import StateDirectory
    from topology.model import Cloud


def schedule_drills(console: Console, path: Path, folder: Path, others: dict[str, str] | None = None) -> int:
    """Write a systemd service and timer for each drill of the topology that has a schedule, and the `others`."""
    from commands.timers import capture_unit_environment, write_units
    from dr_drills.drills.scenarios.catalogue import load_named_scenario
    from dr_drills.drills.timers import needs_approval, render_drill_units
    from govcloud.home import get_state_directory
    from topology.language.drill_requirements import TEST_FAILOVER
    from topology.load import load_cloud

    cloud = load_cloud(path)
    losing = [
        name
        for name, drill in cloud.drills.items()
        if drill.schedule
        and drill.scenario != TEST_FAILOVER
        and needs_approval(drill, load_named_scenario(drill.scenario))
    ]
    home = get_state_directory(cloud.name, os.environ)
    approvals = home.folder / "approvals"
    if losing:
        _prepare_approvals_folder(console, losing, home, approvals)
    texts = render_drill_units(cloud, path.absolute(), capture_unit_environment(), dict.fromkeys(losing, approvals))
    removed = _remove_obsolete_units(console, cloud, texts, folder)
    if texts and not cloud.of_kind("monitoring"):
        console.note(
            Text(
                "the topology has no monitoring service, so no alert will report a missed, refused or failed drill",
                "拓扑中没有监控服务，演练被错过、被拒绝或未通过时不会产生告警",
            )
        )
    write_units(console, texts | (others or {}), folder, approved=losing, removed=removed)
    return 0


def _remove_obsolete_units(console: Console, cloud: Cloud, current: Collection[str], folder: Path) -> list[str]:
    """Delete the units of drills that are no longer scheduled, so that they are not installed again; return them."""
    from dr_drills.drills.timers import is_drill_unit_of

    obsolete = [
        file
        for file in sorted(folder.glob("govcloud-*"))
        if file.suffix in {".service", ".timer"}
        and file.name not in current
        and is_drill_unit_of(cloud, file.read_text(encoding="utf-8", errors="replace"))
    ]
    for file in obsolete:
        file.unlink()
    if timers := [file.name for file in obsolete if file.suffix == ".timer"]:
        disable = shlex.join(["systemctl", "disable", "--now", *timers])
        console.note(
            Text(
                f"some drills are no longer scheduled; to stop their timers, run as root: {disable}",
                f"部分演练已不再定时执行；请以 root 停用其定时器：{disable}",
            )
        )
    return [str(file) for file in obsolete]


def _prepare_approvals_folder(console: Console, drills: list[str], home: StateDirectory, folder: Path) -> None:
    home.make()
    folder.mkdir(mode=0o700, exist_ok=True)
    names = ", ".join(drills)
    console.note(
        Text(
            f"{names}: may lose data, so each run needs a second person's approval of its plan, at most 24 hours old."
            f" Run govcloud drill plan, then govcloud approve ... --output {folder}",
            f"{names}：可能丢失数据，每次须由第二人在此前 24 小时内对计划签名，否则拒绝执行："
            f"govcloud drill plan，再 govcloud approve ... --output {folder}",
        )
    )
