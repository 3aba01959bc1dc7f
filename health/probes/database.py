"""A PostgreSQL client for probes: uses TLS and a statement timeout, and is read-only by default."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, LiteralString

import psycopg

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials, memory_file
from health.probes.endpoints import resolve_probe_endpoint
from inventories.fleet import Host

PORT = 5432


@dataclass(frozen=True)
class DatabaseLogin:
    """The address, database and user of a PostgreSQL connection.

    If `proxied`, the host name is not verified, because the certificate is that of whichever server the proxy chose.
    `secret_name` is the name of the password among the cloud's passwords, if that is not the user's name.
    """

    address: str
    database: str
    user: str
    port: int = PORT
    proxied: bool = False
    pooled: bool = False
    secret_name: str = ""
    kind: str = "postgresql"


def build_platform_login(server: Host) -> DatabaseLogin | None:
    """Return the login with which health checks query a database server, or None if its cluster has none.

    The account belongs to the built-in SQL probe or to a `kind: app` service. A department's account is never used,
    because its connection limit may be exhausted.
    """
    if database := server.probe_database:
        return DatabaseLogin(server.address, database.name, database.user, secret_name=database.secret_name)
    return next((DatabaseLogin(server.address, one.name, one.owner) for one in server.patroni.databases), None)


def query_row(
    login: DatabaseLogin,
    keys: ProbeCredentials,
    statement: LiteralString,
    parameters: Sequence[Any],
    seconds: float,
    *,
    writes: bool = False,
) -> tuple[Any, ...]:
    """Run one statement and return its first row. Raises NoAnswer on an error or if there is no row."""
    try:
        with open_connection(login, keys, seconds, writes=writes) as connection:
            row = connection.execute(statement, parameters).fetchone()
    except psycopg.Error as error:
        detail = " ".join(str(error).split())
        raise NoAnswer(
            Text(f"the database query failed: {detail}", f"数据库查询失败：{detail}"), code="database-query-failed"
        ) from error
    if row is None:
        raise NoAnswer(
            Text("the database query returned no row", "数据库查询未返回任何行"), code="database-result-empty"
        )
    return tuple(row)


@contextmanager
def open_connection(
    login: DatabaseLogin, keys: ProbeCredentials, seconds: float, *, writes: bool, **more: str
) -> Iterator[psycopg.Connection[tuple[Any, ...]]]:
    """Yield an open connection; `more` are extra libpq parameters. Raises psycopg.Error, NotReached."""
    with memory_file(keys.ca_certificate) as ca_path:
        params = build_connection_params(login, ca_path, seconds, writes=writes)
        params.update(more)
        with log_in(login, keys, lambda password: psycopg.connect(**params, password=password)) as connection:
            yield connection


def log_in[Connection](
    login: DatabaseLogin, keys: ProbeCredentials, connect: Callable[[str], Connection]
) -> Connection:
    """Connect to PostgreSQL with the account's current password.

    During a password rotation the account has a second password, which is tried if the first is refused.
    """
    password, *other = keys.passwords_of(login.secret_name or login.user)
    try:
        return connect(password)
    except (psycopg.Error, NoAnswer) as error:
        if not other or "password authentication failed" not in str(error):
            raise
    return connect(other[0])


def build_connection_params(login: DatabaseLogin, ca_path: str, seconds: float, *, writes: bool) -> dict[str, Any]:
    """Return the libpq connection parameters; `ca_path` is the CA certificate to trust. Raises NotReached."""
    read_only = "off" if writes else "on"
    endpoint = resolve_probe_endpoint(login.address, login.port)
    host_override = (
        {} if endpoint.host == login.address else {"hostaddr": endpoint.host}
    )  # connect to `hostaddr`, but verify the TLS certificate against `host`
    options = f"-c statement_timeout={int(seconds * 1000)} -c default_transaction_read_only={read_only}"
    return {
        "host": login.address,
        **host_override,
        "port": endpoint.port,
        "dbname": login.database,
        "user": login.user,
        "sslmode": "verify-ca" if login.proxied else "verify-full",
        "sslrootcert": ca_path,
        "gssencmode": "disable",
        "connect_timeout": max(2, round(seconds)),
        "tcp_user_timeout": int(seconds * 1000),
        "application_name": "govcloud-probe",
        "options": "" if login.pooled else options,  # PgBouncer refuses these startup options
    }
