"""SSH and probes through jump hosts, with real sshd processes."""

import json
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from threading import Thread

import dns.message
import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from health.probes import gslb
from health.probes.database import DatabaseLogin, query_row
from health.probes.http_client import ProbeClient
from inventories import jumps
from inventories.ansible import SshTarget, render_script_inventory
from inventories.connections import HostRoute, resolve_endpoint, set_routes
from inventories.derive import Inventory
from inventories.jumps import JumpChain, connect_jump_chain, write_jump_config
from inventories.process_dirs import own_process_dir
from playbooks.controller.readiness import check_readiness
from tests import bastions
from tests.bastions import SERVER, Bastions
from tests.dr_drills.pretence import KEYS, _build_dns_reply, _wrap_in_tls, certified, serving
from tests.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def jump_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bastions]:
    """Return two jump hosts and a server behind them."""
    with bastions.raised(tmp_path_factory.mktemp("bastions")) as started_hosts:
        yield started_hosts


@pytest.fixture
def runtime_dir(jump_hosts: Bastions, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Return a tmpfs directory for ssh's sockets, and replace the operator's ssh configuration with the test's."""
    monkeypatch.setattr(jumps, "USER_SSH_CONFIGS", (str(jump_hosts.folder / "config"),))
    jump_hosts.know("first", "second")
    folder = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))
    yield folder
    bastions.end_connections(folder)
    shutil.rmtree(folder)


def ssh_target(jump_hosts: Bastions, route: HostRoute | None, server_key: str = "server") -> SshTarget:
    """Return the SSH target for the server."""
    known = jump_hosts.folder / f"known-{server_key}"
    known.write_text(f"{SERVER} {jump_hosts.host_key(server_key)}\n", encoding="utf-8")
    return SshTarget(jump_hosts.key, known, "id", "admin", route)


def ssh_error(jump_hosts: Bastions, target: SshTarget) -> str:
    """Return why SSH to the server fails, or an empty string if it succeeds."""
    failure = check_readiness({"db-1": (SERVER, target)}, {}, threading.Event()).get("db-1")
    return failure.what.en if failure else ""


def test_ssh_reaches_the_server_through_two_jump_hosts(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """The server is unreachable without them."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))

    assert ssh_error(jump_hosts, ssh_target(jump_hosts, HostRoute(SERVER, jump))) == ""
    assert ssh_error(jump_hosts, ssh_target(jump_hosts, None))


def test_ssh_through_jump_hosts_verifies_the_server_key(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """A jump host could otherwise impersonate the server."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))

    assert "Host key verification failed" in ssh_error(
        jump_hosts, ssh_target(jump_hosts, HostRoute(SERVER, jump), "second")
    )


def test_ansible_reaches_the_server_through_jump_hosts(jump_hosts: Bastions, runtime_dir: Path, tmp_path: Path) -> None:
    """It needs nothing but the printed inventory."""
    target = ssh_target(jump_hosts, HostRoute(SERVER, JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))))
    inventory = Inventory((), {"db-1": {"govcloud_address": SERVER}}, {"all_of_it": ("db-1",)})
    (tmp_path / "inventory.json").write_text(
        json.dumps(render_script_inventory(inventory, {"db-1": target})), encoding="utf-8"
    )
    script = tmp_path / "city.sh"
    script.write_text(f"#!/bin/sh\ncat {tmp_path}/inventory.json\n", encoding="utf-8")
    script.chmod(0o755)

    argv = [
        Path(sys.executable).parent / "ansible",
        "-i",
        script,
        "db-1",
        "-m",
        "raw",
        "-a",
        "echo $USER in $(hostname)",
    ]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False, cwd=tmp_path)

    assert "admin in " in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize(("known", "missing"), [((), "127.0.0.1"), (("first",), "127.0.0.2")])
def test_unknown_jump_host_key_names_that_host(
    jump_hosts: Bastions, runtime_dir: Path, known: tuple[str, ...], missing: str
) -> None:
    """The operator's known_hosts decides, and the fix shows how to accept the key."""
    jump_hosts.know(*known)

    with pytest.raises(OutsideFailed, match=rf"\[{missing}\]:\d+") as caught:
        connect_jump_chain(JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir)))
    assert caught.value.code == "jump-host-key-unknown"
    assert f"ssh://ops@{missing}:" in caught.value.fix.en


def test_closed_jump_host_port_is_reported(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """The error is that of the failed hop, not of the one behind it."""
    dead = JumpChain(("ops@127.0.0.1:9", jump_hosts.jumps[1]), write_jump_config(runtime_dir))

    with pytest.raises(OutsideFailed, match="port 9: Connection refused") as caught:
        connect_jump_chain(dead)
    assert caught.value.code == "jump-connection-failed"


def test_second_connect_reuses_the_jump_connection(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """There is one login per jump host, however many servers are reached."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))
    connect_jump_chain(jump)
    sockets = [path for path in runtime_dir.iterdir() if path.is_socket()]
    started = time.monotonic()
    connect_jump_chain(jump)
    ssh_error(jump_hosts, ssh_target(jump_hosts, HostRoute(SERVER, jump)))

    assert time.monotonic() - started < 10
    assert [path for path in runtime_dir.iterdir() if path.is_socket()] == sockets
    subprocess.run(jump.ssh_command("-O", "check"), check=True, timeout=10, capture_output=True)


def test_connect_reuses_the_operators_control_connection(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """This supports a jump host that needs a manual login with a one-time password."""
    config = jump_hosts.folder / "config"
    before = config.read_text(encoding="utf-8")
    kept = f"Host 127.0.0.1\nControlPath {runtime_dir}/mine-%p\n"
    locked = re.sub("IdentityFile .*", "IdentitiesOnly yes\nIdentityFile /none", before) + kept
    first = JumpChain(jump_hosts.jumps[:1], write_jump_config(runtime_dir))
    by_hand = (
        "ssh",
        "-F",
        config,
        "-i",
        jump_hosts.key,
        "-o",
        "ControlMaster=yes",
        "-fN",
        f"ssh://{jump_hosts.jumps[0]}",
    )
    try:
        config.write_text(locked, encoding="utf-8")
        with pytest.raises(OutsideFailed, match="Permission denied"):
            connect_jump_chain(first)
        subprocess.run(by_hand, check=True, timeout=20, capture_output=True)

        connect_jump_chain(first)
    finally:
        config.write_text(before, encoding="utf-8")


@pytest.fixture
def routed(jump_hosts: Bastions, runtime_dir: Path) -> Iterator[JumpChain]:
    """Route all connections from this process to the server through the jump hosts."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))
    set_routes({SERVER: HostRoute(SERVER, jump)}, own_process_dir(runtime_dir))
    yield jump
    set_routes({}, runtime_dir)


@pytest.mark.parametrize("names", [(SERVER,), ("db-2", "127.0.0.11")])
def test_https_through_jump_hosts_verifies_the_server_certificate(
    jump_hosts: Bastions, routed: JumpChain, names: tuple[str, ...]
) -> None:
    """The certificate must cover the server's address, although the client connects to a forwarded port."""
    with jump_hosts.inside():
        served = serving(lambda *_: (200, {"well": True}), certified(*names), address=SERVER)
        port = served.__enter__()
    try:
        if names == (SERVER,):
            assert ProbeClient(KEYS, 10).get(f"https://{SERVER}:{port}/").parse_json() == {"well": True}
        else:
            with pytest.raises(NoAnswer) as caught:
                ProbeClient(KEYS, 10).get(f"https://{SERVER}:{port}/")
            assert caught.value.code == "probe-tls-failed"
    finally:
        served.__exit__(None, None, None)


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_closed_port_behind_jump_hosts_is_reported_as_refused(
    jump_hosts: Bastions, routed: JumpChain, scheme: str
) -> None:
    """Ssh always accepts the local connection, so the refusal is read from its log."""
    with pytest.raises(NoAnswer, match="connect failed: Connection refused") as caught:
        ProbeClient(KEYS, 10).get(f"{scheme}://{SERVER}:9/")
    assert caught.value.code == "forward-target-unreachable"

    assert caught.value.is_refused


def test_closed_connection_behind_jump_hosts_is_not_reported_as_refused(
    jump_hosts: Bastions, routed: JumpChain
) -> None:
    """An earlier refusal on the same port does not count."""
    with jump_hosts.inside():
        port = free_port(SERVER)
    with pytest.raises(NoAnswer) as first:
        ProbeClient(KEYS, 10).get(f"http://{SERVER}:{port}/")
    with jump_hosts.inside():
        listener = socket.create_server((SERVER, port))
    with listener:
        Thread(target=hang_up, args=(listener,), daemon=True).start()
        with pytest.raises(NoAnswer) as second:
            ProbeClient(KEYS, 10).get(f"http://{SERVER}:{port}/")
        assert second.value.code == "forward-target-unreachable"

    assert (first.value.is_refused, second.value.is_refused) == (True, False)


def hang_up(listener: socket.socket) -> None:
    """Accept one connection and close it."""
    listener.accept()[0].close()


def test_database_query_through_jump_hosts_uses_tls(jump_hosts: Bastions, routed: JumpChain) -> None:
    """PostgreSQL's own error arrives, so the certificate was accepted for the server's address."""
    with jump_hosts.inside():
        listener = socket.create_server((SERVER, 0))
    with listener:
        Thread(target=refuse_logins, args=(listener,), daemon=True).start()
        with pytest.raises(NoAnswer, match="nobody may log in"):
            query_row(DatabaseLogin(SERVER, "db", "user", listener.getsockname()[1]), KEYS, "SELECT 1", [], 10)


def refuse_logins(listener: socket.socket) -> None:
    """Accept one PostgreSQL connection over TLS and reject its login."""
    plain, _ = listener.accept()
    plain.recv(8)
    plain.sendall(b"S")
    with _wrap_in_tls(plain, certified(SERVER), client=False) as connection:
        connection.recv(4096)
        fields = b"SFATAL\0VFATAL\0C28000\0Mnobody may log in\0\0"
        connection.sendall(b"E" + (len(fields) + 4).to_bytes(4) + fields)


def test_dns_query_through_jump_hosts_uses_tcp(
    jump_hosts: Bastions, routed: JumpChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Ssh cannot forward UDP."""
    with jump_hosts.inside():
        listener = socket.create_server((SERVER, 0))
    monkeypatch.setattr(gslb, "PORT", listener.getsockname()[1])

    def answer() -> None:
        connection, _ = listener.accept()
        with connection:
            question = dns.message.from_wire(connection.recv(4096)[2:])
            reply = _build_dns_reply(question, {"permits.city": ["10.0.0.7"]}, 5)
            connection.sendall(len(reply).to_bytes(2) + reply)

    with listener:
        Thread(target=answer, daemon=True).start()
        assert gslb.resolve_name(SERVER, "permits.city", 10).addresses == ("10.0.0.7",)


def test_forwards_of_a_killed_command_are_removed(jump_hosts: Bastions, runtime_dir: Path) -> None:
    """No port or file remains, although the connection to the jump host stays open."""
    jump = JumpChain(jump_hosts.jumps, write_jump_config(runtime_dir))
    program = (
        "import os, sys; from pathlib import Path; from inventories.connections import *;"
        "from inventories.jumps import JumpChain; from inventories.process_dirs import own_process_dir;"
        f"folder = Path(sys.argv[1]); jump = JumpChain({jump.hosts!r}, folder / 'ssh_config');"
        f"set_routes({{'{SERVER}': HostRoute('{SERVER}', jump)}}, own_process_dir(folder));"
        f"print(resolve_endpoint('{SERVER}', 22).port, flush=True); os.kill(os.getpid(), 9)"
    )
    done = subprocess.run(
        [sys.executable, "-c", program, runtime_dir], capture_output=True, text=True, timeout=60, check=False
    )
    port = int(done.stdout)
    until = time.monotonic() + 10
    while (listens(port) or list(runtime_dir.glob("of-*"))) and time.monotonic() < until:
        time.sleep(0.05)

    assert not listens(port)
    assert not list(runtime_dir.glob("of-*"))
    subprocess.run(jump.ssh_command("-O", "check"), check=True, timeout=10, capture_output=True)


def listens(port: int) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


def test_forward_is_recreated_after_the_jump_connection_is_lost(
    jump_hosts: Bastions, routed: JumpChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A drill may last longer than the connection to a jump host."""
    monkeypatch.setattr("inventories.connections.CHECK_INTERVAL_S", 0)
    before = resolve_endpoint(SERVER, 22)
    subprocess.run(routed.ssh_command("-O", "exit"), check=True, timeout=10, capture_output=True)

    after = resolve_endpoint(SERVER, 22)
    assert before.forwarded
    assert listens(after.port)
