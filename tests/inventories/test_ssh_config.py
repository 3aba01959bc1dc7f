"""SSH configurations as operators write them, with the real ssh and real sshd processes."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from threading import Event

import pytest

from govcloud.errors import InputInvalid, OutsideFailed
from inventories import jumps
from inventories.ansible import SshTarget, render_static_inventory
from inventories.connections import HostRoute, resolve_endpoint, set_routes
from inventories.derive import Inventory
from inventories.jumps import (
    JumpChain,
    connect_jump_chain,
    require_forwarding,
    require_valid_jump_settings,
    write_jump_config,
)
from inventories.process_dirs import own_process_dir
from inventories.ssh_config import read_ssh_settings, require_valid_ssh_config
from playbooks.controller.connections import SshConnection, build_ssh_command
from playbooks.controller.readiness import check_readiness, ssh_command
from tests import bastions
from tests.bastions import SECOND, SECOND_PORT, SERVER, Bastions
from tests.inventories.test_jumps import ssh_error, ssh_target

pytestmark = pytest.mark.slow

ALIASES = ("gate", "Inner_1")
INTERACTIVE_CONFIG = """\
IgnoreUnknown UseKeychain
Host gate
  HostName 127.0.0.1
  Port {port}
  User ops
  PubkeyAuthentication yes
Host Inner_1
  HostName {second}
  Port {second_port}
  User ops
  PubkeyAuthentication yes
  ControlPath {control_path}
Host *
  UseKeychain yes
  RemoteCommand tmux new -A
  RequestTTY force
  SessionType none
  StdinNull yes
  ForkAfterAuthentication yes
  LocalForward 127.0.0.1:{busy_port} 127.0.0.1:9
  ExitOnForwardFailure yes
  ControlMaster yes
  ControlPersist no
  PermitLocalCommand yes
  LocalCommand echo hello
  ForwardAgent yes
  AddKeysToAgent yes
  PubkeyAuthentication no
  Port 2222
  LogLevel QUIET
"""


@pytest.fixture(scope="module")
def jump_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bastions]:
    with bastions.raised(tmp_path_factory.mktemp("bastions")) as started:
        yield started


@pytest.fixture
def config(jump_hosts: Bastions, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the file that ssh reads as the operator's configuration, with and without jump hosts."""
    path, wrapper = tmp_path / "config", tmp_path / "bin" / "ssh"
    shutil.copy(jump_hosts.folder / "config", path)
    wrapper.parent.mkdir()
    wrapper.write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {path} "$@"\n')  # a later -F wins
    wrapper.chmod(0o755)
    monkeypatch.setenv("PATH", f"{wrapper.parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setattr(jumps, "USER_SSH_CONFIGS", (str(path),))
    return path


@pytest.fixture
def runtime_dir() -> Iterator[Path]:
    folder = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))
    yield folder
    set_routes({}, folder)
    bastions.end_connections(folder)
    shutil.rmtree(folder)


@pytest.fixture
def busy_port() -> Iterator[int]:
    """Return the port of the operator's own LocalForward, which another session already listens on."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


def write_interactive_config(config: Path, jump_hosts: Bastions, busy_port: int, control_path: str = "none") -> None:
    port = jump_hosts.jumps[0].rpartition(":")[2]
    values = {"port": port, "second": SECOND, "second_port": SECOND_PORT, "control_path": control_path}
    config.write_text(config.read_text() + INTERACTIVE_CONFIG.format(busy_port=busy_port, **values))


def assert_commands_run(target: SshTarget) -> None:
    """Check the readiness probe, and the connection that drills and `recover` use."""
    assert check_readiness({"db-1": (SERVER, target)}, {"db-1": 60}, Event()) == {}
    as_root = SshTarget(target.key, target.known_hosts, user="root", route=target.route)
    connection = SshConnection("db-1", build_ssh_command(SERVER, as_root))
    try:
        assert connection.run(["cat"], 30, "a\nb") == "a\nb"
    finally:
        connection.close()


def test_direct_login_overrides_interactive_settings(jump_hosts: Bastions, config: Path, busy_port: int) -> None:
    """Plain ssh cannot run a command with this configuration, and the server never gets the operator's agent."""
    write_interactive_config(config, jump_hosts, busy_port)
    target = ssh_target(jump_hosts, None)

    with jump_hosts.inside():
        assert jumps.run_ssh(("ssh", SERVER, "true")) is not None
        assert_commands_run(target)
    settings = read_ssh_settings(ssh_command(SERVER, target)).values
    assert (settings["forwardagent"], settings["addkeystoagent"]) == ("no", "false")


@pytest.mark.parametrize("control_path", ["none", "{}/mine-%%-%h"])
def test_aliases_with_interactive_settings_work_as_jump_hosts(
    jump_hosts: Bastions, config: Path, runtime_dir: Path, busy_port: int, control_path: str
) -> None:
    """Commands run, and the port forwards of `status` reach the server."""
    write_interactive_config(config, jump_hosts, busy_port, control_path.format(runtime_dir))
    jump = JumpChain(ALIASES, write_jump_config(runtime_dir))
    require_valid_jump_settings(jump)
    set_routes({SERVER: HostRoute(SERVER, jump)}, own_process_dir(runtime_dir))

    endpoint = resolve_endpoint(SERVER, 22)
    with socket.create_connection((endpoint.host, endpoint.port), 30) as connection:
        assert connection.recv(4) == b"SSH-"
    require_forwarding(jump, SERVER)
    assert_commands_run(ssh_target(jump_hosts, HostRoute(SERVER, jump)))


def test_ansible_overrides_interactive_settings(
    jump_hosts: Bastions, config: Path, runtime_dir: Path, busy_port: int, tmp_path: Path
) -> None:
    """It needs nothing but the inventory."""
    write_interactive_config(config, jump_hosts, busy_port)
    target = ssh_target(jump_hosts, HostRoute(SERVER, JumpChain(ALIASES, write_jump_config(runtime_dir))))
    inventory = Inventory((), {"db-1": {"govcloud_address": SERVER}}, {"all_of_it": ("db-1",)})
    (tmp_path / "hosts.json").write_text(json.dumps(render_static_inventory(inventory, {"db-1": target})))
    argv = [Path(sys.executable).with_name("ansible"), "-i", "hosts.json", "db-1", "-m", "raw", "-a", "echo I am $USER"]
    environ = {**os.environ, "ANSIBLE_SSH_CONTROL_PATH_DIR": str(runtime_dir)}

    done = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False, cwd=tmp_path, env=environ)

    assert "I am admin" in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("UseKeychain yes", "usekeychain"),
        ("Port twenty", "twenty"),
        ("IdentityFile", "argument"),
        ('ProxyJump "gate', "quotes"),
        ("ControlPath ${MY_SOCKETS}/%C", "MY_SOCKETS"),
        ("ControlPath /tmp/%z", "%z"),
    ],
)
def test_broken_line_is_reported_with_file_line_and_cause(
    config: Path, runtime_dir: Path, line: str, cause: str
) -> None:
    """The line is in an included file, after one that ssh only warns about."""
    included = config.with_name("more")
    included.write_text(f"RSAAuthentication yes\n{line}\n")
    config.write_text(f"Include {included}\n")
    jump = JumpChain(("gate",), write_jump_config(runtime_dir))

    for check in (require_valid_ssh_config, lambda: require_valid_jump_settings(jump)):
        with pytest.raises(InputInvalid, match=cause) as caught:
            check()
        assert (caught.value.code, caught.value.where) == ("ssh-config-invalid", f"{included}:2")


def test_config_that_others_can_write_is_reported(config: Path, runtime_dir: Path) -> None:
    """Ssh refuses to read it."""
    config.chmod(0o666)
    with pytest.raises(InputInvalid) as caught:
        require_valid_jump_settings(JumpChain(("gate",), write_jump_config(runtime_dir)))
    assert caught.value.where == str(config)


def test_missing_socket_directory_is_reported_at_the_line_that_applies(config: Path, runtime_dir: Path) -> None:
    """The same keyword for another host is not blamed."""
    config.write_text(f"Host other\n  ControlPath none\nHost gate\n  ControlPath {runtime_dir}/gone/%C\n")
    with pytest.raises(InputInvalid) as caught:
        require_valid_jump_settings(JumpChain(("gate",), write_jump_config(runtime_dir)))
    assert caught.value.where == f"{config}:4"


def test_discarded_host_keys_are_reported_with_their_line(
    jump_hosts: Bastions, config: Path, runtime_dir: Path
) -> None:
    """Accepting the key by hand would not help."""
    config.write_text("GlobalKnownHostsFile /dev/null\nUserKnownHostsFile /dev/null\n")
    with pytest.raises(OutsideFailed, match=f"{config}:2") as caught:
        connect_jump_chain(JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir)))
    assert caught.value.code == "jump-host-key-unknown"


@pytest.mark.usefixtures("config")
@pytest.mark.parametrize(
    ("host", "setting"), [("first", "AllowTcpForwarding no"), ("second", "PermitOpen 127.0.0.99:22")]
)
def test_jump_host_that_forbids_forwarding_is_named(
    jump_hosts: Bastions, runtime_dir: Path, host: str, setting: str
) -> None:
    """It is found at any position in the chain."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))

    def connect() -> None:
        connect_jump_chain(jump)
        require_forwarding(jump, SERVER)

    with jump_hosts.configured(host, setting), pytest.raises(OutsideFailed) as caught:
        connect()
    assert caught.value.code == "jump-forwarding-prohibited"
    assert jump_hosts.jumps[host == "second"] in caught.value.what.en


@pytest.mark.usefixtures("config")
def test_jump_host_that_only_forwards_is_usable(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """It gives no shell, also to a second command, and the server behind it need not exist yet."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))
    with jump_hosts.configured("second", "ForceCommand /bin/false"):
        connect_jump_chain(jump)
        connect_jump_chain(jump)
        require_forwarding(jump, "127.0.0.11")
        assert ssh_error(jump_hosts, ssh_target(jump_hosts, HostRoute(SERVER, jump))) == ""
