"""What hosts prove themselves with: certificates and passwords of a cloud, renewed only where they must be."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum
from typing import Any
from zlib import crc32

from inventories.ansible import unsafe
from inventories.authority import (
    HOST_DAYS,
    NO_ETCD,
    RENEW_DAYS,
    Pair,
    days_left,
    etcd_anchor,
    is_below,
    names_in,
    new_authority,
    new_certificate,
)
from inventories.clusters import is_etcd_client, sql
from inventories.hosts import Host, Register
from inventories.settings.dns import domain
from inventories.settings.object_store import account_of, buckets, secret_name
from inventories.uses import users
from stacks.passwords import password
from topology.kinds.object_store import store_of

ACCOUNTS = ("superuser", "replication", "rewind")
"""Accounts of every database service; the owners of databases come on top."""
OPERATOR = "restapi"
"""What changes a cluster by Patroni's REST interface, together with an operator's certificate: one for the cloud."""
BACKUPS = "backups"
"""The passphrase that seals backups: whoever restores one years later needs it as it was."""
SITE_SPREAD_DAYS, HOST_SPREAD_DAYS = 10, 7


class Stage(StrEnum):
    ANNOUNCE = "announce"
    """hosts use the old secrets and accept the new ones too"""
    SWITCH = "switch"
    """they use the new ones and still accept the old ones"""
    RETIRE = "retire"
    """the old ones are refused"""


@dataclass(frozen=True)
class Renewal:
    """A renewal under way, with the secrets that are accepted besides those in use.

    `ssh_key` is None where it is not renewed. `end_sessions` is the ISO time before which database sessions must end.
    """

    stage: Stage
    authority: Pair | None = None
    passwords: Mapping[str, str] = field(default_factory=dict, repr=False)
    ssh_key: str | None = field(default=None, repr=False)
    end_sessions: str = ""


@dataclass(frozen=True)
class Credentials:
    """`hosts` are certificates by host, `passwords` by account: `superuser`, or `archive.superuser` for one database.

    The database that a cloud began with has the plain names. `ssh_key` is empty while hosts are entered with the keys
    that Nova made.
    """

    authority: Pair
    hosts: Mapping[str, Pair] = field(repr=False)
    passwords: Mapping[str, str] = field(repr=False)
    ssh_key: str = field(default="", repr=False)
    renewal: Renewal | None = None

    @property
    def authorities(self) -> tuple[Pair, ...]:
        other = self.renewal and self.renewal.authority
        return (self.authority, other) if other else (self.authority,)

    @property
    def trusted(self) -> str:
        """The certificates of all authorities, PEM."""
        return "".join(pair.certificate for pair in self.authorities)

    @property
    def other_passwords(self) -> Mapping[str, str]:
        return self.renewal.passwords if self.renewal else {}

    @property
    def ssh_keys(self) -> tuple[str, ...]:
        """The keys that open hosts; an empty one stands for Nova's."""
        other = self.renewal.ssh_key if self.renewal else None
        return (self.ssh_key,) if other is None else (self.ssh_key, other)


def renewed(register: Register, before: Credentials | None, now: datetime) -> Credentials:
    """Return the credentials that hosts need now: the old ones, except where missing, near their end or outdated."""
    old = before or Credentials(new_authority(register.cloud.name, now), {}, {})
    hosts = {
        host.name: _kept(old.hosts.get(host.name), old.authority, names_of(register, host), now)
        or issue(register, old.authority, host, now)
        for host in register.hosts
    }
    return replace(old, hosts=hosts, passwords=_passwords(_accounts(register, before), old.passwords))


def issue(register: Register, authority: Pair, host: Host, now: datetime) -> Pair:
    """Return a new certificate. Those of different sites end days apart, so a missed renewal stops one site first."""
    earlier = list(register.cloud.sites).index(host.site) * SITE_SPREAD_DAYS
    earlier += crc32(host.name.encode()) % HOST_SPREAD_DAYS
    return new_certificate(authority, host.name, names_of(register, host), now, HOST_DAYS - earlier)


def names_of(register: Register, host: Host) -> tuple[str, ...]:
    """Return what a host's certificate is for: itself, and the service's name where users come by that name."""
    entrance = (f"{host.service}.{domain(register.cloud)}",) if register.service(host).kind == "app" else ()
    barred = () if is_etcd_client(register, host) else (NO_ETCD,)
    return (host.name, "localhost", host.address, "127.0.0.1", *entrance, *barred)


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


def _others(register: Register, credentials: Credentials, app: str) -> dict[str, str]:
    """Return what an application tries as well during a renewal."""
    store, others = store_of(register.cloud, app) or "", credentials.other_passwords
    return {"database": others.get(sql(app), ""), "scans": others.get(secret_name(store, account_of(app)), "")}


def extra_variables(register: Register, credentials: Credentials) -> dict[str, Any]:
    """Return the variables that carry secrets, every string marked so that Ansible evaluates none."""
    cloud = register.cloud
    found: dict[str, Any] = unsafe(
        {
            "base_ca": credentials.trusted,
            "etcd_ca": "".join(map(etcd_anchor, credentials.authorities)),
            "patroni_end_sessions": credentials.renewal.end_sessions if credentials.renewal else "",
            "app_other_secrets": {name: _others(register, credentials, name) for name in cloud.of_kind("app")},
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
    keys = (line for pair in (*credentials.authorities, *credentials.hosts.values()) for line in key_body(pair.key))
    return (*credentials.passwords.values(), *credentials.other_passwords.values(), *keys)


def key_body(key: str) -> Iterable[str]:
    """Return the lines of a PEM key that hold what is private in it; the third is the public half."""
    return [line for line in key.splitlines() if line and not line.startswith("-----")][:2]


def _kept(pair: Pair | None, authority: Pair, names: tuple[str, ...], now: datetime) -> Pair | None:
    """Return a certificate that still serves, None for one that does not."""
    if pair is None or set(names_in(pair.certificate)) != set(names):
        return None
    timely = RENEW_DAYS <= days_left(pair.certificate, now) <= HOST_DAYS + 1
    return pair if timely and is_below(pair.certificate, authority.certificate) else None


def _passwords(wanted: Iterable[str], known: Mapping[str, str]) -> dict[str, str]:
    """Return a password for each account; one that is no longer wanted is kept, it may be wanted again."""
    return {**known, **{name: known.get(name) or password() for name in wanted}}
