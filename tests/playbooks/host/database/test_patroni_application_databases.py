"""The applications' databases in one real cluster: creation, isolation, connection limits and retirement."""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import islice
from pathlib import Path
from typing import Any

import jinja2
import psycopg
import pytest
import yaml

from govcloud.polling import poll
from playbooks.host.database import patroni_node
from playbooks.host.database.patroni_databases import NameTaken, apply_declaration
from playbooks.host.database.patroni_rest import Refused
from tests.playbooks import role_rendering
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from tests.ports import free_port

pytestmark = pytest.mark.slow
FORTY = {f"app{number}": {"connections": 3} for number in range(40)}
ROLES = [f"roads_{name}_db" for name in FORTY]
FIRST, SECOND = ROLES[:2]


@pytest.fixture
def cluster() -> Iterator[SharedCluster]:
    with shared_cluster() as started:
        yield started


def declare(**needs: dict[str, Any]) -> dict[str, Any]:
    return build_declaration(derive_variables(needs))


def render(template: str, variables: dict[str, Any]) -> str:
    environment = jinja2.Environment(trim_blocks=True, undefined=jinja2.StrictUndefined)
    return environment.from_string(template).render(variables)


def render_client_rules(variables: dict[str, Any]) -> list[str]:
    """Return the lines of the role's pg_hba.conf for clients, whose network is the loopback here."""
    template = (role_rendering.ROLES / "patroni/templates/patroni.yml.j2").read_text()
    section = template[template.index("  pg_hba:") : template.index("  create_replica_methods")]
    rules = yaml.safe_load(render(section, variables | {"patroni_peers": [], "patroni_clients": ["127.0.0.0/8"]}))
    return [rule for rule in rules["pg_hba"] if rule.endswith("127.0.0.0/8 scram-sha-256")]


def admit(cluster: SharedCluster, rules: list[str]) -> None:
    (cluster.server.folder / "data/pg_hba.conf").write_text("\n".join(["local all postgres trust", *rules, ""]))
    loaded = cluster.server.admin("SELECT pg_conf_load_time(), pg_reload_conf()")[0][0]
    cluster.server.wait_until(f"SELECT pg_conf_load_time() > '{loaded}'", True)


def test_forty_databases_cannot_read_each_other(cluster: SharedCluster) -> None:
    """Privileges and pg_hba.conf each keep them apart. Creating them writes less WAL than copying two would."""
    variables = derive_variables(FORTY)
    [(before,)] = cluster.server.admin("SELECT pg_current_wal_lsn()")
    cluster.deploy(build_declaration(variables))

    assert cluster.server.admin(f"SELECT pg_current_wal_lsn() - '{before}' < 8e6") == [(True,)]
    assert cluster.deploy(build_declaration(variables)) == []
    reachable = "SELECT array_agg(datname) FROM pg_database WHERE has_database_privilege(oid, 'connect')"
    for role in [*ROLES, "govcloud_probe"]:
        closed = "AND datallowconn AND datname <> 'permits'"  # the test server's own database is public
        assert cluster.query(role, "CREATE TABLE own AS SELECT 1", f"{reachable} {closed}") == [role]
    for other in (SECOND, "postgres", "template1"):
        with pytest.raises(psycopg.OperationalError, match="permission denied"):
            cluster.log_in(FIRST, other)

    cluster.server.admin(";".join(f"GRANT CONNECT ON DATABASE {name} TO PUBLIC" for name in (*ROLES, "postgres")))
    cluster.log_in(FIRST, SECOND).close()
    admit(cluster, render_client_rules(variables))
    for role, other in zip(ROLES, [*ROLES[1:], "postgres"], strict=True):
        assert cluster.query(role, "TABLE own") == 1
        with pytest.raises(psycopg.OperationalError, match="pg_hba"):
            cluster.log_in(role, other)


def test_monitoring_still_reaches_the_maintenance_database(cluster: SharedCluster) -> None:
    """Its role is created later, and connects by being a member of pg_monitor."""
    cluster.deploy(declare(app0={}))
    cluster.server.admin("CREATE ROLE metrics LOGIN PASSWORD 'of metrics' IN ROLE pg_monitor")

    cluster.log_in("metrics", "postgres").close()


def test_interrupted_creation_is_closed_and_then_finished(cluster: SharedCluster) -> None:
    """The run is cut off after each change, and once between CREATE DATABASE and the revocation."""
    declaration, changes = declare(app0={}, app1={}), ["first"]
    with cluster.open_admin() as admin:
        execute = admin.execute

        def fail_to_revoke(query: Any, *more: Any) -> Any:
            if "allow_connections true" in repr(query):
                raise KeyboardInterrupt
            return execute(query, *more)

        admin.execute = fail_to_revoke  # type: ignore[method-assign,assignment]  # to stop between two statements
        with pytest.raises(KeyboardInterrupt):
            list(apply_declaration(admin, declaration))
    with pytest.raises(psycopg.OperationalError, match="not currently accepting"):
        cluster.log_in(FIRST, "govcloud_probe")

    while changes:
        with cluster.open_admin() as admin:
            changes = list(islice(apply_declaration(admin, declaration), 1))

    assert [cluster.query(role, "SELECT 1") for role in (FIRST, SECOND, "govcloud_probe")] == [1, 1, 1]
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        cluster.log_in(FIRST, "govcloud_probe")


def test_application_that_exhausts_its_connections_stops_no_other(cluster: SharedCluster) -> None:
    """It cannot raise its own limit. Adding a database meanwhile leaves its sessions open."""
    cluster.deploy(declare(app0={"connections": 3}))
    with ExitStack() as stack:
        sessions = [stack.enter_context(cluster.log_in(FIRST)) for _ in range(3)]
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            sessions[0].execute(f"ALTER ROLE {FIRST} CONNECTION LIMIT 99".encode())
        with pytest.raises(psycopg.OperationalError, match="too many connections"):
            cluster.log_in(FIRST)

        cluster.deploy(declare(app0={"connections": 3}, app1={}))
        assert [cluster.query(role, "SELECT 1") for role in (SECOND, "govcloud_probe")] == [1, 1]
        cluster.deploy(declare(app0={"connections": 4}, app1={}))
        assert cluster.query(FIRST, "SELECT 1") == 1
        assert all(session.execute("SELECT 1").fetchone() for session in sessions)


def test_retired_database_keeps_its_data_for_a_new_application(cluster: SharedCluster) -> None:
    """Its role is logged out and cannot log in until a need names the database again."""
    cluster.deploy(declare(app0={}))
    cluster.query(FIRST, "CREATE TABLE cases AS SELECT 7")
    with cluster.log_in(FIRST) as session:
        cluster.deploy(declare())
        with pytest.raises(psycopg.OperationalError):
            session.execute("SELECT pg_sleep(5)")
    with pytest.raises(psycopg.OperationalError, match="not permitted to log in"):
        cluster.log_in(FIRST)

    cluster.deploy(declare(renamed={"name": FIRST}))

    assert cluster.query(FIRST, "TABLE cases") == 7


@pytest.mark.parametrize("by_hand", ["CREATE ROLE taken SUPERUSER", "CREATE DATABASE taken"])
def test_need_never_takes_over_what_was_made_by_hand(cluster: SharedCluster, by_hand: str) -> None:
    """Nothing at all is changed."""
    cluster.server.admin(by_hand)

    with pytest.raises(NameTaken):
        cluster.deploy(declare(app0={}, app1={"name": "taken"}))

    assert cluster.server.admin(f"SELECT to_regrole('{FIRST}')") == [(None,)]


@pytest.mark.skipif(bool(os.geteuid()), reason="the program runs as the user postgres")
def test_node_reports_changes_refusals_and_stalls(cluster: SharedCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """The real program is run, first normally, then with a taken name, then while commits wait for a standby."""
    popen, conninfo = (
        subprocess.Popen,
        f"import runpy; from playbooks.host.database import patroni_limits as p; p.CONNINFO = {cluster.conninfo!r}",
    )
    argv = [
        sys.executable,
        "-c",
        f"{conninfo}; runpy.run_module('playbooks.host.database.patroni_databases', run_name='__main__')",
    ]
    with monkeypatch.context() as patch:
        patch.setattr(subprocess, "Popen", lambda _, **how: popen(argv, **how | {"user": None}))
        patch.setattr(patroni_node, "measure_checkpoint", dict)
        assert f"create database {FIRST}" in patroni_node.create_databases(declare(app0={}), 60)
        with pytest.raises(Refused, match="permits"):
            patroni_node.create_databases(declare(app0={"name": "permits"}), 60)
        cluster.server.admin("ALTER SYSTEM RESET synchronous_standby_names")
        cluster.server.admin("SELECT pg_reload_conf()")
        with pytest.raises(Refused, match="no progress"):
            patroni_node.create_databases(declare(app1={}), 3)


@contextmanager
def run_pooler(cluster: SharedCluster, port: int) -> Iterator[subprocess.Popen[bytes]]:
    account: dict[str, Any] = {} if os.geteuid() else {"user": "postgres", "group": "postgres", "extra_groups": []}
    program = shutil.copy(shutil.which("pgbouncer") or "", cluster.server.folder)
    with subprocess.Popen([program, cluster.server.folder / "pgbouncer.ini"], cwd="/", **account) as pooler:
        try:
            assert any((cluster.server.folder / f".s.PGSQL.{port}").exists() for _ in poll(30, 0.05))
            yield pooler
        finally:
            pooler.kill()


def write_pooler_files(cluster: SharedCluster, port: int, needs: dict[str, Any]) -> None:
    """Deploy the needs, and write the role's PgBouncer files with their paths moved into the server's folder."""
    folder, variables = cluster.server.folder, derive_variables(needs, pooler="session")
    cluster.deploy(build_declaration(variables))
    variables |= {"patroni_clients": ["127.0.0.0/8"], "patroni_address": "127.0.0.1", "patroni_pooler_port": port}
    variables["patroni_postgresql_port"] = cluster.server.port
    for file in yaml.safe_load((role_rendering.ROLES / "patroni/vars/main.yml").read_text())["patroni_pooler_files"][
        1:3
    ]:
        content = file["content"].replace(
            "database, network in patroni_databases | product(patroni_clients)",
            "database in patroni_databases %}{% set network = patroni_clients[0]",
        )
        (folder / Path(file["path"]).name).write_text(render(content, variables))
    settings = render(
        (role_rendering.ROLES / "patroni/templates/pgbouncer.ini.j2").read_text().split("\n", 2)[2], variables
    )
    for path in ("/etc/govcloud/tls/host", "/etc/govcloud/tls/ca"):
        settings = settings.replace(path, f"{folder}/data/server")
    for path in ("/etc/pgbouncer", "/var/run/postgresql"):
        settings = settings.replace(path, str(folder))
    (folder / "pgbouncer.ini").write_text(f"{settings}\nquery_wait_timeout = 1\n")


@pytest.mark.skipif(not shutil.which("pgbouncer"), reason="needs PgBouncer: make tools")
def test_pooler_keeps_applications_apart_and_takes_new_ones(cluster: SharedCluster) -> None:
    """A full pool delays no other application, and a reload admits a new database without closing a session."""
    port, small = free_port(), {"app0": {"connections": 2}}
    write_pooler_files(cluster, port, small)
    with run_pooler(cluster, port) as pooler, cluster.log_in(FIRST, port=port) as session:
        session.execute("SELECT 1")
        with pytest.raises(psycopg.Error, match="query_wait_timeout"), cluster.log_in(FIRST, port=port) as waiting:
            waiting.execute("SELECT 1")

        write_pooler_files(cluster, port, small | {"app1": {}})
        pooler.send_signal(signal.SIGHUP)
        with cluster.log_in(SECOND, port=port) as other:
            assert other.execute("SELECT current_database()").fetchone() == (SECOND,)
        for database in (SECOND, "postgres", "pgbouncer"):
            with pytest.raises(psycopg.OperationalError):
                cluster.log_in(FIRST, database, port)
        assert session.execute("SELECT 1").fetchone() == (1,)
