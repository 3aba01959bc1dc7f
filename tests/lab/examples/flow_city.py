"""A deployed example, with an external PostgreSQL server on the operator's workstation at the DR site."""

import secrets
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from pathlib import Path
from threading import Event
from typing import Any

import psycopg
import yaml

from lab.namespaces import in_namespace
from tests.lab.application_city import ApplicationCity, QuotingDumper
from tests.lab.examples.profiles import open_example
from tests.lab.serve.approvers import create_approvers
from tests.playbooks.host.database.database_host import Instance, check_as_postgres, relocated_programs

Connector = Callable[[], psycopg.Connection]


class FlowCity(ApplicationCity):
    outside: Instance

    def start_external_server(self, root: Path) -> None:
        """Start the external system `outside`, declare it and store its password. Its applications log in as `app`."""
        site, password = self.sites[-1], secrets.token_hex(16)
        address, self.outside = site.seat_addresses.outside.ip, Instance(root, root / "data", 5432)
        data = self.outside.data
        check_as_postgres("initdb", "-D", data, "-U", "postgres", "-E", "UTF8", "-N")
        files = ("-keyout", data / "server.key", "-out", data / "server.crt")
        check_as_postgres("openssl", "req", "-x509", "-nodes", "-subj", "/CN=outside", *files)
        (data / "pg_hba.conf").write_text("local all all trust\nhostssl all flows 10.0.0.0/8 scram-sha-256\n")
        self.outside.configure(
            f"listen_addresses = '{address}'\nssl = on\nwal_level = logical\nmax_slot_wal_keep_size = 1GB"
        )
        with in_namespace(site.seat):
            self.outside.start()
        self.outside.query(
            f"CREATE ROLE app LOGIN; CREATE ROLE flows LOGIN REPLICATION IN ROLE app PASSWORD '{password}'",
            "ALTER ROLE flows SET session_replication_role = replica",
        )
        server = {"hosts": [str(address)], "user": "flows"}
        self.declare(external_systems={"outside": {"networks": [f"{address}/32"], "postgresql": server}})
        (self.scratch / "password").write_text(password)
        self.run("flow password", "outside", "--from-file", self.scratch / "password")

    def declare(self, **sections: Any) -> None:
        document = yaml.safe_load(self.path.read_text(encoding="utf-8")) | sections
        self.path.write_text(yaml.dump(document, Dumper=QuotingDumper, sort_keys=False), encoding="utf-8")

    def connect_outside(self, database: str) -> psycopg.Connection:
        return psycopg.connect(self.outside.conninfo, dbname=database, user="app", autocommit=True)

    def read_flows(self) -> dict[str, dict[str, Any]]:
        things = self.run("status", "--json", expect=None).document["things"]
        return {name: flow["facts"] for name, flow in things["data-flow"].items()}

    def approve(self, command: str, *options: str) -> tuple[str, Path]:
        """Check that a command is refused without a second person, and return the option with their approval."""
        plan, file = self.run(command, *options, "--json", expect=4).document["plan_sha256"], self.scratch / "approval"
        file.unlink(missing_ok=True)
        self.run("approve", "--plan", plan, "--as", "li.na", "--key", self.approver_key, "--output", file)
        return "--approval", file

    @cached_property
    def approver_key(self) -> Path:
        return create_approvers(self.scratch, self.path, ["li.na"])["li.na"]


@contextmanager
def open_flow_city(example: str) -> Iterator[FlowCity]:
    with ExitStack() as stack:
        lab = stack.enter_context(open_example(example))
        city, root = FlowCity(lab.path, lab.environ, lab.scratch), stack.enter_context(relocated_programs())
        stack.callback(lambda: city.outside.stop("immediate"))
        city.start_external_server(root)
        yield city


@contextmanager
def keep_writing(statement: str, *connectors: Connector, pause_s: float = 0.1) -> Iterator[list[tuple[Any, float]]]:
    """Repeat an INSERT on whichever database accepts it; yield each returned value with its time."""
    acknowledged, stop = [], Event()

    def write(connect: Connector) -> None:
        while not stop.wait(0.3):
            with suppress(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction), connect() as connection:
                while not stop.wait(pause_s):
                    acknowledged.append((connection.execute(statement).fetchone()[0], time.monotonic()))

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, connect) for connect in connectors]
        try:
            yield acknowledged
        finally:
            stop.set()
    for writer in writers:
        writer.result()
