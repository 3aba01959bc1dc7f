"""`govcloud drill schedule`: write systemd timers for the drills of a topology."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Voice
from govcloud.text import Text

if TYPE_CHECKING:
    from govcloud.home import Home


def schedule(voice: Voice, path: Path, folder: Path) -> int:
    """Write a systemd service and timer for each drill of the topology that has a schedule."""
    from commands.timers import caller, write_units
    from dr_drills.drills.scenarios.catalogue import named
    from dr_drills.drills.timers import may_lose, units
    from govcloud.home import home_of
    from topology.load import load_cloud

    cloud = load_cloud(path)
    losing = [name for name, drill in cloud.drills.items() if may_lose(drill, named(drill.scenario)) and drill.schedule]
    home = home_of(cloud.name, os.environ)
    approvals = home.folder / "approvals"
    if losing:
        _await_approvals(voice, losing, home, approvals)
    texts = units(cloud, path.absolute(), caller(), dict.fromkeys(losing, approvals))
    write_units(voice, texts, folder, approved=losing)
    return 0


def _await_approvals(voice: Voice, drills: list[str], home: Home, folder: Path) -> None:
    home.make()
    folder.mkdir(mode=0o700, exist_ok=True)
    names = ", ".join(drills)
    voice.note(
        Text(
            f"{names}: may lose data, so each run needs a second person's approval of its plan, at most 24 hours old."
            f" Run govcloud drill plan, then govcloud drill approve ... --to {folder}",
            f"{names}：可能丢失数据，每次须由第二人在此前 24 小时内对计划签名，否则拒绝执行："
            f"govcloud drill plan，再 govcloud drill approve ... --to {folder}",
        )
    )
