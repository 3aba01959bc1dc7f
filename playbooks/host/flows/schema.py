"""Copies and compares the schema of a database that a wave moves, object by object, as pg_dump prints it.

The cloud's pg_dump prints both schemas. Each object's statements must be equal apart from comments, owners and
privileges. Copying a definition can change how PostgreSQL prints it, so the first copy records such pairs, which count
as equal until either side changes.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psycopg
from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.read_only import TRIGGER
from playbooks.host.flows.records import read_record, write_record
from playbooks.host.flows.settings import APPLICATION_SETTINGS, FlowEndpoint, FlowProblem, fetch_value
from playbooks.host.flows.tables import quote_names
from playbooks.host.paths import PROGRAMS
from playbooks.host.source_settings import is_same_zone

DUMP_TIMEOUT_S = 3600.0
OMITTED = ("--no-owner", "--no-privileges", "--no-publications", "--no-subscriptions", "--no-tablespaces")
EQUIVALENTS = "equivalent definitions"
"""The record, in the new database, of the definitions that were copied but are printed differently there."""
_HEADER = re.compile(
    r"^--\n-- TOC entry (\d+) .*\n(?:-- Dependencies: .*\n)?"
    r"-- Name: (.*); Type: (.*); Schema: (.*); Owner: .*\n(?:-- .*\n)*--\n",
    re.MULTILINE,
)
_NOISE = re.compile(r"^SET default_table_access_method = .*\n|^-- Completed on \d{4}-[\s\S]*", re.MULTILINE)
_CATALOGS = (
    "attrdef", "attribute", "cast", "class", "collation", "constraint", "depend", "enum", "extension", "index",
    "inherits", "namespace", "operator", "policy", "proc", "rewrite", "sequence", "trigger", "ts_config_map", "type",
)  # fmt: skip
_CATALOG_VERSIONS = " UNION ALL ".join(f"SELECT count(*), sum(xmin::text::bigint) FROM pg_{one}" for one in _CATALOGS)
# "$user" stops meaning this schema when the owner gets another name.
_OWNERS_SCHEMA = """
SELECT nspname FROM pg_namespace, pg_database
WHERE datname = current_database() AND nspname = pg_get_userbyid(datdba) AND nspname <> %s
"""
_EXTENSION_TABLES = """
SELECT c.oid::regclass::text, condition FROM pg_extension, unnest(extconfig, extcondition) AS config (id, condition)
JOIN pg_class c ON c.oid = id WHERE relkind = 'r' AND has_table_privilege(c.oid, 'SELECT')
"""


class SchemaObject(NamedTuple):
    """An entry of a dump. `kind` is pg_dump's word for it, such as TABLE or FK CONSTRAINT."""

    kind: str
    schema: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind.lower()} {'' if self.schema == '-' else f'{self.schema}.'}{self.name}"


@dataclass
class Definition:
    """The statements that create an object, and their numbers in the dump. Overloaded operators have several."""

    numbers: list[str] = field(default_factory=list)
    statements: list[str] = field(default_factory=list)

    @property
    def digest(self) -> str:
        return sha256(repr(sorted(self.statements)).encode()).hexdigest()[:32]


@dataclass
class SchemaPair:
    """The schemas of the old and the new database of a migration, each with a connection and its settings."""

    old: Connection
    new: Connection
    old_endpoint: FlowEndpoint
    new_endpoint: FlowEndpoint
    compares_names_only: bool = False
    _equal_at: object = None
    """The state of both catalogs at the last comparison that passed."""

    def copy_settings(self) -> None:
        """Give the new database the time zone and search path with which the application used the old one."""
        for name in APPLICATION_SETTINGS:
            wanted, found = (fetch_value(side, f"SHOW govcloud.{name}") for side in (self.old, self.new))
            if name == "search_path" and (schema := fetch_value(self.old, _OWNERS_SCHEMA, self.new_endpoint.owner)):
                wanted = re.sub(r'"?\$user"?', quote_names([schema]).replace("\\", "\\\\"), wanted)
            if wanted != found and not (name == "timezone" and is_same_zone(wanted, found)):
                with self.new.transaction():
                    self.new.execute("SELECT set_config(%s, %s, false)", [f"govcloud.{name}", wanted])
                    self.new.execute("SELECT set_config(%s, %s, true)", [name, wanted])
                    self.new.execute(f"ALTER DATABASE {quote_names([self.new.info.dbname])} SET {name} FROM CURRENT")

    def copy_missing(self, section: str) -> None:
        """Create, in one transaction, the objects of a section (`pre-data` or `post-data`) that the new one lacks."""
        present = _read_schema(self.new_endpoint, DUMP_TIMEOUT_S)
        with _dump_schema(self.old_endpoint, DUMP_TIMEOUT_S) as dump:
            wanted = _parse_dump(dump, f"--section={section}")
            missing = {key: one for key, one in wanted.items() if key not in present and _can_restore(key, present)}
            if missing:
                contents = dump.with_name("contents")
                contents.write_text("".join(f"{number};\n" for one in missing.values() for number in one.numbers))
                # Indexes are built in the application's time zone.
                database = f"--dbname={self.new_endpoint.build_conninfo(as_application=True)}"
                options = ("--no-password", database, "--single-transaction", *OMITTED, f"--use-list={contents}")
                _run_client("pg_restore", *options, str(dump), password=self.new_endpoint.password)
        # Restoring a definition can change how it is printed, even on a server of the same version.
        copies = _read_schema(self.new_endpoint, DUMP_TIMEOUT_S) if missing else {}
        pairs = {str(key): [one.digest, copies[key].digest] for key, one in missing.items() if key in copies}
        if section == "pre-data":  # an administrator may have installed more in the new database than the old one has
            installed = (key for key in present.keys() - wanted.keys() if key.kind in {"EXTENSION", "SCHEMA"})
            pairs |= {str(key): ["", present[key].digest] for key in installed}
        differing = {name: pair for name, pair in pairs.items() if pair[0] != pair[1]}
        write_record(self.new, EQUIVALENTS, (read_record(self.new, EQUIVALENTS) or {}) | differing)

    def allow_rollback_of_earlier_release(self) -> None:
        """Compare only which objects exist if the wave's start recorded no equivalents, as in earlier releases.

        Without that record, unchanged definitions can look different, and would block a roll-back in an emergency.
        """
        self.compares_names_only = read_record(self.new, EQUIVALENTS) is None

    def require_equal(self, timeout_s: float = DUMP_TIMEOUT_S) -> None:
        """Raise FlowProblem, and name the objects, if the definitions in the two databases differ.

        The schemas are dumped only if a catalog has changed since the last comparison, which keeps the downtime short.
        """
        sides = (self.old, self.new)
        state = [side.execute(_CATALOG_VERSIONS).fetchall() for side in sides]
        old, new = ({} if self.compares_names_only else _describe_contents(side) for side in sides)
        differing = {name for name, _ in old.items() ^ new.items() if old.get(name) or new.get(name)}
        zones = (fetch_value(side, "SHOW govcloud.timezone") for side in sides)
        if not self.compares_names_only and not is_same_zone(*zones):
            differing.add("the time zone")
        if state != self._equal_at:
            differing.update(map(str, self._list_differences(timeout_s)))
        if differing:
            raise FlowProblem("objects-differ", ", ".join(sorted(differing)))
        self._equal_at = state

    def _list_differences(self, timeout_s: float) -> Iterator[SchemaObject]:
        with ThreadPoolExecutor() as pool:
            old, new = pool.map(_read_schema, (self.old_endpoint, self.new_endpoint), (timeout_s, timeout_s))
        equivalents = read_record(self.new, EQUIVALENTS) or {}
        for key in (key for key in old.keys() | new.keys() if key.kind != "COMMENT"):
            pair = [side[key].digest if key in side else "" for side in (old, new)]
            is_equal = pair[0] == pair[1] or pair == equivalents.get(str(key))
            if not is_equal and not (all(pair) and (self.compares_names_only or self._is_same_view(key))):
                yield key

    def _is_same_view(self, key: SchemaObject) -> bool:
        """Return whether a view that someone has changed at both ends differs only in how each version prints it."""
        if key.kind != "VIEW":
            return False
        name = sql.Identifier(key.schema, key.name).as_string(self.new)
        query = "SELECT pg_get_viewdef(oid), reloptions FROM pg_class WHERE oid = %s::regclass"
        [(old_text, old_options)] = self.old.execute(query, [name])
        [(new_text, new_options)] = self.new.execute(query, [name])
        with suppress(psycopg.ProgrammingError), self.new.transaction(force_rollback=True):
            printed = []
            for text in (old_text, new_text):
                # Binary mode allows only one statement.
                self.new.execute(f"CREATE OR REPLACE TEMPORARY VIEW govcloud_compared AS {text}", binary=True)
                printed.append(fetch_value(self.new, "SELECT pg_get_viewdef('pg_temp.govcloud_compared')"))
            return bool(printed[0] == printed[1] and old_options == new_options)
        return False


def _describe_contents(connection: Connection) -> dict[str, str | None]:
    """Return a hash of the rows that users have added to each table of an extension."""
    found = {}
    for table, condition in connection.execute(_EXTENSION_TABLES).fetchall():
        rows = f"SELECT md5(convert_to(t::text, 'UTF8')) AS hash FROM (SELECT * FROM {table} {condition}) t"
        query = f"SELECT md5(string_agg(hash, '' ORDER BY hash)) FROM ({rows}) hashes"
        found[f"the rows of {table}"] = fetch_value(connection, query)
    return found


def _can_restore(key: SchemaObject, present: dict[SchemaObject, Definition]) -> bool:
    """Return False for a comment on an extension or an existing schema, whose owner can be a superuser."""
    kind, _, name = key.name.partition(" ")
    is_foreign = kind == "EXTENSION" or (kind == "SCHEMA" and (name == "public" or (kind, "-", name) in present))
    return not (key.kind == "COMMENT" and is_foreign)


def _read_schema(endpoint: FlowEndpoint, timeout_s: float) -> dict[SchemaObject, Definition]:
    with _dump_schema(endpoint, timeout_s) as dump:
        return _parse_dump(dump)


@contextmanager
def _dump_schema(endpoint: FlowEndpoint, timeout_s: float) -> Iterator[Path]:
    with TemporaryDirectory() as folder:
        dump, database = Path(folder, "dump"), f"--dbname={endpoint.build_conninfo()}"
        options = ("--schema-only", "--format=custom", "--exclude-schema=govcloud_flows", "--lock-wait-timeout=60s")
        arguments = ("--no-password", database, *options, "--encoding=UTF8", f"--file={dump}")
        _run_client("pg_dump", *arguments, password=endpoint.password, timeout_s=timeout_s)
        yield dump


def _parse_dump(dump: Path, *options: str) -> dict[SchemaObject, Definition]:
    start, *parts = _HEADER.split(_run_client("pg_restore", "--verbose", *OMITTED, *options, "--file=-", str(dump)))
    if "\nCREATE " in start:  # two schemas without any recognised entry would compare as equal
        raise FlowProblem("schema-not-copied", "the output of pg_restore has an unknown format")
    found: dict[SchemaObject, Definition] = {}
    for number, name, kind, schema, text in zip(*[iter(parts)] * 5, strict=True):
        # Every database has this schema, and these triggers belong to a data flow into the database.
        if (kind, name) != ("SCHEMA", "public") and not (kind == "TRIGGER" and f" {TRIGGER}_" in name):
            definition = found.setdefault(SchemaObject(kind, schema, name), Definition())
            definition.numbers.append(number)
            definition.statements.append(_NOISE.sub("", text).strip())
    return found


def _run_client(program: str, *arguments: str, password: str = "", timeout_s: float | None = None) -> str:
    """Run a PostgreSQL client program, and return its output. Raises FlowProblem if it fails."""
    argv, environ = [str(PROGRAMS / program), *arguments], {"PGPASSWORD": password}
    try:
        done = subprocess.run(argv, env=environ, capture_output=True, timeout=timeout_s, check=False)
    except subprocess.TimeoutExpired:
        raise FlowProblem("schema-not-copied", f"{program} timed out") from None
    if done.returncode:
        raise FlowProblem("schema-not-copied", done.stderr.decode(errors="replace").partition("\n")[0])
    return done.stdout.decode(errors="replace")
