"""The exported access directory allows SSH to the hosts without govcloud."""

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

FAKE_SSH = '#!/bin/sh\necho "$PWD $*"\n[ "$4" != quorum-west-1 ]\n'


@pytest.fixture
def inventory(tmp_path: Path) -> LoadedInventory:
    """Return a deployed cloud whose hosts at the site `far` are behind a jump host."""
    hosts, home = clouds.hosts(), get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path / "home")})
    home.folder.mkdir(parents=True)
    (home.folder / "known_hosts").write_text("10.0.0.1 ssh-ed25519 AAAA host id\n", encoding="utf-8")
    key = tmp_path / "memory" / "east.data.key"
    key.parent.mkdir()
    key.write_text("private\n", encoding="utf-8")
    far = HostRoute("198.51.100.7", JumpChain(("ops@gate.example.org",), tmp_path / "memory" / "ssh_config"))
    targets = {
        host.name: SshTarget(key, home.folder / "known_hosts", "id", route=far if host.site == "far" else None)
        for host in hosts.hosts
    }
    return LoadedInventory(hosts, derive_inventory(hosts), DeployedResources({}, {}), targets, home, tmp_path)


def settings(folder: Path, host: str) -> dict[str, str]:
    """Return the ssh options that the directory's ssh_config gives for a host."""
    process = subprocess.run(
        ["ssh", "-G", "-F", "ssh_config", host], cwd=folder, capture_output=True, text=True, timeout=10, check=True
    )
    return dict(line.split(" ", 1) for line in process.stdout.splitlines() if " " in line)


def test_exported_ssh_config_reaches_each_host_by_name(inventory: LoadedInventory, tmp_path: Path) -> None:
    """The directory has the address, user, key and host keys; jump hosts use the operator's own configuration."""
    hosts = export_access_directory(inventory, tmp_path / "by-hand")
    near, far = (settings(tmp_path / "by-hand", f"quorum-{site}-1") for site in ("east", "far"))
    jump = settings(tmp_path / "by-hand", "gate.example.org")

    assert set(hosts) == set(inventory.registry.by_name)
    assert near["hostname"] == inventory.registry.by_name["quorum-east-1"].address
    assert (near["user"], near["identityfile"], near["userknownhostsfile"]) == (
        "debian",
        "keys/east.data.key",
        "known_hosts",
    )
    assert near["stricthostkeychecking"] == "true"
    assert (far["hostname"], far["proxyjump"]) == ("198.51.100.7", "ops@gate.example.org")
    assert far["hostkeyalias"] == inventory.registry.by_name["quorum-far-1"].address
    assert "known_hosts2" in jump["userknownhostsfile"]


def test_exported_directory_is_private_and_self_contained(inventory: LoadedInventory, tmp_path: Path) -> None:
    """It can be moved to another machine unchanged."""
    folder = tmp_path / "by-hand"
    export_access_directory(inventory, folder)
    files = [path for path in folder.rglob("*") if path.is_file()]

    assert {path.stat().st_mode & 0o077 for path in (folder, folder / "keys", *files)} == {0}
    assert not [path for path in files if str(tmp_path) in path.read_text(encoding="utf-8")]
    assert json.loads((folder / "inventory.json").read_text(encoding="utf-8"))["all"]["hosts"]


def test_exported_script_runs_a_command_on_the_selected_hosts(inventory: LoadedInventory, tmp_path: Path) -> None:
    """Hosts are selected by site and by kind, service or name; a failure on one does not stop the others."""
    folder, programs = tmp_path / "by-hand", tmp_path / "bin"
    export_access_directory(inventory, folder)
    programs.mkdir()
    (programs / "ssh").write_text(FAKE_SSH, encoding="utf-8")
    (programs / "ssh").chmod(0o755)

    def on(*argv: str) -> tuple[int, list[str], str]:
        process = subprocess.run(
            [folder / "on", *argv],
            env={"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"},
            capture_output=True,
            text=True,
            timeout=10,
            check=False,
        )
        return (
            process.returncode,
            re.findall(r"^== (.+)$", process.stdout, re.MULTILINE),
            process.stdout + process.stderr,
        )

    assert on("west|far", "etcd", "true")[:2] == (1, ["quorum-west-1", "quorum-far-1"])
    assert (
        on("far", "citizen-db", "a 'b c'")[2]
        == f"== citizen-db-far-1\n{folder} -n -F ssh_config citizen-db-far-1 a 'b c'\n"
    )
    assert len(on(".+", ".+", "true")[1]) == len(inventory.registry.hosts)
    assert on("fa", "etcd", "true")[0::2] == (2, "hosts.txt has no etcd at fa\n")


def test_export_refuses_an_existing_directory_and_an_undeployed_cloud(
    inventory: LoadedInventory, tmp_path: Path
) -> None:
    """Nothing is overwritten, and no empty directory is created."""
    with pytest.raises(InputInvalid) as caught:
        export_access_directory(inventory, tmp_path)
    assert caught.value.code == "access-directory-exists"
    gone = {name: replace(target, key=tmp_path / "none") for name, target in inventory.ssh_targets.items()}
    with pytest.raises(GateRefused) as caught:
        export_access_directory(replace(inventory, ssh_targets=gone), tmp_path / "by-hand")
    assert caught.value.code == "no-accessible-hosts"
    assert not (tmp_path / "by-hand").exists()
