"""A real PostgreSQL server with the databases that a topology's applications need."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import psycopg

from inventories.certificates import create_ca
from inventories.derive import derive_inventory
from playbooks.host.database import patroni_databases, patroni_limits
from tests.dr_drills.workloads.server import Server, running
from tests.inventories import clouds


def build_topology(needs: Mapping[str, Mapping[str, Any]], **service: Any) -> dict[str, Any]:
    """Return a cloud without the demo, with one self-managed application of the department `roads` for each need."""
    data = clouds.topology(permits=None, citizen_db=clouds.service("postgresql", **{"connections": 1000, **service}))
    data["departments"]["roads"]["applications"] = {
        name: {
            "template": "office",
            "tier": "critical",
            "count": 0,
            "needs": {"db": {"database": "citizen-db", **need}},
        }
        for name, need in needs.items()
    }
    return data


def derive_variables(needs: Mapping[str, Mapping[str, Any]], **service: Any) -> dict[str, Any]:
    """Return the Ansible variables of a database host, with each owner's password."""
    variables = dict(derive_inventory(clouds.hosts(build_topology(needs, **service))).variables["citizen-db-east-1"])
    owners = [database["owner"] for database in variables["patroni_databases"]]
    return variables | {"patroni_owners": owners, "patroni_passwords": {owner: f"of {owner}" for owner in owners}}


def build_declaration(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the input of patroni_databases.py."""
    return {key: variables[f"patroni_{key}"] for key in ("databases", "passwords", "connections")}


@dataclass(frozen=True)
class SharedCluster:
    """A server that admits every role to every database from 127.0.0.1, so that only privileges keep them apart."""

    server: Server

    @property
    def conninfo(self) -> str:
        return f"host={self.server.folder} port={self.server.port} user=postgres dbname=postgres"

    def open_admin(self, options: str = patroni_databases.OPTIONS) -> psycopg.Connection[Any]:
        return psycopg.connect(self.conninfo, autocommit=True, options=options)

    def deploy(self, declaration: Mapping[str, Any]) -> list[str]:
        with self.open_admin() as admin:
            return list(patroni_databases.apply_declaration(admin, declaration))

    def run_timer(self) -> dict[str, int]:
        """Check the limits once, and return the metrics by name and labels."""
        with self.open_admin(patroni_limits.OPTIONS) as admin:
            lines = patroni_limits.check_databases(admin, self.server.folder / "horizon").splitlines()
        return {name: int(value) for name, value in (line.split() for line in lines if not line.startswith("#"))}

    def log_in(self, role: str, database: str = "", port: int = 0) -> psycopg.Connection[Any]:
        return psycopg.connect(
            host="127.0.0.1",
            port=port or self.server.port,
            user=role,
            dbname=database or role,
            password=f"of {role}",
            sslmode="require",
            autocommit=True,
            prepare_threshold=None,
        )

    def query(self, role: str, *statements: str) -> Any:
        """Run statements in a new session of an application, and return the first value of the last, if any."""
        with self.log_in(role) as session:
            last = [session.execute(statement.encode()) for statement in statements][-1]
            return (last.fetchone() or [None])[0] if last.description else None


@contextmanager
def shared_cluster() -> Iterator[SharedCluster]:
    with running(create_ca("test", datetime.now(UTC))) as server:
        server.admin("ALTER SYSTEM SET synchronous_standby_names = ''")
        server.admin("SELECT pg_reload_conf()")
        yield SharedCluster(server)
