"""Copies what logical replication leaves out: the schema, sequences, large objects and materialized views."""

from __future__ import annotations

import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowEndpoint, FlowProblem, fetch_value
from playbooks.host.flows.tables import USER_SCHEMA
from playbooks.host.paths import PROGRAMS

SCHEMA_TIMEOUT_S = 3600
RELATIONS = f"""
SELECT format('%%I.%%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = %s AND relispopulated AND {USER_SCHEMA} ORDER BY c.oid
"""
# Names only, because each major version prints definitions differently. Users' objects have OIDs from 16384.
OBJECTS = """
SELECT concat_ws(' ', o.type, o.identity, body) FROM (
    SELECT tableoid, oid, NULL FROM pg_class WHERE relpersistence <> 't'
    UNION ALL SELECT tableoid, oid, left(md5(prosrc), 8) FROM pg_proc
    UNION ALL SELECT tableoid, oid, NULL FROM pg_constraint WHERE conparentid = 0 AND contype <> 'n'
    UNION ALL SELECT tableoid, oid, NULL FROM pg_trigger WHERE NOT tgisinternal
    UNION ALL SELECT tableoid, oid, NULL FROM pg_policy
    UNION ALL SELECT 'pg_type'::regclass::oid, enumtypid, enumlabel::text COLLATE "C" FROM pg_enum
) listed (class, id, body), pg_identify_object(class, id, 0) o
WHERE id >= 16384 AND o.identity !~ '(^| on )(pg_[a-z0-9_]+|govcloud_flows)[.]'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype = 'e')
"""
LARGE_OBJECTS = "SELECT oid, md5(lo_get(oid)) FROM pg_largeobject_metadata"


def copy_schema(source: FlowEndpoint, target: FlowEndpoint) -> None:
    """Copy the schema with pg_dump and pg_restore, in one transaction that runs as the target database's owner."""
    omitted = ("--no-owner", "--no-privileges", "--no-publications", "--no-subscriptions", "--no-tablespaces")
    with TemporaryDirectory() as folder:
        dump, contents = Path(folder, "dump"), Path(folder, "contents")
        options = ("--schema-only", "--format=custom", "--exclude-schema=govcloud_flows", "--lock-wait-timeout=60s")
        _run_client(source, "pg_dump", *options, f"--file={dump}")
        entries = _run_client(target, "pg_restore", "--list", str(dump)).splitlines(keepends=True)
        # Only an extension's owner may comment on it, and that can be a superuser.
        contents.write_bytes(b"".join(entry for entry in entries if b" COMMENT - EXTENSION " not in entry))
        _run_client(target, "pg_restore", "--single-transaction", *omitted, f"--use-list={contents}", str(dump))


def require_same_objects(source: Connection, target: Connection) -> None:
    """Raise FlowProblem if a schema object, such as an index or a function, exists in only one of the databases."""
    if differing := set(source.execute(OBJECTS)) ^ set(target.execute(OBJECTS)):
        raise FlowProblem("objects-differ", ", ".join(sorted(name for (name,) in differing)))


def refresh_views(source: Connection, target: Connection) -> None:
    """Refresh each materialized view at the target that is populated at the source."""
    populated = set(source.execute(RELATIONS, ["m"]))
    # pg_restore has created the views in the order of their dependencies.
    for view in target.execute(RELATIONS.replace(" AND relispopulated", ""), ["m"]):
        if view in populated:
            target.execute(f"REFRESH MATERIALIZED VIEW {view[0]}")


def copy_sequences(source: Connection, target: Connection) -> None:
    names = [name for (name,) in source.execute(RELATIONS, ["S"])]
    if query := " UNION ALL ".join(f"SELECT {sql.quote(name)}, last_value, is_called FROM {name}" for name in names):
        target.cursor().executemany("SELECT setval(%s::regclass, %s, %s)", source.execute(query).fetchall())


def copy_large_objects(source: Connection, target: Connection) -> None:
    owner = fetch_value(target, "SELECT datdba::regrole::text FROM pg_database WHERE datname = current_database()")
    with source.transaction():
        source.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        wanted, found = set(source.execute(LARGE_OBJECTS)), set(target.execute(LARGE_OBJECTS))
        for oid, _ in found - wanted:
            target.execute("SELECT lo_unlink(%s::oid)", [oid])
        for oid, _ in wanted - found:
            [(content,)] = source.execute("SELECT lo_get(%s::oid)", [oid], binary=True)
            with target.transaction():
                target.execute("SELECT lo_from_bytea(%s::oid, %b)", [oid, content])
                target.execute(f"ALTER LARGE OBJECT {oid} OWNER TO {owner}")


def _run_client(endpoint: FlowEndpoint, program: str, *options: str) -> bytes:
    """Run a PostgreSQL client program against a database, and return its output. Raises FlowProblem if it fails."""
    argv = [str(PROGRAMS / program), "--no-password", f"--dbname={endpoint.build_conninfo()}", *options]
    environ = {"PGPASSWORD": endpoint.password}
    done = subprocess.run(argv, env=environ, capture_output=True, timeout=SCHEMA_TIMEOUT_S, check=False)
    if done.returncode:
        raise FlowProblem("schema-not-copied", done.stderr.decode(errors="replace").partition("\n")[0])
    return done.stdout
