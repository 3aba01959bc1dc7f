"""Runs `govcloud app load` for PostgreSQL against a real server on this machine. Only SSH is left out."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from unittest.mock import Mock

import pytest

from operations.restore import postgresql_dumps
from operations.restore.dump_files import DumpOptions
from playbooks.host.backup.restore_tables import Server
from tests.operations.restore.local_service import connect_to_server
from tests.operations.restore.test_application_database import OWN, point_tools_at
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from tests.playbooks.host.local_calls import build_service


class DumpLoader:
    """A cluster with applications' databases, into which dumps are loaded."""

    def __init__(self, cluster: SharedCluster, server: Server) -> None:
        self.cluster, self.server = cluster, server
        self.hosts = connect_to_server(server.socket)

    def deploy(self, needs: dict[str, dict]) -> None:
        self.cluster.deploy(build_declaration(derive_variables(needs)))

    def dump(self, database: str, *options: str) -> bytes:
        return subprocess.check_output(["pg_dump", *self.server.address(database), *options], timeout=600)

    def load(self, dump, database: str = OWN, limit: int = 1 << 32, review=print, **options):
        """Return the findings and the change. `options` are those of DumpOptions."""
        service = build_service(self.hosts)
        chunks = (dump[at : at + 50_001] for at in range(0, len(dump), 50_001)) if isinstance(dump, bytes) else dump
        for (kept,) in self.cluster.server.admin("SELECT datname FROM pg_database WHERE datname ~ '_kept_'"):
            self.cluster.server.admin(f"DROP DATABASE {kept} WITH (FORCE)")
        with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
            patch.setattr(postgresql_dumps, "find_size_limit", lambda *_: limit)
            patch.setattr(postgresql_dumps, "require_primary", lambda _: "db-1")
            compared, findings = postgresql_dumps.compare_dump(
                service, database, chunks, report := Mock(changes=[]), stack, DumpOptions(**options)
            )
            assert findings.keys() <= postgresql_dumps.DUMP_FINDINGS.keys()
            review()
            compared.put_back()
        return findings, report.changes[0]


@contextmanager
def open_loader(needs: dict[str, dict]) -> Iterator[DumpLoader]:
    """Yield a cluster with these needs, and with the roles `vendor` and `web` for the sources of dumps."""
    with shared_cluster() as cluster, pytest.MonkeyPatch.context() as patch:
        loader = DumpLoader(cluster, point_tools_at(cluster, patch))
        loader.deploy(needs)
        for role in ("vendor", "web"):
            cluster.server.admin(f"CREATE ROLE {role} LOGIN PASSWORD 'of {role}'")
        yield loader
