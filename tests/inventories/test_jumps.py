"""Hosts behind jump hosts are entered and asked through them, with real sshd processes."""

from __future__ import annotations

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
from tests.dr_drills.pretence import KEYS, _guarded, _reply, certified, serving
from tests.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def there(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bastions]:
    """Return two jump hosts and a server behind them."""
    with bastions.raised(tmp_path_factory.mktemp("bastions")) as made:
        yield made


@pytest.fixture
def place(there: Bastions, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Return a folder in memory for ssh's sockets; the operator's own settings are those of the test."""
    monkeypatch.setattr(jumps, "USER_SSH_CONFIGS", (str(there.folder / "config"),))
    there.know("first", "second")
    folder = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))
    yield folder
    bastions.end_connections(folder)
    shutil.rmtree(folder)


def door(there: Bastions, way: HostRoute | None, server_key: str = "server") -> SshTarget:
    """Return how the server is entered."""
    known = there.folder / f"known-{server_key}"
    known.write_text(f"{SERVER} {there.host_key(server_key)}\n", encoding="utf-8")
    return SshTarget(there.key, known, "id", "admin", way)


def why(there: Bastions, entered: SshTarget) -> str:
    """Return why the server cannot be entered, empty when it can."""
    failure = check_readiness({"db-1": (SERVER, entered)}, {}, threading.Event()).get("db-1")
    return failure.what.en if failure else ""


def test_reach_through_two_jump_hosts_enters_the_server(there: Bastions, place: Path) -> None:
    """And there is no other way to it."""
    jump = JumpChain(there.jumps, write_jump_config(place))

    assert why(there, door(there, HostRoute(SERVER, jump))) == ""
    assert why(there, door(there, None))


def test_reach_through_jump_hosts_still_checks_the_key_of_the_server(there: Bastions, place: Path) -> None:
    """Who passes the connection on could answer it himself."""
    jump = JumpChain(there.jumps, write_jump_config(place))

    assert "Host key verification failed" in why(there, door(there, HostRoute(SERVER, jump), "second"))


def test_ansible_enters_the_server_through_jump_hosts(there: Bastions, place: Path, tmp_path: Path) -> None:
    """With nothing but the inventory as it is printed."""
    entered = door(there, HostRoute(SERVER, JumpChain(there.jumps, write_jump_config(place))))
    inventory = Inventory((), {"db-1": {"govcloud_address": SERVER}}, {"all_of_it": ("db-1",)})
    (tmp_path / "inventory.json").write_text(
        json.dumps(render_script_inventory(inventory, {"db-1": entered})), encoding="utf-8"
    )
    script = tmp_path / "city.sh"
    script.write_text(f"#!/bin/sh\ncat {tmp_path}/inventory.json\n", encoding="utf-8")
    script.chmod(0o755)

    words = [
        Path(sys.executable).parent / "ansible",
        "-i",
        script,
        "db-1",
        "-m",
        "raw",
        "-a",
        "echo $USER in $(hostname)",
    ]
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False, cwd=tmp_path)

    assert "admin in " in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize(("known", "missing"), [((), "127.0.0.1"), (("first",), "127.0.0.2")])
def test_open_jump_with_an_unknown_key_names_the_host(
    there: Bastions, place: Path, known: tuple[str, ...], missing: str
) -> None:
    """The operator's known_hosts decides, and he is told which key it lacks and how to accept it."""
    there.know(*known)

    with pytest.raises(OutsideFailed, match=rf"jump host \[{missing}\]:\d+ is not in your known_hosts") as caught:
        connect_jump_chain(JumpChain(there.jumps, write_jump_config(place)))
    assert f"ssh://ops@{missing}:" in caught.value.fix.en


def test_open_jump_where_nobody_listens_says_so(there: Bastions, place: Path) -> None:
    """The reason is that of the hop that failed, not that of the one behind it."""
    dead = JumpChain(("ops@127.0.0.1:9", there.jumps[1]), write_jump_config(place))

    with pytest.raises(OutsideFailed, match="port 9: Connection refused"):
        connect_jump_chain(dead)


def test_open_jump_again_takes_the_connection_that_is_there(there: Bastions, place: Path) -> None:
    """One login at each jump host, however many servers are entered."""
    jump = JumpChain(there.jumps, write_jump_config(place))
    connect_jump_chain(jump)
    sockets = [path for path in place.iterdir() if path.is_socket()]
    began = time.monotonic()
    connect_jump_chain(jump)
    why(there, door(there, HostRoute(SERVER, jump)))

    assert time.monotonic() - began < 10
    assert [path for path in place.iterdir() if path.is_socket()] == sockets
    subprocess.run(jump.ssh_command("-O", "check"), check=True, timeout=10, capture_output=True)


def test_open_jump_takes_a_connection_that_the_operator_keeps(there: Bastions, place: Path) -> None:
    """A jump host that asks for a one-time password is entered by hand, once; no key opens it."""
    config = there.folder / "config"
    before = config.read_text(encoding="utf-8")
    kept = f"Host 127.0.0.1\nControlPath {place}/mine-%p\n"
    locked = re.sub("IdentityFile .*", "IdentitiesOnly yes\nIdentityFile /none", before) + kept
    first = JumpChain(there.jumps[:1], write_jump_config(place))
    by_hand = ("ssh", "-F", config, "-i", there.key, "-o", "ControlMaster=yes", "-fN", f"ssh://{there.jumps[0]}")
    try:
        config.write_text(locked, encoding="utf-8")
        with pytest.raises(OutsideFailed, match="Permission denied"):
            connect_jump_chain(first)
        subprocess.run(by_hand, check=True, timeout=20, capture_output=True)

        connect_jump_chain(first)
    finally:
        config.write_text(before, encoding="utf-8")


@pytest.fixture
def followed(there: Bastions, place: Path) -> Iterator[JumpChain]:
    """Let everything of this process that asks the server go through the jump hosts."""
    jump = JumpChain(there.jumps, write_jump_config(place))
    set_routes({SERVER: HostRoute(SERVER, jump)}, own_process_dir(place))
    yield jump
    set_routes({}, place)


@pytest.mark.parametrize("names", [(SERVER,), ("db-2", "127.0.0.11")])
def test_web_behind_jump_hosts_checks_the_certificate_of_the_server(
    there: Bastions, followed: JumpChain, names: tuple[str, ...]
) -> None:
    """One for the server's own address is right, though another address is connected to; any other is refused."""
    with there.inside():
        served = serving(lambda *_: (200, {"well": True}), certified(*names), address=SERVER)
        port = served.__enter__()
    try:
        if names == (SERVER,):
            assert ProbeClient(KEYS, 10).get(f"https://{SERVER}:{port}/").parse_json() == {"well": True}
        else:
            with pytest.raises(NoAnswer, match="TLS is refused"):
                ProbeClient(KEYS, 10).get(f"https://{SERVER}:{port}/")
    finally:
        served.__exit__(None, None, None)


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_web_of_a_closed_port_behind_jump_hosts_says_that_it_is_shut(
    there: Bastions, followed: JumpChain, scheme: str
) -> None:
    """Ssh takes the connection in any case; what the last jump host met is in its log."""
    with pytest.raises(NoAnswer, match="behind the jump host: connect failed: Connection refused") as caught:
        ProbeClient(KEYS, 10).get(f"{scheme}://{SERVER}:9/")

    assert caught.value.is_refused


def test_web_of_a_service_that_hangs_up_behind_jump_hosts_is_not_called_shut(
    there: Bastions, followed: JumpChain
) -> None:
    """The same end was refused before; only the last connection counts."""
    with there.inside():
        port = free_port(SERVER)
    with pytest.raises(NoAnswer) as first:
        ProbeClient(KEYS, 10).get(f"http://{SERVER}:{port}/")
    with there.inside():
        door = socket.create_server((SERVER, port))
    with door:
        Thread(target=hang_up, args=(door,), daemon=True).start()
        with pytest.raises(NoAnswer, match="connection was closed") as second:
            ProbeClient(KEYS, 10).get(f"http://{SERVER}:{port}/")

    assert (first.value.is_refused, second.value.is_refused) == (True, False)


def hang_up(door: socket.socket) -> None:
    """Take one connection and end it."""
    door.accept()[0].close()


def test_query_behind_jump_hosts_speaks_tls_with_the_server(there: Bastions, followed: JumpChain) -> None:
    """PostgreSQL's own refusal arrives, so the certificate was accepted for the server's address."""
    with there.inside():
        door = socket.create_server((SERVER, 0))
    with door:
        Thread(target=refuse_logins, args=(door,), daemon=True).start()
        with pytest.raises(NoAnswer, match="nobody may log in"):
            query_row(DatabaseLogin(SERVER, "db", "user", door.getsockname()[1]), KEYS, "SELECT 1", [], 10)


def refuse_logins(door: socket.socket) -> None:
    """Speak PostgreSQL's protocol as far as to refuse one login, over TLS."""
    plain, _ = door.accept()
    plain.recv(8)
    plain.sendall(b"S")
    with _guarded(plain, certified(SERVER), client=False) as line:
        line.recv(4096)
        fields = b"SFATAL\0VFATAL\0C28000\0Mnobody may log in\0\0"
        line.sendall(b"E" + (len(fields) + 4).to_bytes(4) + fields)


def test_resolve_behind_jump_hosts_asks_over_tcp(
    there: Bastions, followed: JumpChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Ssh carries no datagrams, and every name server answers a stream as well."""
    with there.inside():
        door = socket.create_server((SERVER, 0))
    monkeypatch.setattr(gslb, "PORT", door.getsockname()[1])

    def answer() -> None:
        line, _ = door.accept()
        with line:
            question = dns.message.from_wire(line.recv(4096)[2:])
            reply = _reply(question, {"permits.city": ["10.0.0.7"]}, 5)
            line.sendall(len(reply).to_bytes(2) + reply)

    with door:
        Thread(target=answer, daemon=True).start()
        assert gslb.resolve_name(SERVER, "permits.city", 10).addresses == ("10.0.0.7",)


def test_forwards_of_a_killed_command_are_taken_away(there: Bastions, place: Path) -> None:
    """Neither the port nor a file stays, although the connection to the jump host is kept for others."""
    jump = JumpChain(there.jumps, write_jump_config(place))
    program = (
        "import os, sys; from pathlib import Path; from inventories.connections import *; from inventories.jumps import Jump;"
        "from inventories.process_dirs import own_folder; place = Path(sys.argv[1]);"
        f"follow({{'{SERVER}': Way('{SERVER}', Jump({jump.hosts!r}, place / 'ssh_config'))}}, own_folder(place));"
        f"print(end_of('{SERVER}', 22).port, flush=True); os.kill(os.getpid(), 9)"
    )
    done = subprocess.run(
        [sys.executable, "-c", program, place], capture_output=True, text=True, timeout=60, check=False
    )
    port = int(done.stdout)
    until = time.monotonic() + 10
    while (listens(port) or list(place.glob("of-*"))) and time.monotonic() < until:
        time.sleep(0.05)

    assert not listens(port)
    assert not list(place.glob("of-*"))
    subprocess.run(jump.ssh_command("-O", "check"), check=True, timeout=10, capture_output=True)


def listens(port: int) -> bool:
    with socket.socket() as line:
        return line.connect_ex(("127.0.0.1", port)) == 0


def test_end_of_a_host_whose_connection_was_lost_is_made_again(
    there: Bastions, followed: JumpChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A drill goes on for many minutes, and a line to a jump host may not."""
    monkeypatch.setattr("inventories.connections.CHECK_INTERVAL_S", 0)
    before = resolve_endpoint(SERVER, 22)
    subprocess.run(followed.ssh_command("-O", "exit"), check=True, timeout=10, capture_output=True)

    after = resolve_endpoint(SERVER, 22)
    assert before.forwarded
    assert listens(after.port)
