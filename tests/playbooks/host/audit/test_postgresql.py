"""PostgreSQL, PgBouncer, the audit agent and journald on a local host, with the roles' own settings."""

import re
import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import psycopg
import pytest

from playbooks.host.audit.postgresql import FOLDER
from playbooks.host.paths import METRICS_FOLDER, PROGRAMS
from tests.playbooks.host import local_hosts
from tests.playbooks.host.audit.audited_host import (
    PASSWORD,
    ROW,
    list_records,
    read_journal,
    start_agent,
    start_command,
    start_journal,
    wait_for_record,
)
from tests.playbooks.host.local_hosts import LocalHost, wait_for
from tests.playbooks.role_rendering import ROLES, VARIABLES, read_role

pytestmark = pytest.mark.slow
DATA, HOST = "/var/lib/postgresql/data", next(one for one in VARIABLES.values() if "patroni_scope" in one)
AGENT = {"audit_engine": "postgresql", "audit_owners": {"shop": "shop", "tax": "tax"}}
POOLER = f"""[databases]
shop = host=127.0.0.1
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir =
auth_type = scram-sha-256
auth_file = /etc/userlist.txt
logfile = {FOLDER}/pgbouncer.log
"""


def render_parameters(**changed: Any) -> dict[str, Any]:
    variables = read_role("patroni", "defaults") | HOST | {"patroni_found": {"stdout": '{"sizing": {}}'}} | changed
    return dict(local_hosts.render_role_variables("patroni", {"host": variables}, "patroni_local")["host"])


@pytest.fixture(scope="module")
def host() -> Iterator[LocalHost]:
    local_hosts.require_files(PROGRAMS.parent / "lib/pgaudit.so")
    shared = read_role("patroni", "vars")["patroni_managed"]["postgresql"]["parameters"]
    parameters = render_parameters(patroni_parameters={"shared_preload_libraries": "pg_stat_statements"})
    parameters |= {name: value for name, value in shared.items() if name.startswith("log_")} | {"fsync": "off"}
    mount = dict(
        re.findall(r"^(\w+)=(.*)", (ROLES / "audit/files/run-postgresql-audit.mount").read_text(), re.MULTILINE)
    )
    with (
        local_hosts.enter_private_network([]),
        local_hosts.run_host("127.0.0.1", {"METRICS_INTERVAL_S = 15": 0}) as host,
    ):
        host.run_program("/bin/systemd-sysusers", "--inline", "u postgres -")
        host.create_folders("postgres", DATA, FOLDER.parent, FOLDER)
        host.run_program("mount", "-t", mount["Type"], "-o", mount["Options"], mount["What"], mount["Where"])
        start_journal(host)
        start_agent(host, AGENT)
        host.run_program(PROGRAMS / "initdb", "-N", "--auth-host=scram-sha-256", DATA, user="postgres")
        settings = "".join(f"{name} = '{value}'\n" for name, value in parameters.items())
        host.locate_file(f"{DATA}/postgresql.conf").write_text(settings + "listen_addresses = '127.0.0.1'\n")
        start_command(host, "postgres", f"{PROGRAMS}/postgres -D {DATA}", "postgres")
        wait_for(lambda: b"accepting" in host.run_program(PROGRAMS / "pg_isready", user="postgres", check=False))
        for name in AGENT["audit_owners"]:
            administer(host, f"CREATE ROLE {name} LOGIN PASSWORD '{PASSWORD}'; CREATE DATABASE {name} OWNER {name}")
        yield host


def administer(host: LocalHost, script: str) -> None:
    host.run_program(PROGRAMS / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", user="postgres", stdin=script.encode())


def connect(name: str = "shop", **changed: Any) -> psycopg.Connection:
    login = {"host": "127.0.0.1", "user": name, "dbname": name, "password": PASSWORD, "autocommit": True}
    return psycopg.connect(**login | changed)


def run_sql(*texts: str, name: str = "shop") -> None:
    with connect(name) as connection:
        for text in texts:
            connection.execute(text.encode())


@contextmanager
def pause_agent(host: LocalHost) -> Iterator[None]:
    host.stop_unit("govcloud-audit", signal.SIGKILL)
    try:
        yield
    finally:
        host.start_unit("govcloud-audit")


def read_raw_log(host: LocalHost) -> bytes:
    return host.run_program("sh", "-c", f"cat {FOLDER}/* | tr -d '\\000'")


def test_records_say_who_did_what_and_have_no_password_or_row(host: LocalHost) -> None:
    """As a control, PostgreSQL's own log has both until the agent reads it. A killed agent misses nothing."""
    with pause_agent(host):
        run_sql(
            f"CREATE TABLE people (id text UNIQUE); INSERT INTO people VALUES ('{ROW}'); CREATE TABLE 名单 ()",
            "GRANT SELECT ON people TO tax",
            f"CREATE TABLE copied AS SELECT {ROW} AS id -- {ROW}",
            f"DO $$BEGIN INSERT INTO people VALUES ('x{ROW}'); EXECUTE 'ALTER TABLE people ADD b int'; END$$",
            f"ALTER ROLE shop PASSWORD '{PASSWORD}'; ALTER TABLE people DROP b",
        )
        with pytest.raises(psycopg.errors.UniqueViolation):
            run_sql(f"INSERT INTO people VALUES ('{ROW}')")
        administer(
            host,
            "CREATE EXTENSION postgres_fdw; CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw;"
            f"CREATE USER MAPPING FOR shop SERVER far OPTIONS (password '{PASSWORD}')",
        )
        assert all(secret.encode() in read_raw_log(host) for secret in (PASSWORD, ROW))

    wait_for_record(host, user="postgres", detail="CREATE USER MAPPING FOR shop SERVER far OPTIONS (password ?)")
    records = list_records(host, user="shop", database="shop", client="127.0.0.1")
    assert [(one["event"], one["detail"]) for one in records if re.search("people|名单|copied|ROLE", str(one))] == [
        ("schema", "CREATE TABLE people (id text UNIQUE)"),
        ("schema", "CREATE TABLE 名单 ()"),
        ("privilege", "GRANT SELECT ON people TO tax"),
        ("schema", "CREATE TABLE copied AS SELECT ? AS id"),
        ("schema", "ALTER TABLE people ADD b int"),
        ("privilege", "ALTER ROLE shop PASSWORD <REDACTED>"),
        ("schema", "ALTER TABLE people DROP b"),
    ]
    assert "ERROR:  duplicate key value" in read_journal(host, "-u", "patroni")
    assert not re.search(f"{PASSWORD}|{ROW}", read_journal(host))
    wait_for(lambda: not read_raw_log(host))


def test_repeated_logins_are_counted_and_a_refused_one_has_its_cause(host: LocalHost) -> None:
    host.restart_unit("govcloud-audit")
    before = len(list_records(host, event="login", user="tax"))
    for _ in range(20):
        run_sql(name="tax")
    with pytest.raises(psycopg.OperationalError):
        connect("tax", password=f"wrong-{PASSWORD}")

    assert "password authentication failed" in wait_for_record(host, event="login-failed", user="tax")["detail"]
    host.restart_unit("govcloud-audit")
    wait_for_record(host, event="login", user="tax", count=19)
    assert [one["count"] for one in list_records(host, event="login", user="tax")[before:]] == [1, 19]


def test_tenant_can_neither_forge_a_record_nor_turn_the_trail_off(host: LocalHost) -> None:
    forged = "AUDIT: SESSION,1,1,DDL,DROP TABLE,,,DROP TABLE forged,<not logged>"
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        run_sql("SET pgaudit.log = none")
    run_sql(f"DO $$BEGIN RAISE LOG '{forged}'; END$$", "CREATE TABLE after_raise ()")

    wait_for_record(host, detail="CREATE TABLE after_raise ()")
    assert forged in read_journal(host, "-u", "patroni")
    assert "forged" not in str(list_records(host))


def test_full_buffer_stops_no_write_and_is_recorded_as_a_gap(host: LocalHost) -> None:
    with pause_agent(host):
        run_sql("CREATE TABLE before_gap ()", *["DO $$BEGIN RAISE LOG '%', repeat('x', 1000000); END$$"] * 70)
        run_sql("CREATE TABLE in_gap AS SELECT 1")

    wait_for_record(host, event="gap", detail=f"{FOLDER} was full")
    wait_for(lambda: not read_raw_log(host))
    run_sql("DROP TABLE in_gap")
    wait_for_record(host, detail="DROP TABLE in_gap")
    assert list_records(host, detail="CREATE TABLE before_gap ()")
    assert 'cause="gap"' in host.locate_file(METRICS_FOLDER / "govcloud_audit.prom").read_text()


@pytest.mark.skipif(not shutil.which("pgbouncer"), reason="needs PgBouncer: make tools")
def test_logins_at_the_pooler_are_recorded(host: LocalHost) -> None:
    shutil.copy(str(shutil.which("pgbouncer")), host.locate_file("/usr/local/sbin"))
    files = {"/etc/pgbouncer.ini": POOLER, "/etc/userlist.txt": f'"shop" "{PASSWORD}"\n'}
    host.install_files({"path": Path(path), "content": content} for path, content in files.items())
    start_command(host, "pooler", "pgbouncer /etc/pgbouncer.ini", "postgres")
    wait_for(lambda: "process up" in read_journal(host, "-u", "pgbouncer"))

    connect(port=6432).close()
    wait_for_record(host, event="login-attempt", user="shop", database="shop", command="pooler")
    with pytest.raises(psycopg.OperationalError):
        connect(port=6432, password="wrong")
    wait_for_record(host, event="login-failed", user="shop", command="pooler")


def test_service_without_audit_logs_to_the_journal_as_before() -> None:
    assert not {"shared_preload_libraries", "logging_collector"} & render_parameters(audit_engine="").keys()
