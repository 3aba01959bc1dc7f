"""Tests of the PostgreSQL state backend behind PgBouncer and across a failover, with real servers."""

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

import psycopg
import pytest

from govcloud.errors import GovcloudError
from govcloud.polling import wait_until
from stacks.store import lease
from stacks.store.address import open_replica
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import ACCOUNT, DATABASE, PASSWORD, USER, Server, running
from tests.ports import free_port
from tests.stacks.store.operators import Operator

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("fast_backend")]
AS_POSTGRES: dict[str, Any] = {"user": ACCOUNT, "group": ACCOUNT, "extra_groups": []} if os.geteuid() == 0 else {}


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running(certified("127.0.0.1")) as found:
        yield found


@pytest.fixture(autouse=True)
def _set_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PGPASSWORD", PASSWORD)


def format_url(*ports: int) -> str:
    return f"postgresql://{USER}@{','.join(f'127.0.0.1:{port}' for port in ports)}/{DATABASE}"


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def pooling(server: Server) -> Iterator[int]:
    """Yield the port of a PgBouncer in transaction mode, whose clients all share one server connection."""
    program = shutil.copy(shutil.which("pgbouncer") or pytest.skip("needs PgBouncer: make tools"), server.folder)
    port, folder = free_port(), server.folder
    (folder / "users").write_text(f'"{USER}" "{PASSWORD}"\n')
    (folder / "pgbouncer.ini").write_text(
        f"[databases]\n{DATABASE} = host=127.0.0.1 port={server.port}\n"
        f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\npool_mode = transaction\n"
        f"default_pool_size = 1\nauth_type = scram-sha-256\nauth_file = {folder}/users\nserver_tls_sslmode = require\n"
    )
    with subprocess.Popen([program, "-q", folder / "pgbouncer.ini"], cwd="/", **AS_POSTGRES) as pooler:
        try:
            assert wait_until(lambda: is_listening(port), 60, 0.05)
            yield port
        finally:
            pooler.kill()


@contextmanager
def cloning(server: Server) -> Iterator[Server]:
    """Yield a standby that starts from a copy of the server's data."""
    standby = Server(server.folder / "standby", free_port(), server.programs)
    server.stop()
    for argv in (["mkdir", standby.folder], ["cp", "-a", server.folder / "data", standby.folder]):
        subprocess.run(argv, check=True, timeout=120, **AS_POSTGRES)
    with (standby.folder / "data" / "postgresql.conf").open("a") as settings:
        settings.write(f"port = {standby.port}\nunix_socket_directories = '{standby.folder}'\n")
        settings.write(f"primary_conninfo = 'host={server.folder} port={server.port} user={ACCOUNT}'\n")
    with (server.folder / "data" / "pg_hba.conf").open("a") as rules:
        rules.write(f"local replication {ACCOUNT} trust\n")
    (standby.folder / "data" / "standby.signal").touch()
    server.start()
    standby.start()
    try:
        yield standby
    finally:
        standby.stop()


def test_operators_share_state_through_pgbouncer(server: Server, tmp_path: Path) -> None:
    """No start-up option or prepared statement is used, and no setting stays on the pooled connection."""
    with pooling(server) as port:
        li, wang = (Operator(tmp_path / name, {"GOVCLOUD_STORE": format_url(port)}) for name in ("li", "wang"))

        assert [li.work(east="one"), wang.work(west="two"), li.work()] == ["", "", ""]
        assert li.states() == {"east": "one", "west": "two"}
        with psycopg.connect(format_url(port)) as other:
            assert other.execute("SHOW statement_timeout").fetchone() == ("0",)


def test_command_follows_a_failover(tmp_path: Path) -> None:
    """The standby is listed first. It serves reads by itself, and gets the writes once it is the primary."""
    with running(certified("127.0.0.1")) as primary, cloning(primary) as standby:
        settings = {"GOVCLOUD_STORE": format_url(standby.port, primary.port)}
        li, wang = Operator(tmp_path / "li", settings), Operator(tmp_path / "wang", settings)
        output: list[str] = []
        with patch.object(lease, "PUSH_INTERVAL_S", 3600), li.holding(output):
            ((position,),) = primary.admin("SELECT pg_current_wal_flush_lsn()::text")
            assert wait_until(lambda: standby.admin(f"SELECT pg_last_wal_replay_lsn() >= '{position}'")[0][0], 60, 0.05)
            assert open_replica(format_url(standby.port), os.environ).names("keys/")
            primary.become_standby()
            standby.admin("SELECT pg_promote()")
            li.path("east").write_text("after the failover")

        assert (output, wang.work(), wang.states()) == ([], "", {"east": "after the failover"})


@pytest.mark.parametrize(
    ("password", "suffix", "reason"),
    [("very-secret", "", "password authentication failed"), (PASSWORD, "2", "not exist")],
)
def test_refused_login_gives_the_reason_of_the_server(
    password: str, suffix: str, reason: str, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A wrong password or database is not reported as an outage, and the password is not shown."""
    monkeypatch.setenv("PGPASSWORD", password)

    with pytest.raises(GovcloudError) as caught:
        open_replica(format_url(server.port) + suffix, os.environ).read("any")

    assert caught.value.code == "backend-request-rejected"
    assert reason in caught.value.what.en
    assert password not in caught.value.say("en")
