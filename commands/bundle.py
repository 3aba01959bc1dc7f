"""`govcloud bundle`: download the packages for hosts without internet access."""

from __future__ import annotations

import os
import time
from pathlib import Path

from commands.durations import span
from govcloud.console import Table, Voice
from govcloud.text import Text

UPDATES = (
    Text("package", "软件包"),
    Text("old version", "原版本"),
    Text("new version", "新版本"),
    Text("advisories", "安全公告"),
)


def fill(voice: Voice, path: Path | None, *, refresh: bool) -> None:
    """Build the package bundle for a topology, or verify it if it already exists."""
    import topology
    from govcloud.home import home_of
    from playbooks.controller.bundle.fill import bundle
    from playbooks.controller.bundle.recipe import read_recipe
    from playbooks.controller.find_bundle import cache_folder, read_installed
    from topology.load import load_cloud

    began = time.monotonic()
    source = path or Path(topology.__path__[0]) / "quanzhou.yaml"
    cloud = load_cloud(source)
    installed = read_installed(home_of(cloud.name, os.environ))
    recipe = read_recipe(cloud, source if source.is_dir() else source.parent)
    made = bundle(recipe, cache_folder(os.environ), voice.note, refresh=refresh, installed=installed)
    voice.document({**made.document(), "seconds": round(time.monotonic() - began, 1)})
    if made.updates:
        rows = ((one.source, one.old, one.new, _named(one.advisories)) for one in made.updates)
        voice.table(Table(UPDATES, tuple(rows)))
        voice.say(Text(f"to patch the hosts: govcloud deploy {source}", f"更新主机：govcloud deploy {source}"))
    elif not made.fetched:
        voice.say(Text("nothing to download: the bundle is complete", "没有需要下载的内容：软件包目录完整"))
    size, took = made.size >> 20, span(time.monotonic() - began)
    voice.say(
        Text(
            f"{made.folder}: {made.packages} Debian packages and {made.wheels} wheels, {size} MiB, {took}",
            f"{made.folder}：{made.packages} 个 Debian 软件包，{made.wheels} 个 Python 包，{size} MiB，用时 {took}",
        )
    )


def _named(advisories: tuple[str, ...] | None) -> str | Text:
    return Text("no changelog", "没有变更日志") if advisories is None else ", ".join(advisories) or "-"
