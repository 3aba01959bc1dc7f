"""The data flows that this host runs, and the database sessions that they use."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from playbooks.host.database.patroni_limits import Connection

SETTINGS = Path("/etc/patroni/flows.json")
APPLICATION_NAME = "govcloud-flows"
SESSION = (
    # Both ends must print a value in the same way, whatever a department has set for its database.
    "datestyle=ISO,YMD intervalstyle=postgres extra_float_digits=3 "
    "bytea_output=hex lc_monetary=C xmloption=content array_nulls=on standard_conforming_strings=on "
    "quote_all_identifiers=off row_security=off synchronous_commit=on default_transaction_read_only=off jit=off "
    "statement_timeout=0 idle_in_transaction_session_timeout=0 lock_timeout=60s "
    "tcp_keepalives_idle=5 tcp_keepalives_interval=1 tcp_keepalives_count=5"
)
APPLICATION_SETTINGS = {"search_path": "pg_catalog", "timezone": "UTC"}
"""The settings that sessions fix for reading. Writes use the application's values, as its functions expect."""
_USE_FIXED = "; ".join(f"SET {name} = '{value}'" for name, value in APPLICATION_SETTINGS.items())
_SAVE_APPLICATION_SETTINGS = f"""
SELECT pg_catalog.set_config('govcloud.search_path', pg_catalog.current_setting('search_path'), false),
    pg_catalog.set_config('govcloud.timezone', pg_catalog.current_setting('timezone'), false);
{_USE_FIXED};
SELECT set_config('govcloud.' || name, substr(setting, length(name) + 2), false) FROM (
    SELECT setting, lower(split_part(setting, '=', 1)) AS name
    FROM pg_db_role_setting, pg_database d, unnest(setconfig) setting
    WHERE datname = current_database() AND setrole = datdba AND setdatabase IN (0, d.oid) ORDER BY setdatabase
) of_owner WHERE name IN ('search_path', 'timezone')
"""
_USE_APPLICATION_SETTINGS = """
SELECT set_config('timezone', current_setting('govcloud.timezone'), false),
    set_config('search_path', concat_ws(',', 'pg_catalog', nullif(current_setting('govcloud.search_path'), '')), false)
"""
CLIENT = (
    f"application_name={APPLICATION_NAME} client_encoding=UTF8 connect_timeout=5 target_session_attrs=primary "
    "keepalives_idle=5 keepalives_interval=1 keepalives_count=5"
)


class FlowProblem(Exception):
    """An error that keeps a data flow from proceeding. health/probes/data_flows.py has the message for each `code`.

    `rows` is the number of rows that differ between source and target. If it is not 0, the flow stops. `others`
    are further problems that were found at the same time.
    """

    others: Sequence[FlowProblem] = ()

    def __init__(self, code: str, detail: str = "", rows: int = 0) -> None:
        super().__init__(f"{code}: {detail}")
        self.code, self.detail, self.rows = code, detail, rows


def raise_problems(problems: Iterable[FlowProblem]) -> None:
    """Raise the first problem, if any, with the rest as its `others`."""
    if found := list(problems):
        found[0].others = found[1:]
        raise found[0]


@dataclass(frozen=True)
class FlowEndpoint:
    """The connection settings for the source or the target database of a data flow.

    `conninfo` is the libpq connection string for reading and writing rows, and `owner` is the role that those sessions
    switch to. `superuser` is a second connection string, for managing replication slots and ending clients' sessions.
    An external database has neither `owner` nor `superuser`, so its one account does everything.
    """

    conninfo: str
    password: str = field(repr=False)
    owner: str = ""
    superuser: str = ""
    superuser_password: str = field(default="", repr=False)

    def build_conninfo(self, *, privileged: bool = False, as_application: bool = False) -> str:
        """Return the libpq connection string, without the password.

        A `privileged` session must never access a table, because the owner's functions could then run as a superuser.
        `as_application` leaves APPLICATION_SETTINGS at the database's values.
        """
        role = self.owner if self.owner and not privileged else "none"
        fixed = () if as_application else map("=".join, APPLICATION_SETTINGS.items())
        settings = (*SESSION.split(), *fixed, r"default_transaction_isolation=read\ committed", f"role={role}")
        login = self.superuser if privileged and self.superuser else self.conninfo
        return make_conninfo(f"{login} {CLIENT}", options=" ".join(f"-c {setting}" for setting in settings))

    def connect(self, *, privileged: bool = False, **parameters: Any) -> Connection:
        if not self.password:
            raise FlowProblem("password-missing")
        conninfo = self.build_conninfo(privileged=privileged, as_application=not privileged)
        password = self.superuser_password if privileged and self.superuser else self.password
        connection = psycopg.connect(conninfo, password=password, autocommit=True, **parameters)
        if not privileged:
            connection.execute(_SAVE_APPLICATION_SETTINGS)
        return connection


@dataclass(frozen=True)
class FlowSpec:
    """The settings of one data flow, which replicates tables from the database `source` to the database `target`.

    `slot` is the name of its replication slot, its publication and its state records. Empty `tables` means all tables.
    `where` is the row filter: the allowed values by column.
    """

    name: str
    slot: str
    source: FlowEndpoint
    target: FlowEndpoint
    max_lag_s: int
    tables: Sequence[str] = ()
    where: Mapping[str, Sequence[str]] = field(default_factory=dict)
    max_downtime_s: int | None = None
    """Set only for a database that a migration wave moves. Its data flow reverses direction at the cut-over."""
    time_zone: str = ""
    """The time zone that the need of a wave's new database declares."""


def load_settings() -> tuple[list[FlowSpec], list[dict[str, str]]]:
    """Return the data flows that this cluster runs, and the login accounts that any data flow needs in this cluster.

    Each account has the keys `user`, `database` and `password`.
    """
    settings = json.loads(SETTINGS.read_text(encoding="utf-8"))
    passwords = settings["passwords"]
    for flow in settings["flows"]:
        for side in ("source", "target"):
            password = passwords[flow[side].pop("secret")]
            superuser_password = passwords.get(flow[side].pop("superuser_secret", ""), "")
            flow[side] = FlowEndpoint(password=password, superuser_password=superuser_password, **flow[side])
    accounts = [account | {"password": passwords[account["user"]]} for account in settings["accounts"]]
    return [FlowSpec(**flow) for flow in settings["flows"]], accounts


def fetch_value(connection: Connection, query: str, *parameters: object) -> Any:
    """Return the first value of a query's first row, or None if it has no row."""
    return (connection.execute(query, parameters or None).fetchone() or [None])[0]


@contextmanager
def use_application_settings(connection: Connection) -> Iterator[None]:
    """Use the time zone and search path of the database's owner in the block, for generated columns and checks."""
    connection.execute(_USE_APPLICATION_SETTINGS)
    try:
        yield
    except Exception:
        with suppress(psycopg.Error):  # the rollback of a failed transaction restores them
            connection.execute(_USE_FIXED)
        raise
    connection.execute(_USE_FIXED)


@contextmanager
def name_table_in_errors(table: str) -> Iterator[None]:
    """Raise FlowProblem with the table's name if a value cannot be converted or stored, or a function is missing."""
    try:
        yield
    except (psycopg.DataError, psycopg.errors.CheckViolation, psycopg.errors.UndefinedFunction) as error:
        # The message of a data error can quote the value.
        reason = type(error).__name__ if isinstance(error, psycopg.DataError) else convert_error(error).detail
        raise FlowProblem("rows-refused", f"{table} ({reason})") from error


def convert_error(error: Exception) -> FlowProblem:
    """Convert an exception to a FlowProblem, omitting PostgreSQL's DETAIL and CONTEXT, which can contain row data."""
    if isinstance(error, FlowProblem):
        return error
    if not isinstance(error, psycopg.Error):
        return FlowProblem("failed", type(error).__name__)
    is_unreachable = isinstance(error, psycopg.OperationalError) and not error.sqlstate
    detail = " ".join((error.diag.message_primary or str(error)).split())[:300]
    return FlowProblem("unreachable" if is_unreachable else "failed", detail)
