"""The inventory of a cloud opens with what was built of it."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from govcloud.home import get_state_directory
from inventories.connections import is_forwarded
from inventories.loading import LoadedInventory, open_inventory, use_topology_routes
from inventories.outputs import read_deployed_resources
from inventories.runtime import file_system_type
from tests.inventories.recorded import QUANZHOU, quanzhou, record, server_of

KEY = "-----BEGIN OPENSSH PRIVATE KEY-----\nfor tests\n-----END OPENSSH PRIVATE KEY-----"
PHRASE = {"PULUMI_CONFIG_PASSPHRASE": "for tests"}

pytestmark = pytest.mark.skipif(file_system_type(Path("/dev/shm")) != "tmpfs", reason="no tmpfs at /dev/shm")


@pytest.fixture
def memory() -> Iterator[str]:
    """Return a folder in memory of this test's own."""
    folder = tempfile.mkdtemp(dir="/dev/shm", prefix="govcloud-test-")
    yield folder
    shutil.rmtree(folder)


def opened(home: Path, memory: str, **environ: str) -> LoadedInventory:
    return open_inventory(QUANZHOU, {"GOVCLOUD_HOME": str(home), "XDG_RUNTIME_DIR": memory, **environ}, lambda _: None)


def test_open_inventory_of_an_unbuilt_cloud_writes_nothing(tmp_path: Path, memory: str) -> None:
    """Looking makes no key, no salt, no folder."""
    found = opened(tmp_path / "home", memory)

    assert len(found.inventory.variables) == 18
    assert found.deployed.servers == {}
    assert not (tmp_path / "home").exists()


@pytest.mark.slow
def test_open_inventory_lays_keys_in_memory_for_their_owner_only(tmp_path: Path, memory: str) -> None:
    """One file per department and site, mode 0600, nothing below the home."""
    hosts = quanzhou()
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), hosts, KEY)

    found = opened(tmp_path, memory, **PHRASE)

    door = found.ssh_targets["quorum-anxi-1"]
    assert door.key.read_text(encoding="utf-8") == KEY + "\n"
    assert door.key.stat().st_mode & 0o777 == 0o600
    assert file_system_type(door.key) == "tmpfs"
    assert door.key.parent.name.startswith(f"of-{os.getpid()}-")
    assert door.server == server_of(hosts.by_name["quorum-anxi-1"])
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"for tests" in path.read_bytes()]


@pytest.mark.slow
def test_open_inventory_of_one_built_site_knows_the_servers_of_that_site(tmp_path: Path, memory: str) -> None:
    """The others are planned: they have variables, and no server."""
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), quanzhou(), KEY, only=("donghai",))

    found = opened(tmp_path, memory, **PHRASE)

    assert {found.register.by_name[host].site for host in found.deployed.servers} == {"donghai"}
    assert len(found.inventory.variables) == 18


@pytest.mark.slow
def test_open_inventory_with_the_wrong_passphrase_is_refused(tmp_path: Path, memory: str) -> None:
    """No key comes out, and the message says why."""
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), quanzhou(), KEY, only=("donghai",))

    with pytest.raises(InputInvalid, match="passphrase does not open"):
        opened(tmp_path, memory, PULUMI_CONFIG_PASSPHRASE="another")


def test_open_inventory_with_jump_hosts_at_one_site_enters_its_hosts_through_them(tmp_path: Path, memory: str) -> None:
    """The other sites' hosts are entered as ever, and connections to services go the same ways."""
    text = QUANZHOU.read_text(encoding="utf-8")
    access = "{jump: [ops@gate.example.org, ops@bastion.example.org:2222]}"
    source = tmp_path / "quanzhou.yaml"
    source.write_text(text.replace("\n  donghai:\n", f"\n  donghai:\n    access: {access}\n", 1), encoding="utf-8")
    environ = {"GOVCLOUD_HOME": str(tmp_path / "home"), "XDG_RUNTIME_DIR": memory}

    found = open_inventory(source, environ, lambda _: None)
    use_topology_routes(found.register, source, environ, lambda _: None)

    behind = {host.name for host in found.register.hosts if host.site == "donghai"}
    assert {host for host, door in found.ssh_targets.items() if door.route} == behind
    way = found.ssh_targets["quorum-donghai-1"].route
    assert way
    assert way.jump
    assert way.jump.hosts == ("ops@gate.example.org", "ops@bastion.example.org:2222")
    assert "Include ~/.ssh/config" in way.jump.config.read_text(encoding="utf-8")
    assert {host.name for host in found.register.hosts if is_forwarded(host.address)} == behind
    use_topology_routes(quanzhou(), QUANZHOU, environ, lambda _: None)
    assert not any(is_forwarded(host.address) for host in found.register.hosts)


def test_open_inventory_of_hosts_with_an_entrance_enters_them_there(tmp_path: Path, memory: str) -> None:
    """The floating address is in the outputs; where there is none, the planned one holds."""
    hosts = quanzhou()
    host = hosts.by_name["quorum-anxi-1"]
    row = {"name": host.name, "id": "id-1", "address": host.address, "entrance": "198.51.100.9"}
    other = {**row, "name": "quorum-donghai-1", "address": hosts.by_name["quorum-donghai-1"].address, "entrance": None}

    def outputs(stack: str) -> dict[str, object]:
        return {"servers": [row, other]} if host.department in stack else {}

    assert read_deployed_resources(hosts, outputs).floating_ips == {"quorum-anxi-1": "198.51.100.9"}


def test_open_inventory_below_a_path_with_blanks_is_refused(tmp_path: Path, memory: str) -> None:
    """Ssh would read such a path as two."""
    with pytest.raises(InputInvalid, match="ssh cannot be told of this path"):
        opened(tmp_path / "my home", memory)
