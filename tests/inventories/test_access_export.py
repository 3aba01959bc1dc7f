"""Hosts are entered without this tool, by a folder that can be moved."""

from __future__ import annotations

import json
import os
import re
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import get_state_directory
from inventories.access_export import export_access_directory
from inventories.ansible import SshTarget
from inventories.connections import HostRoute
from inventories.derive import derive_inventory
from inventories.jumps import JumpChain
from inventories.loading import LoadedInventory
from inventories.outputs import DeployedResources
from tests.inventories import clouds

FAKE = '#!/bin/sh\necho "$PWD $*"\n[ "$4" != quorum-west-1 ]\n'


@pytest.fixture
def opened(tmp_path: Path) -> LoadedInventory:
    """A cloud whose hosts at far are behind a jump host; what is built of it has its key and is known."""
    hosts, home = clouds.hosts(), get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path / "home")})
    home.folder.mkdir(parents=True)
    (home.folder / "known_hosts").write_text("10.0.0.1 ssh-ed25519 AAAA host id\n", encoding="utf-8")
    key = tmp_path / "memory" / "east.data.key"
    key.parent.mkdir()
    key.write_text("private\n", encoding="utf-8")
    far = HostRoute("198.51.100.7", JumpChain(("ops@gate.example.org",), tmp_path / "memory" / "ssh_config"))
    doors = {
        host.name: SshTarget(key, home.folder / "known_hosts", "id", route=far if host.site == "far" else None)
        for host in hosts.hosts
    }
    return LoadedInventory(hosts, derive_inventory(hosts), DeployedResources({}, {}), doors, home, tmp_path)


def settings(folder: Path, host: str) -> dict[str, str]:
    """Return what ssh makes of the folder's settings for a host."""
    told = subprocess.run(
        ["ssh", "-G", "-F", "ssh_config", host], cwd=folder, capture_output=True, text=True, timeout=10, check=True
    )
    return dict(line.split(" ", 1) for line in told.stdout.splitlines() if " " in line)


def test_folder_lets_ssh_into_each_host_by_its_name(opened: LoadedInventory, tmp_path: Path) -> None:
    """Address, user, key and known hosts are the folder's; a jump host is the reader's own business."""
    hosts = export_access_directory(opened, tmp_path / "by-hand")
    near, far = (settings(tmp_path / "by-hand", f"quorum-{site}-1") for site in ("east", "far"))
    jump = settings(tmp_path / "by-hand", "gate.example.org")

    assert set(hosts) == set(opened.register.by_name)
    assert near["hostname"] == opened.register.by_name["quorum-east-1"].address
    assert (near["user"], near["identityfile"], near["userknownhostsfile"]) == (
        "debian",
        "keys/east.data.key",
        "known_hosts",
    )
    assert near["stricthostkeychecking"] == "true"
    assert (far["hostname"], far["proxyjump"]) == ("198.51.100.7", "ops@gate.example.org")
    assert far["hostkeyalias"] == opened.register.by_name["quorum-far-1"].address
    assert "known_hosts2" in jump["userknownhostsfile"]


def test_folder_is_its_owners_only_and_names_no_place_outside(opened: LoadedInventory, tmp_path: Path) -> None:
    """It is moved to another machine as it is."""
    folder = tmp_path / "by-hand"
    export_access_directory(opened, folder)
    files = [path for path in folder.rglob("*") if path.is_file()]

    assert {path.stat().st_mode & 0o077 for path in (folder, folder / "keys", *files)} == {0}
    assert not [path for path in files if str(tmp_path) in path.read_text(encoding="utf-8")]
    assert json.loads((folder / "inventory.json").read_text(encoding="utf-8"))["all"]["hosts"]


def test_command_of_the_folder_runs_on_the_hosts_that_are_meant(opened: LoadedInventory, tmp_path: Path) -> None:
    """By site and by kind, service or name; one that fails does not keep the others from it."""
    folder, programs = tmp_path / "by-hand", tmp_path / "bin"
    export_access_directory(opened, folder)
    programs.mkdir()
    (programs / "ssh").write_text(FAKE, encoding="utf-8")
    (programs / "ssh").chmod(0o755)

    def on(*words: str) -> tuple[int, list[str], str]:
        told = subprocess.run(
            [folder / "on", *words],
            env={"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"},
            capture_output=True,
            text=True,
            timeout=10,
            check=False,
        )
        return told.returncode, re.findall(r"^== (.+)$", told.stdout, re.MULTILINE), told.stdout + told.stderr

    assert on("west|far", "etcd", "true")[:2] == (1, ["quorum-west-1", "quorum-far-1"])
    assert (
        on("far", "citizen-db", "a 'b c'")[2]
        == f"== citizen-db-far-1\n{folder} -n -F ssh_config citizen-db-far-1 a 'b c'\n"
    )
    assert len(on(".+", ".+", "true")[1]) == len(opened.register.hosts)
    assert on("fa", "etcd", "true")[0::2] == (2, "hosts.txt has no etcd at fa\n")


def test_folder_is_refused_where_something_lies_or_nothing_is_built(opened: LoadedInventory, tmp_path: Path) -> None:
    """Nothing is overwritten, and an empty folder would be found out too late."""
    with pytest.raises(InputInvalid, match="already"):
        export_access_directory(opened, tmp_path)
    gone = {name: replace(door, key=tmp_path / "none") for name, door in opened.ssh_targets.items()}
    with pytest.raises(GateRefused, match="no host of this cloud"):
        export_access_directory(replace(opened, ssh_targets=gone), tmp_path / "by-hand")
    assert not (tmp_path / "by-hand").exists()
