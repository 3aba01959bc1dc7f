"""Patches that resize servers, applied with git."""

import subprocess
from pathlib import Path

import pytest

from tests.operations.usage.county import COUNTY, RENAMED
from topology.editing.resize import build_resize_patch, find_patch_root
from topology.load import load_cloud
from topology.model import FlavorSize
from topology.review.context import ReviewContext

SERVICE = "services:\n  packages: {kind: repository, department: roads, placement: {east: 1}}\n"
HEAD, _, DEPARTMENTS = COUNTY.partition("departments:\n")
FILES = {
    "renamed": [SERVICE + RENAMED],
    "from Windows": ["\ufeff" + (SERVICE + COUNTY).replace("\n", "\r\n").rstrip()],
    "folder": [HEAD, SERVICE, f"departments:\n{DEPARTMENTS}"],
    "name taken": [
        SERVICE
        + COUNTY.replace(
            "templates:\n", "templates:\n  large-1c2g: {flavor: {vcpus: 9, ram_gb: 9, disk_gb: 9}, zone: core}\n"
        )
    ],
}


@pytest.mark.parametrize("name", FILES)
def test_git_applies_a_patch_that_resizes_only_the_named_servers(tmp_path: Path, name: str) -> None:
    """The other department shares both the template and, through a YAML alias, the application."""
    folder, size = tmp_path / "我的 cloud", FlavorSize(vcpus=1, ram_gb=2, disk_gb=10)
    folder.mkdir()
    subprocess.run(["git", "init", "-q", tmp_path], check=True, timeout=60)
    for index, text in enumerate(FILES[name]):
        (folder / f"{index}.yaml").write_bytes(text.encode())

    patch = build_resize_patch(
        folder, {("departments", "health", "applications", "desk"): size, ("services", "packages"): size}
    )
    subprocess.run(["git", "-C", find_patch_root(folder), "apply"], input=patch, check=True, timeout=60)

    sizes = {one.path[1]: one.flavor.ram_gb for one in ReviewContext(load_cloud(folder)).server_sets}
    assert sizes == {"health": 2, "roads": 8, "packages": 2}
    assert "# 大型" in (folder / "0.yaml").read_text(encoding="utf-8")
