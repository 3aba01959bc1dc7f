"""What hosts prove themselves with: certificates and passwords of a cloud, renewed only where they must be."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from inventories.ansible import unsafe
from inventories.authority import RENEW_DAYS, Pair, days_left, is_below, names_in, new_authority, new_certificate
from inventories.clusters import sql
from inventories.hosts import Host, Register
from inventories.settings.dns import domain
from inventories.settings.object_store import buckets, secret_name
from inventories.uses import users
from stacks.passwords import password

ACCOUNTS = ("superuser", "replication", "rewind")
"""Accounts of every database service; the owners of databases come on top."""
OPERATOR = "restapi"
"""What changes a cluster by Patroni's REST interface, together with an operator's certificate: one for the cloud."""
BACKUPS = "backups"
"""The passphrase that seals backups: whoever restores one years later needs it as it was."""


@dataclass(frozen=True)
class Credentials:
    """`hosts` are certificates by host, `passwords` by account: `superuser`, or `archive.superuser` for one database.

    The database that a cloud began with has the plain names.
    """

    authority: Pair
    hosts: Mapping[str, Pair] = field(repr=False)
    passwords: Mapping[str, str] = field(repr=False)


def renewed(register: Register, before: Credentials | None, now: datetime) -> Credentials:
    """Return the credentials that hosts need now: the old ones, except where missing, near their end or outdated."""
    authority = before.authority if before else new_authority(register.cloud.name, now)
    if days_left(authority.certificate, now) < RENEW_DAYS:
        authority = new_authority(register.cloud.name, now)
    old = before.hosts if before else {}
    hosts = {
        host.name: _kept(old.get(host.name), authority, names_of(register, host), now)
        or new_certificate(authority, host.name, names_of(register, host), now)
        for host in register.hosts
    }
    known = before.passwords if before else {}
    return Credentials(authority, hosts, _passwords(_accounts(register, before), known))


def names_of(register: Register, host: Host) -> tuple[str, ...]:
    """Return what a host's certificate is for: itself, and the service's name where users come by that name."""
    entrance = (f"{host.service}.{domain(register.cloud)}",) if register.service(host).kind == "app" else ()
    return (host.name, "localhost", host.address, "127.0.0.1", *entrance)


def _accounts(register: Register, before: Credentials | None) -> Iterator[str]:
    """Yield the accounts that need a password."""
    yield from (*ACCOUNTS, OPERATOR, BACKUPS)
    yield from (sql(app) for app in register.cloud.of_kind("app"))
    for store in register.cloud.of_kind("object-store"):
        yield from (secret_name(store, account) for account in buckets(register.cloud, store))
    databases = tuple(register.cloud.of_kind("postgresql"))
    for database in databases[1:] if before is None else databases:
        # a cluster keeps the passwords that it was made with: one that had certificates had them as well
        if before is None or not any(host.name in before.hosts for host in register.of(database)):
            yield from (f"{database}.{account}" for account in ACCOUNTS)


def _of_database(register: Register, credentials: Credentials, database: str) -> dict[str, str]:
    """Return the passwords that the servers of a database are told."""
    known = credentials.passwords
    own = {account: known.get(f"{database}.{account}") or known[account] for account in ACCOUNTS}
    owners = map(sql, users(register.cloud, database, "app"))
    return {**own, OPERATOR: known[OPERATOR], **{name: known[name] for name in owners}}


def extra_variables(register: Register, credentials: Credentials) -> dict[str, Any]:
    """Return the variables that carry secrets, every string marked so that Ansible evaluates none."""
    cloud = register.cloud
    found: dict[str, Any] = unsafe(
        {
            "base_ca": credentials.authority.certificate,
            "base_tls": {
                name: {"certificate": pair.certificate, "key": pair.key} for name, pair in credentials.hosts.items()
            },
            "database_passwords": {
                name: _of_database(register, credentials, name) for name in cloud.of_kind("postgresql")
            },
            "app_passwords": {name: credentials.passwords[sql(name)] for name in cloud.of_kind("app")},
            "object_store_passwords": {
                name: {account: credentials.passwords[secret_name(name, account)] for account in buckets(cloud, name)}
                for name in cloud.of_kind("object-store")
            },
            "backup_passphrase": credentials.passwords[BACKUPS],
        }
    )
    return found


def secret_texts(credentials: Credentials) -> tuple[str, ...]:
    """Return every text that must appear nowhere: passwords, and the body of each private key."""
    pairs = (credentials.authority, *credentials.hosts.values())
    return (*credentials.passwords.values(), *(line for pair in pairs for line in key_body(pair.key)))


def key_body(key: str) -> Iterable[str]:
    """Return the lines of a PEM key that hold what is private in it; the third is the public half."""
    return [line for line in key.splitlines() if line and not line.startswith("-----")][:2]


def _kept(pair: Pair | None, authority: Pair, names: tuple[str, ...], now: datetime) -> Pair | None:
    """Return a certificate that still serves, None for one that does not."""
    if pair is None or set(names_in(pair.certificate)) != set(names):
        return None
    if days_left(pair.certificate, now) < RENEW_DAYS or not is_below(pair.certificate, authority.certificate):
        return None
    return pair


def _passwords(wanted: Iterable[str], known: Mapping[str, str]) -> dict[str, str]:
    """Return a password for each account; one that is no longer wanted is kept, it may be wanted again."""
    return {**known, **{name: known.get(name) or password() for name in wanted}}
