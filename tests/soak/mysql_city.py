"""A lab city whose load goes to MySQL: its connections, and sysbench."""

import re
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Self

import pymysql

from inventories.application_access import read_connection_details
from inventories.fleet import Host
from tests.inventories.recorded import open_inventory
from tests.soak.city import LabCity
from tests.soak.endpoints import Endpoint, NotAcknowledged
from tests.soak.pgbench import RUN_S, Pgbench
from topology.derived.applications import find_application

APPLICATION, OTHER_APPLICATION = "petitions-archive", "sports-halls"
CLIENT = ("/opt/govcloud/mysql/bin/mysql", "--no-defaults", "--socket=/run/mysql/mysql.sock")
SYSBENCH_ROWS = 20_000
PROGRESS = re.compile(r"\[ \d+s \].* tps: ([\d.]+)")
SILENT_REPORTS = 5


class MysqlSession:
    """A connection with the methods that the checker calls on those to PostgreSQL. They raise NotAcknowledged."""

    def __init__(self, endpoint: Endpoint, timeout_s: float) -> None:
        try:
            self.connection = pymysql.connect(
                host=endpoint.address,
                port=endpoint.port,
                user=endpoint.user,
                password=endpoint.password,
                database=endpoint.database,
                ssl={"ca": str(endpoint.ca_file), "check_hostname": False},
                autocommit=True,
                connect_timeout=min(timeout_s, 5),
                read_timeout=timeout_s,
                write_timeout=timeout_s,
            )
        except (pymysql.Error, OSError) as error:
            raise NotAcknowledged(str(error)) from error

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def execute(self, statement: str) -> list[tuple[Any, ...]]:
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(statement)
                return list(cursor.fetchall())
        except (pymysql.Error, OSError) as error:
            raise NotAcknowledged(str(error)) from error

    def commit(self, statement: str) -> str:
        return str(self.execute(statement)[0][0])

    def close(self) -> None:
        with suppress(pymysql.Error):
            self.connection.close()


class MemberSession(MysqlSession):
    """Reads numbers as root on a member's own host, because a replica admits no client."""

    def __init__(self, run_sql: Callable[[str], str]) -> None:
        self._run_sql = run_sql

    def execute(self, statement: str) -> list[tuple[Any, ...]]:
        return [tuple(map(int, line.split())) for line in self._run_sql(statement).splitlines()]

    def close(self) -> None:
        """It holds no connection."""


@dataclass(frozen=True)
class MysqlEndpoint(Endpoint):
    """A proxy or, with `run_sql`, a member."""

    run_sql: Callable[[str], str] | None = None

    def connect(self) -> Any:
        return MemberSession(self.run_sql) if self.run_sql else MysqlSession(self, 120)

    def connect_timed(self, timeout_s: float) -> Any:
        return MysqlSession(self, timeout_s)


class MysqlCity(LabCity):
    """A running lab city with the application APPLICATION, whose MySQL members admit direct connections."""

    DEFAULT_TOPOLOGY = Path(__file__).parent / "mysql_city.yaml"

    def _find_database(self) -> None:
        loaded = open_inventory(self.path, self.environ, lambda _: None)
        self._login = read_connection_details(loaded, APPLICATION)["db"]
        self.database, self.scope = self._login["name"], self._login["host"].partition(".")[0]
        # With TLS, sysbench insists on these three files in its working directory.
        for name, file in {"cacert": "ca.crt", "client-cert": "host.crt", "client-key": "host.key"}.items():
            text = self.run_on(self.database_hosts[0].name, "cat", f"/etc/govcloud/tls/{file}")
            self._ca_file.with_name(f"{name}.pem").write_text(text)

    @property
    def database_hosts(self) -> tuple[Host, ...]:
        return tuple(host for host in self.fleet.hosts if host.service == self.scope)

    @property
    def backup_hosts(self) -> tuple[str, ...]:
        return tuple(host.name for host in self.fleet.hosts if host.kind == "object-store")

    @property
    def proxies(self) -> tuple[Endpoint, ...]:
        hosts = (host for host in map(self.find_host, self._login["addresses"]) if host.active)
        return tuple(self._build_endpoint(host.name, host.address, self._login["port"]) for host in hosts)

    @property
    def servers(self) -> tuple[Endpoint, ...]:
        return tuple(
            self._build_endpoint(host.name, host.address, 3306, partial(self.run_sql_on, host.name))
            for host in self.database_hosts
        )

    @cached_property
    def other_tenant(self) -> Endpoint | None:
        loaded = open_inventory(self.path, self.environ, lambda _: None)
        if find_application(loaded.registry.cloud, OTHER_APPLICATION) is None:
            return None
        login = read_connection_details(loaded, OTHER_APPLICATION)["db"]
        return replace(self.proxies[0], database=login["name"], user=login["user"], password=login["password"])

    def run_sql_on(self, host: str, statement: str, timeout_s: float = 120.0) -> str:
        return self.run_on(host, *CLIENT, "-BNr", "-e", statement, self.database, timeout_s=timeout_s).strip()

    def _build_endpoint(self, name: str, address: str, port: int, run_sql: Any = None) -> Endpoint:
        login = self.database, self._login["user"], self._login["password"]
        return MysqlEndpoint(name, address, port, *login, self._ca_file, run_sql)


def start_sysbench(endpoint: Endpoint, *argv: str) -> subprocess.Popen[str]:
    folder = endpoint.ca_file.parent
    login = {"user": endpoint.user, "password": endpoint.password, "db": endpoint.database, "ssl": "on"}
    if not (settings := folder / "sysbench.cnf").exists():
        settings.write_text("".join(f"mysql-{key}={value}\n" for key, value in login.items()))
    options = [f"--config-file={settings}", f"--mysql-host={endpoint.address}", f"--mysql-port={endpoint.port}"]
    options += ["--db-ps-mode=disable", f"--table-size={SYSBENCH_ROWS}", "--rand-type=uniform"]
    return subprocess.Popen(
        ["sysbench", "oltp_write_only", *options, *argv],
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def run_sysbench(endpoint: Endpoint, *argv: str) -> str:
    with start_sysbench(endpoint, *argv) as process:
        output = process.communicate(timeout=600)[0]
    assert process.returncode == 0, output
    return output


class Sysbench(Pgbench):
    """Runs sysbench's `oltp_write_only` through each proxy, and starts it again when it has lost its server."""

    def _start(self, proxy: Endpoint) -> subprocess.Popen[str]:
        limits = (f"--threads={self._clients}", f"--rate={round(self._rate)}", f"--time={RUN_S}")
        return start_sysbench(proxy, *limits, "--report-interval=1", "run")

    def _follow(self, proxy: Endpoint, process: subprocess.Popen[str]) -> None:
        """Record progress until the first error or a long silence: sysbench has no timeout of its own."""
        assert process.stdout is not None
        silent = 0
        for line in process.stdout:
            if progress := PROGRESS.match(line):
                self._progress[proxy.name].append((time.monotonic(), tps := float(progress[1])))
                silent = 0 if tps else silent + 1
            if silent == SILENT_REPORTS or line.startswith("FATAL"):
                self.last_error = f"{proxy.name}: {line.strip()}"
                return
