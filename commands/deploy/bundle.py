"""`govcloud bundle`: download the packages for hosts without internet access."""

import os
import time
from pathlib import Path

from govcloud.console import Console, Table
from govcloud.durations import format_duration
from govcloud.text import NOTHING, Text

UPDATE_COLUMNS = (
    Text("package", "软件包"),
    Text("old version", "原版本"),
    Text("new version", "新版本"),
    Text("advisories", "安全公告"),
)


def build_bundle(console: Console, path: Path | None, *, refresh: bool) -> None:
    """Download the bundle (all packages that a topology's offline hosts need), or verify an existing bundle."""
    import topology
    from govcloud.home import get_state_directory
    from playbooks.controller.bundle.builder import build_bundle
    from playbooks.controller.bundle.recipe import read_bundle_recipe
    from playbooks.controller.find_bundle import cache_folder, read_installed_packages
    from topology.load import load_cloud

    began = time.monotonic()
    source = path or Path(topology.__path__[0]) / "quanzhou.yaml"
    cloud = load_cloud(source)
    installed = read_installed_packages(get_state_directory(cloud.name, os.environ))
    recipe = read_bundle_recipe(cloud, source if source.is_dir() else source.parent)
    made = build_bundle(recipe, cache_folder(os.environ), console.note, refresh=refresh, installed=installed)
    console.print_document({**made.document(), "seconds": round(time.monotonic() - began, 1)})
    if made.updates:
        rows = ((one.source, one.old, one.new, _format_advisories(one.advisories)) for one in made.updates)
        console.print_table(Table(UPDATE_COLUMNS, tuple(rows)))
        console.say(Text(f"to patch the hosts: govcloud deploy {source}", f"更新主机：govcloud deploy {source}"))
    elif not made.fetched:
        console.say(Text("nothing to download: the bundle is complete", "没有需要下载的内容：软件包目录完整"))
    size, took = made.size >> 20, format_duration(time.monotonic() - began)
    artifacts = Text(f", {made.artifacts} artifact(s)", f"，{made.artifacts} 个制品") if made.artifacts else NOTHING
    console.say(
        Text(
            f"{made.folder}: {made.packages} Debian packages and {made.wheels} wheels{artifacts.en},"
            f" {size} MiB, {took}",
            f"{made.folder}：{made.packages} 个 Debian 软件包，{made.wheels} 个 Python 包{artifacts.zh}，"
            f"{size} MiB，用时 {took}",
        )
    )


def _format_advisories(advisories: tuple[str, ...] | None) -> str | Text:
    return Text("no changelog", "没有变更日志") if advisories is None else ", ".join(advisories) or "-"
