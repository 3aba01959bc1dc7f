"""Loading a cloud's inventory together with the outputs of its deployed stacks."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from govcloud.home import get_state_directory
from inventories.connections import is_forwarded
from inventories.loading import LoadedInventory, use_topology_routes
from inventories.outputs import read_deployed_resources
from inventories.runtime import file_system_type
from tests.inventories.recorded import QUANZHOU, open_inventory, quanzhou, record, server_of

KEY = "-----BEGIN OPENSSH PRIVATE KEY-----\nfor tests\n-----END OPENSSH PRIVATE KEY-----"
PASSPHRASE = {"PULUMI_CONFIG_PASSPHRASE": "for tests"}

pytestmark = pytest.mark.skipif(file_system_type(Path("/dev/shm")) != "tmpfs", reason="no tmpfs at /dev/shm")


@pytest.fixture
def memory() -> Iterator[str]:
    """Return a temporary directory on tmpfs."""
    folder = tempfile.mkdtemp(dir="/dev/shm", prefix="govcloud-test-")
    yield folder
    shutil.rmtree(folder)


def load_inventory(home: Path, memory: str, **environ: str) -> LoadedInventory:
    return open_inventory(QUANZHOU, {"GOVCLOUD_HOME": str(home), "XDG_RUNTIME_DIR": memory, **environ}, lambda _: None)


def test_loading_an_undeployed_cloud_writes_nothing(tmp_path: Path, memory: str) -> None:
    """No key, salt or directory is created."""
    loaded = load_inventory(tmp_path / "home", memory)

    assert len(loaded.inventory.variables) == 21
    assert loaded.deployed.servers == {}
    assert not (tmp_path / "home").exists()


@pytest.mark.slow
def test_ssh_keys_are_written_to_tmpfs_for_the_owner_only(tmp_path: Path, memory: str) -> None:
    """The key files have mode 0600, and none is in the state directory."""
    hosts = quanzhou()
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), hosts, KEY)

    loaded = load_inventory(tmp_path, memory, **PASSPHRASE)

    target = loaded.ssh_targets["quorum-anxi-1"]
    assert target.key.read_text(encoding="utf-8") == KEY + "\n"
    assert target.key.stat().st_mode & 0o777 == 0o600
    assert file_system_type(target.key) == "tmpfs"
    assert target.key.parent.name.startswith(f"of-{os.getpid()}-")
    assert target.server == server_of(hosts.by_name["quorum-anxi-1"])
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"for tests" in path.read_bytes()]


@pytest.mark.slow
def test_partly_deployed_cloud_has_only_the_deployed_servers(tmp_path: Path, memory: str) -> None:
    """The other hosts have variables but no server id."""
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), quanzhou(), KEY, only=("donghai",))

    loaded = load_inventory(tmp_path, memory, **PASSPHRASE)

    assert {loaded.registry.by_name[host].site for host in loaded.deployed.servers} == {"donghai"}
    assert len(loaded.inventory.variables) == 21


@pytest.mark.slow
def test_wrong_passphrase_is_refused(tmp_path: Path, memory: str) -> None:
    """The SSH keys cannot be decrypted."""
    record(get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), quanzhou(), KEY, only=("donghai",))

    with pytest.raises(InputInvalid) as caught:
        load_inventory(tmp_path, memory, PULUMI_CONFIG_PASSPHRASE="another")
    assert caught.value.code == "stack-passphrase-wrong"


def test_jump_hosts_apply_only_to_their_own_site(tmp_path: Path, memory: str) -> None:
    """SSH and probe connections use the same routes."""
    text = QUANZHOU.read_text(encoding="utf-8")
    access = "{jump: [ops@gate.example.org, ops@bastion.example.org:2222]}"
    source = tmp_path / "quanzhou.yaml"
    source.write_text(text.replace("\n  donghai:\n", f"\n  donghai:\n    access: {access}\n", 1), encoding="utf-8")
    environ = {"GOVCLOUD_HOME": str(tmp_path / "home"), "XDG_RUNTIME_DIR": memory}

    loaded = open_inventory(source, environ, lambda _: None)
    use_topology_routes(loaded.registry, source, environ, lambda _: None)

    behind = {host.name for host in loaded.registry.hosts if host.site == "donghai"}
    assert {host for host, target in loaded.ssh_targets.items() if target.route} == behind
    route = loaded.ssh_targets["quorum-donghai-1"].route
    assert route
    assert route.jump
    assert route.jump.hosts == ("ops@gate.example.org", "ops@bastion.example.org:2222")
    assert "Include ~/.ssh/config" in route.jump.config.read_text(encoding="utf-8")
    assert {host.name for host in loaded.registry.hosts if is_forwarded(host.address)} == behind
    use_topology_routes(quanzhou(), QUANZHOU, environ, lambda _: None)
    assert not any(is_forwarded(host.address) for host in loaded.registry.hosts)


def test_floating_ips_are_read_from_the_stack_outputs(tmp_path: Path, memory: str) -> None:
    """A host without one is left out."""
    hosts = quanzhou()
    host = hosts.by_name["quorum-anxi-1"]
    server = {"name": host.name, "id": "id-1", "address": host.address, "entrance": "198.51.100.9"}
    other = {
        **server,
        "name": "quorum-donghai-1",
        "address": hosts.by_name["quorum-donghai-1"].address,
        "entrance": None,
    }

    def outputs(stack: str) -> dict[str, object]:
        return {"servers": [server, other]} if host.department in stack else {}

    assert read_deployed_resources(hosts, outputs).floating_ips == {"quorum-anxi-1": "198.51.100.9"}


def test_state_directory_path_with_spaces_is_refused(tmp_path: Path, memory: str) -> None:
    """Ssh would read it as two paths."""
    with pytest.raises(InputInvalid) as caught:
        load_inventory(tmp_path / "my home", memory)
    assert caught.value.code == "ssh-path-unsupported"
