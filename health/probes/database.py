"""Asks a database as a client does: over TLS, each statement limited in time, read-only unless said."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, LiteralString, TypeVar

import psycopg

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.ends import end_of
from health.probes.trust import Keys, in_memory

PORT = 5432
Connection = TypeVar("Connection")


@dataclass(frozen=True)
class Login:
    """Whose database where; through a proxy the certificate is that of whichever server it leads to."""

    address: str
    database: str
    user: str
    port: int = PORT
    proxied: bool = False
    pooled: bool = False


def query(
    login: Login,
    keys: Keys,
    statement: LiteralString,
    parameters: Sequence[Any],
    seconds: float,
    *,
    writes: bool = False,
) -> tuple[Any, ...]:
    """Run one statement that returns rows and return the first. Raises NoAnswer, also when there is none."""
    try:
        with connected(login, keys, seconds, writes=writes) as connection:
            row = connection.execute(statement, parameters).fetchone()
    except psycopg.Error as error:
        detail = " ".join(str(error).split())
        raise NoAnswer(Text(f"the database does not answer: {detail}", f"数据库没有应答：{detail}")) from error
    if row is None:
        raise NoAnswer(Text("the database answers nothing", "数据库应答为空"))
    return tuple(row)


@contextmanager
def connected(
    login: Login, keys: Keys, seconds: float, *, writes: bool, **more: str
) -> Iterator[psycopg.Connection[tuple[Any, ...]]]:
    """Yield a connection; `more` are further parameters of libpq. Raises psycopg.Error, NotReached."""
    with in_memory(keys.authority) as authority:
        told = words(login, authority, seconds, writes=writes) | more
        with log_in(login, keys, lambda password: psycopg.connect(**told, password=password)) as connection:
            yield connection


def log_in(login: Login, keys: Keys, connect: Callable[[str], Connection]) -> Connection:
    """Connect with the account's password; where that is refused during a renewal, with its other one."""
    own, *other = keys.passwords_of(login.user)
    try:
        return connect(own)
    except (psycopg.Error, NoAnswer) as error:
        if not other or "password authentication failed" not in str(error):
            raise
    return connect(other[0])


def words(login: Login, authority: str, seconds: float, *, writes: bool) -> dict[str, Any]:
    """Return what a connection is made with; `authority` is the path of the certificate to trust. Raises NotReached."""
    read_only = "off" if writes else "on"
    end = end_of(login.address, login.port)
    elsewhere = {} if end.host == login.address else {"hostaddr": end.host}  # the certificate is for `host`
    options = f"-c statement_timeout={int(seconds * 1000)} -c default_transaction_read_only={read_only}"
    return {
        "host": login.address,
        **elsewhere,
        "port": end.port,
        "dbname": login.database,
        "user": login.user,
        "sslmode": "verify-ca" if login.proxied else "verify-full",
        "sslrootcert": authority,
        "gssencmode": "disable",
        "connect_timeout": max(2, round(seconds)),
        "tcp_user_timeout": int(seconds * 1000),
        "application_name": "govcloud-probe",
        "options": "" if login.pooled else options,  # PgBouncer refuses them
    }
