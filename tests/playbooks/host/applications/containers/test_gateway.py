"""Clients without TLS reach real servers that require it. MySQL's cases are with the other tests of its member."""

import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from secrets import token_bytes

import psycopg
import pytest

from govcloud.polling import wait_until
from playbooks.host.applications.settings import Need
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.playbooks.host.applications.containers.gateways import run_gateway
from tests.playbooks.host.database.database_host import Instance, check_as_postgres, relocated_programs

pytestmark = pytest.mark.slow

REDIS = Path("/usr/bin/redis-check-rdb")
"""It is the server if it is called by that name."""


def find_free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.fixture
def ca_file(tmp_path: Path) -> Path:
    (path := tmp_path / "ca.crt").write_text(AUTHORITY.certificate)
    return path


@pytest.fixture(scope="module")
def database() -> Iterator[Need]:
    with relocated_programs() as root:
        server, pair = Instance(root, root / "data", find_free_port()), certified("127.0.0.1")
        check_as_postgres("initdb", "-D", server.data, "-U", "postgres", "-A", "trust", "-N")
        (server.data / "pg_hba.conf").write_text("local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n")
        for name, text in (("server.crt", pair.certificate), ("server.key", pair.key)):
            (server.data / name).touch(0o600)
            (server.data / name).write_text(text)
            shutil.chown(server.data / name, server.data.owner())
        server.configure("listen_addresses = '127.0.0.1'\nssl = on\nfsync = off")
        server.start()
        try:
            server.query("CREATE ROLE desk LOGIN PASSWORD 'right'")
            yield Need("db", "database", server.port, address="db:5432")
        finally:
            server.stop("immediate")


def connect(port: int, password: str = "right", sslmode: str = "disable") -> psycopg.Connection:
    return psycopg.connect(f"host=127.0.0.1 port={port} user=desk dbname=postgres", password=password, sslmode=sslmode)


@pytest.mark.parametrize("sslmode", ["disable", "prefer", "require"])
def test_postgresql_session_is_encrypted_whatever_the_client_asks(database: Need, ca_file: Path, sslmode: str) -> None:
    value = token_bytes(5 << 20)
    with run_gateway(database, "right", ca_file) as port, connect(port, sslmode=sslmode) as session:
        query = "SELECT ssl, %b FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
        assert session.execute(query, [value], binary=True).fetchone() == (True, value)


def test_postgresql_needs_the_gateway_and_the_password(database: Need, ca_file: Path) -> None:
    with pytest.raises(psycopg.OperationalError, match="no encryption"):
        connect(database.port)
    with run_gateway(database, "right", ca_file) as port, pytest.raises(psycopg.Error, match="password authentication"):
        connect(port, "wrong")


def test_postgresql_query_can_be_cancelled(database: Need, ca_file: Path) -> None:
    with run_gateway(database, "right", ca_file) as port, connect(port) as session, ThreadPoolExecutor() as pool:
        sleeping = pool.submit(session.execute, "SELECT pg_sleep(60)")
        assert wait_until(lambda: session.cancel_safe() or sleeping.done(), 30, 0.2)
        assert isinstance(sleeping.exception(), psycopg.errors.QueryCanceled)


def test_a_server_that_is_not_trusted_gets_no_login(database: Need, tmp_path: Path) -> None:
    (other := tmp_path / "other.crt").write_text(certified("elsewhere").certificate)
    with run_gateway(database, "right", other) as port, pytest.raises(psycopg.Error, match="closed the connection"):
        connect(port)


def test_bucket_traffic_flows_both_ways_at_once(ca_file: Path, tmp_path: Path) -> None:
    """More than the sockets' buffers is in flight in each direction."""
    pair, data = certified("127.0.0.1"), b"GET" + token_bytes(30 << 20)
    (pem := tmp_path / "server.pem").write_text(pair.certificate + pair.key)
    (context := ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)).load_cert_chain(pem)

    def echo(listener: socket.socket) -> None:
        with suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as session:
            while chunk := session.recv(1 << 16):
                session.sendall(chunk)

    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        ThreadPoolExecutor() as pool,
        run_gateway(Need("docs", "bucket", listener.getsockname()[1]), "", ca_file) as port,
        socket.create_connection(("127.0.0.1", port), 60) as client,
        client.makefile("rb") as answers,
    ):
        pool.submit(echo, listener)
        pool.submit(client.sendall, data)
        assert answers.read(len(data)) == data


@pytest.mark.skipif(not REDIS.exists(), reason=f"needs {REDIS}: make tools")
def test_cache_client_needs_no_password_but_may_send_it(ca_file: Path, tmp_path: Path) -> None:
    need = Need("cache", "cache", find_free_port())
    argv = ["redis-server", "--bind", "127.0.0.1", "--port", str(need.port), "--requirepass", "right", "--save", ""]

    def ask(port: int, command: bytes) -> bytes:
        with (
            suppress(OSError),
            socket.create_connection(("127.0.0.1", port), 10) as client,
            client.makefile("rb") as file,
        ):
            client.sendall(command + b"\r\n")
            return file.readline()
        return b""

    with subprocess.Popen(argv, executable=REDIS, cwd=tmp_path) as server, run_gateway(need, "right", ca_file) as port:
        try:
            assert wait_until(lambda: ask(need.port, b"PING").startswith(b"-NOAUTH"), 30, 0.1)
            assert [ask(port, one) for one in (b"PING", b"AUTH right")] == [b"+PONG\r\n", b"+OK\r\n"]
        finally:
            server.kill()
