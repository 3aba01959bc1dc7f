"""`govcloud drill schedule`: write systemd timers for the drills of a topology."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.text import Text

if TYPE_CHECKING:
    from govcloud.home import StateDirectory


def schedule_drills(console: Console, path: Path, folder: Path) -> int:
    """Write a systemd service and timer for each drill of the topology that has a schedule."""
    from commands.timers import describe_invocation, write_units
    from dr_drills.drills.scenarios.catalogue import load_named_scenario
    from dr_drills.drills.timers import needs_approval, render_drill_units
    from govcloud.home import get_state_directory
    from topology.load import load_cloud

    cloud = load_cloud(path)
    losing = [
        name
        for name, drill in cloud.drills.items()
        if needs_approval(drill, load_named_scenario(drill.scenario)) and drill.schedule
    ]
    home = get_state_directory(cloud.name, os.environ)
    approvals = home.folder / "approvals"
    if losing:
        _prepare_approvals_folder(console, losing, home, approvals)
    texts = render_drill_units(cloud, path.absolute(), describe_invocation(), dict.fromkeys(losing, approvals))
    write_units(console, texts, folder, approved=losing)
    return 0


def _prepare_approvals_folder(console: Console, drills: list[str], home: StateDirectory, folder: Path) -> None:
    home.make()
    folder.mkdir(mode=0o700, exist_ok=True)
    names = ", ".join(drills)
    console.note(
        Text(
            f"{names}: may lose data, so each run needs a second person's approval of its plan, at most 24 hours old."
            f" Run govcloud drill plan, then govcloud drill approve ... --to {folder}",
            f"{names}：可能丢失数据，每次须由第二人在此前 24 小时内对计划签名，否则拒绝执行："
            f"govcloud drill plan，再 govcloud drill approve ... --to {folder}",
        )
    )
