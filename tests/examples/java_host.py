"""What an application's host gives a Java program: its files, and local ports to a real MySQL member and cache."""

import json
import select
import socket
import socketserver
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from unittest.mock import patch

from playbooks.host.applications import mysql_records
from playbooks.host.applications.databases import open_records
from playbooks.host.applications.files import render_files, write_file
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, HostPaths, Need
from playbooks.host.applications.sql_files import run_sql_files
from playbooks.host.applications.trust_store import TRUST_STORE, build_trust_store
from playbooks.host.mysql.settings import PORT, SETTINGS
from playbooks.host.paths import TLS
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.playbooks.host.applications.hosts import build_settings
from tests.playbooks.host.mysql.mysql_host import MysqlHost, run_mysql_host
from tests.playbooks.host.redis.redis_hosts import PASSWORDS, SESSIONS, run_redis_hosts, wait_for_primary

CACHE_PORT = 16379
SECRETS = {
    "sessions": PASSWORDS[SESSIONS],
    "admin_password": "Admin0123456789abcde",
    "probe_password": "Probe0123456789abcde",
}


class LocalProxy(socketserver.ThreadingTCPServer):
    """Forwards a port. While `is_cut`, it closes old and new connections, as HAProxy does without a backend."""

    daemon_threads, is_cut = True, False

    def __init__(self, port: int, connect: Callable[[], socket.socket]) -> None:
        super().__init__((LOOPBACK, port), socketserver.BaseRequestHandler)
        self._connect = connect
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: socket.socket, _: object) -> None:
        with suppress(OSError), self._connect() as server:
            while not self.is_cut:
                for source in select.select([request, server], [], [], 0.2)[0]:
                    if self.is_cut or not (chunk := source.recv(1 << 20)):
                        return
                    (server if source is request else request).sendall(chunk)

    @contextmanager
    def cut_connections(self) -> Iterator[None]:
        self.is_cut = True
        try:
            yield
        finally:
            self.is_cut = False


@dataclass(frozen=True)
class JavaHost:
    """The servers, and the proxies to them by need."""

    mysql: MysqlHost
    proxies: dict[str, LocalProxy]
    query_cache: Callable[..., object]

    def reset_database(self, name: str, *, generated_keys: bool) -> None:
        path = self.mysql.host.locate_file(SETTINGS)
        document = json.loads(path.read_text())
        next(one for one in document["databases"] if one["name"] == name)["generated_keys"] = generated_keys
        path.write_text(json.dumps(document))
        self.mysql.query_as_root(f"DROP DATABASE {name}")
        self.mysql.run_action("accounts")

    def install_program(
        self, root: Path, files: dict[str, bytes], database: str, sql_files: Sequence[str], port: int = 8080
    ) -> None:
        """Render a program's files below `root`, and run its SQL files. All roots in a folder share their uploads."""
        (uploads := root.with_name("uploads")).mkdir(exist_ok=True)
        needs = [
            Need("db", "database", PORT, database, engine="mysql", user=database, sql_files=sql_files),
            Need("sessions", "cache", CACHE_PORT),
            Need("uploads", "folder", path=str(uploads)),
            *(Need(key, "secret") for key in ("admin_password", "probe_password")),
        ]
        secrets, paths = SECRETS | {"db": f"secret-of-{database}"}, HostPaths(root)
        settings = replace(build_settings(files, port=port), needs=needs, secrets=secrets)
        write_file(store := paths.locate(TRUST_STORE), build_trust_store(AUTHORITY.certificate))
        with patch("playbooks.host.applications.mysql.TRUST_STORE", str(store)):
            for file in render_files(settings):
                write_file(paths.locate(file.path), file.content)
        member = self.mysql.host
        direct = {"LOOPBACK": member.address, "CA_FILE": str(member.locate_file(CA_FILE)), "TIMEOUT_S": 60}
        with patch.multiple(mysql_records, **direct), closing(open_records(settings, "migrations")) as records:
            run_sql_files(records, settings, needs[0], paths)


@contextmanager
def run_java_host() -> Iterator[JavaHost]:
    """Yield the host. The block runs in MySQL's private network, and one thread stays in that of Redis."""
    trust = ssl.create_default_context(cadata=AUTHORITY.certificate)
    trust.maximum_version = ssl.TLSVersion.TLSv1_2  # a later session ticket would look like data to `select`
    with run_redis_hosts() as caches, ThreadPoolExecutor(1) as beside_cache, ExitStack() as stack:
        cache = beside_cache.submit(wait_for_primary, caches, SESSIONS).result()
        mysql = stack.enter_context(run_mysql_host())
        pair = certified(mysql.host.address, LOOPBACK)  # as a deployed host's, it names the address of the proxy
        mysql.host.locate_file(TLS / "host.crt").write_text(pair.certificate)
        mysql.host.locate_file(TLS / "host.key").write_text(pair.key)
        mysql.query_as_root("ALTER INSTANCE RELOAD TLS")

        def connect_cache() -> socket.socket:
            opened = beside_cache.submit(socket.create_connection, (cache.host.address, cache.ports[SESSIONS]))
            return trust.wrap_socket(opened.result(), server_hostname=cache.host.address)

        proxies = {
            "db": LocalProxy(PORT, lambda: socket.create_connection((mysql.host.address, PORT))),
            "sessions": LocalProxy(CACHE_PORT, connect_cache),
        }
        for proxy in proxies.values():
            stack.callback(stack.enter_context(proxy).shutdown)
        yield JavaHost(mysql, proxies, lambda *words: beside_cache.submit(cache.query, SESSIONS, *words).result())
