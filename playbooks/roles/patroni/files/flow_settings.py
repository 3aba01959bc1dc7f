"""The data flows that this host runs, and the database sessions that they use."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from patroni_limits import Connection

SETTINGS = Path("/etc/patroni/flows.json")
APPLICATION_NAME = "govcloud-flows"
SESSION = (
    # Both ends must print a value in the same way, whatever a department has set for its database.
    "search_path=pg_catalog datestyle=ISO,YMD intervalstyle=postgres timezone=UTC extra_float_digits=3 "
    "bytea_output=hex lc_monetary=C xmloption=content array_nulls=on standard_conforming_strings=on "
    "quote_all_identifiers=off row_security=off synchronous_commit=on default_transaction_read_only=off jit=off "
    "statement_timeout=0 idle_in_transaction_session_timeout=0 lock_timeout=60s "
    "tcp_keepalives_idle=5 tcp_keepalives_interval=1 tcp_keepalives_count=5"
)
CLIENT = (
    f"application_name={APPLICATION_NAME} client_encoding=UTF8 connect_timeout=5 target_session_attrs=primary "
    "keepalives_idle=5 keepalives_interval=1 keepalives_count=5"
)


class FlowProblem(Exception):
    """The reason why a flow cannot proceed. The controller has a message for each `code`."""

    def __init__(self, code: str, detail: str = "", rows: int = 0) -> None:
        super().__init__(f"{code}: {detail}")
        self.code, self.detail, self.rows = code, detail, rows


@dataclass(frozen=True)
class FlowEndpoint:
    """The login to one end of a flow. A database in the cloud has an `owner`, and as a source also a `superuser`."""

    conninfo: str
    password: str = field(repr=False)
    owner: str = ""
    superuser: str = ""
    superuser_password: str = field(default="", repr=False)

    def build_conninfo(self, *, privileged: bool = False) -> str:
        """Return the connection string, without the password. A privileged session must never touch a table."""
        role = self.owner if self.owner and not privileged else "none"
        settings = (*SESSION.split(), r"default_transaction_isolation=read\ committed", f"role={role}")
        login = self.superuser if privileged and self.superuser else self.conninfo
        return make_conninfo(f"{login} {CLIENT}", options=" ".join(f"-c {setting}" for setting in settings))

    def connect(self, *, privileged: bool = False, **parameters: Any) -> Connection:
        if not self.password:
            raise FlowProblem("password-missing")
        conninfo = self.build_conninfo(privileged=privileged)
        password = self.superuser_password if privileged and self.superuser else self.password
        return psycopg.connect(conninfo, password=password, autocommit=True, **parameters)


@dataclass(frozen=True)
class FlowSpec:
    """One data flow. `slot` also names its publication and its records. Without `tables`, it has all tables."""

    name: str
    slot: str
    source: FlowEndpoint
    target: FlowEndpoint
    max_lag_s: int
    tables: Sequence[str] = ()
    where: Mapping[str, Sequence[str]] = field(default_factory=dict)
    max_downtime_s: int | None = None
    """Set only for a database of a wave, whose flow runs in either direction."""


def load_settings() -> tuple[list[FlowSpec], list[dict[str, str]]]:
    """Return the flows, and the accounts of flows in this cluster, each with `user`, `database` and `password`."""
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


def convert_error(error: Exception) -> FlowProblem:
    """Return an error as a problem, without PostgreSQL's DETAIL and CONTEXT, which quote rows."""
    if isinstance(error, FlowProblem):
        return error
    if not isinstance(error, psycopg.Error):
        return FlowProblem("failed", type(error).__name__)
    is_unreachable = isinstance(error, psycopg.OperationalError) and not error.sqlstate
    detail = " ".join((error.diag.message_primary or str(error)).split())[:300]
    return FlowProblem("unreachable" if is_unreachable else "failed", detail)
