"""Generates the certificates and passwords of a cloud's hosts, keeping existing ones that are still valid."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum
from typing import Any
from zlib import crc32

from inventories import application_secrets
from inventories.ansible import mark_unsafe
from inventories.certificates import (
    HOST_DAYS,
    NO_ETCD,
    RENEW_DAYS,
    CertificatePair,
    create_ca,
    days_left,
    derive_etcd_ca,
    derive_log_ca,
    derive_log_certificate,
    is_server_only,
    is_signed_by,
    issue_certificate,
    read_alt_names,
)
from inventories.clusters import is_etcd_client, sql_identifier
from inventories.dependencies import list_dependents
from inventories.hosts import HostRegistry, PlannedHost
from inventories.receivers import build_receiver_secrets
from inventories.settings.data_flows import derive_flow_passwords
from inventories.settings.engines import CACHE_SETTINGS
from inventories.settings.object_store import secret_name, secret_names_by_account
from stacks.passwords import generate_password
from topology.derived.application_traffic import list_naming_services
from topology.derived.applications import PROBE_DATABASE, find_application
from topology.derived.data_flows import list_hosted_databases
from topology.derived.dependencies import app_account_name, find_app_store
from topology.derived.hostnames import service_domain
from topology.derived.service_kind import get_kind_spec, list_databases, select_capable_services
from topology.kind_names import MANAGED_APPLICATION

DATABASE_ACCOUNTS = ("superuser", "replication", "rewind")
"""The accounts that every database service has, in addition to the owners of its databases."""
PATRONI_API_ACCOUNT = "restapi"
"""The cloud-wide account for Patroni's REST API; changing a cluster also requires an operator certificate."""
BACKUP_PASSPHRASE_NAME = "backups"  # noqa: S105 - the name of a secret, not its value
"""The name of the backup encryption passphrase. It is never rotated, so that old backups stay restorable."""
SITE_SPREAD_DAYS, HOST_SPREAD_DAYS = 10, 7


class RenewalStage(StrEnum):
    """The stages of a secret rotation, in order."""

    ANNOUNCE = "announce"
    """First rotation stage: hosts use the old secrets and also accept the new ones."""
    SWITCH = "switch"
    """Second rotation stage: hosts use the new secrets and still accept the old ones."""
    RETIRE = "retire"
    """Last rotation stage: hosts refuse the old secrets."""


@dataclass(frozen=True)
class Renewal:
    """A secret rotation in progress: its stage, and the secrets that hosts accept in addition to those in use.

    `ssh_key` is None if it is not being rotated. Database sessions opened before `end_sessions` (ISO time) are ended.
    """

    stage: RenewalStage
    authority: CertificatePair | None = None
    passwords: Mapping[str, str] = field(default_factory=dict, repr=False)
    ssh_key: str | None = field(default=None, repr=False)
    end_sessions: str = ""


@dataclass(frozen=True)
class CloudSecrets:
    """The secrets of a cloud: CA, host certificates by host name, passwords by account, and SSH key.

    The first database service uses plain account names (`superuser`); later ones are prefixed (`archive.superuser`).
    `ssh_key` is empty as long as hosts are accessed with the key pairs that Nova generated.

    `time_zones` has the time zone of each service whose databases share one. It is not secret, but like the passwords
    it is chosen at the service's first deployment, and must outlive all its hosts.
    """

    authority: CertificatePair
    hosts: Mapping[str, CertificatePair] = field(repr=False)
    passwords: Mapping[str, str] = field(repr=False)
    ssh_key: str = field(default="", repr=False)
    renewal: Renewal | None = None
    time_zones: Mapping[str, str] = field(default_factory=dict)

    @property
    def authorities(self) -> tuple[CertificatePair, ...]:
        other = self.renewal and self.renewal.authority
        return (self.authority, other) if other else (self.authority,)

    @property
    def ca_bundle(self) -> str:
        """The PEM certificates of all trusted CAs."""
        return "".join(pair.certificate for pair in self.authorities)

    @property
    def other_passwords(self) -> Mapping[str, str]:
        return self.renewal.passwords if self.renewal else {}

    @property
    def ssh_keys(self) -> tuple[str, ...]:
        """The SSH private keys that hosts accept; an empty string stands for Nova's key pairs."""
        other = self.renewal.ssh_key if self.renewal else None
        return (self.ssh_key,) if other is None else (self.ssh_key, other)


def refresh_secrets(registry: HostRegistry, before: CloudSecrets | None, now: datetime) -> CloudSecrets:
    """Return the cloud's secrets with missing passwords generated and missing or outdated host certificates issued.

    Everything in `before` that is still valid is kept.
    """
    old = before or CloudSecrets(create_ca(registry.cloud.name, now), {}, {})
    hosts = {
        host.name: _keep_if_valid(registry, old, host, now)
        or issue_host_certificate(registry, old.authority, host, now)
        for host in registry.hosts
    }
    known = {**old.passwords, **application_secrets.generate_missing_secrets(registry.cloud, old.passwords)}
    passwords = _fill_passwords(_list_accounts(registry, before), known)
    return replace(old, hosts=hosts, passwords=passwords, time_zones=choose_time_zones(registry, old))


def choose_time_zones(registry: HostRegistry, old: CloudSecrets) -> dict[str, str]:
    """Return the services' time zones. A deployed service keeps its own, unless the topology declares another."""
    zones = dict(old.time_zones)
    for name, service in registry.cloud.services.items():
        if choose := get_kind_spec(service.kind).choose_time_zone:
            # Version 1 recorded none, and its default was UTC.
            is_deployed = any(host.name in old.hosts for host in registry.of_service(name))
            zones[name] = choose(registry.cloud, name, zones.get(name, "+00:00" if is_deployed else None))
    return zones


def issue_host_certificate(
    registry: HostRegistry, authority: CertificatePair, host: PlannedHost, now: datetime
) -> CertificatePair:
    """Issue a host certificate. Expiry is staggered by site, so that a missed renewal affects one site first."""
    earlier = list(registry.cloud.sites).index(host.site) * SITE_SPREAD_DAYS
    earlier += crc32(host.name.encode()) % HOST_SPREAD_DAYS
    names, server_only = certificate_names(registry, host), _is_department_host(registry, host)
    return issue_certificate(authority, host.name, names, now, HOST_DAYS - earlier, server_only=server_only)


def _is_department_host(registry: HostRegistry, host: PlannedHost) -> bool:
    """Return whether a host runs a department's code as root, and so must not get a client certificate."""
    return registry.service(host).kind == MANAGED_APPLICATION


def certificate_names(registry: HostRegistry, host: PlannedHost) -> tuple[str, ...]:
    """Return the subject alternative names for a host's certificate, including its service's DNS name, if any."""
    etcd_marker = () if is_etcd_client(registry, host) else (NO_ETCD,)
    return (host.name, "localhost", host.address, "127.0.0.1", *_list_service_names(registry, host), *etcd_marker)


def _list_service_names(registry: HostRegistry, host: PlannedHost) -> tuple[str, ...]:
    cloud = registry.cloud
    if _is_department_host(registry, host):
        application = find_application(cloud, host.service)
        return (application.build_dns_name(cloud),) if application and application.is_routed else ()
    has_name = registry.service(host).kind == "app" or list_naming_services(cloud, host.service)
    return (f"{host.service}.{service_domain(cloud)}",) if has_name else ()


def _list_accounts(registry: HostRegistry, before: CloudSecrets | None) -> Iterator[str]:
    """Yield the accounts that need a password."""
    yield from (*DATABASE_ACCOUNTS, PATRONI_API_ACCOUNT, BACKUP_PASSPHRASE_NAME)
    yield from (sql_identifier(app) for app in registry.cloud.of_kind("app"))
    for store in registry.cloud.of_kind("object-store"):
        yield from secret_names_by_account(registry.cloud, store).values()
    databases = tuple(select_capable_services(registry.cloud, lambda kind: kind.has_platform_accounts))
    if not all(list_dependents(registry.cloud, database, "app") for database in list_databases(registry.cloud)):
        yield application_secrets.PROBE_SECRET_NAME
    for database in databases[1:] if before is None else databases:
        # An existing cluster keeps its original passwords; a cluster exists if its hosts already have certificates.
        if before is None or not any(host.name in before.hosts for host in registry.of_service(database)):
            yield from (f"{database}.{account}" for account in DATABASE_ACCOUNTS)


def _database_passwords(registry: HostRegistry, credentials: CloudSecrets, database: str) -> dict[str, str]:
    """Return the passwords that the servers of a database service receive."""
    known = credentials.passwords
    account_passwords = {account: known.get(f"{database}.{account}") or known[account] for account in DATABASE_ACCOUNTS}
    owners = [sql_identifier(app) for app in list_dependents(registry.cloud, database, "app")]
    hosted = {
        **{need.storage_name: known[need.secret_name] for need in list_hosted_databases(registry.cloud, database)},
        **({} if owners else {PROBE_DATABASE: known[application_secrets.PROBE_SECRET_NAME]}),
    }
    if not get_kind_spec(registry.cloud.services[database].kind).has_platform_accounts:
        return hosted
    return {
        # The platform's accounts follow, so that an application can never choose one of their passwords.
        **hosted,
        **account_passwords,
        PATRONI_API_ACCOUNT: known[PATRONI_API_ACCOUNT],
        **{name: known[name] for name in owners},
    }


def _fallback_passwords(registry: HostRegistry, credentials: CloudSecrets, app: str) -> dict[str, str]:
    """Return an application's second database password and S3 secret key, which it also tries during a rotation."""
    store, others = find_app_store(registry.cloud, app) or "", credentials.other_passwords
    return {
        "database": others.get(sql_identifier(app), ""),
        "scans": others.get(secret_name(store, app_account_name(app)), ""),
    }


def secret_variables(registry: HostRegistry, credentials: CloudSecrets) -> dict[str, Any]:
    """Return the Ansible variables that contain secrets, with every string marked unsafe to prevent templating."""
    cloud = registry.cloud
    variables: dict[str, Any] = mark_unsafe(
        {
            "base_ca": credentials.ca_bundle,
            "etcd_ca": "".join(map(derive_etcd_ca, credentials.authorities)),
            "patroni_end_sessions": credentials.renewal.end_sessions if credentials.renewal else "",
            "app_other_secrets": {
                name: _fallback_passwords(registry, credentials, name) for name in cloud.of_kind("app")
            },
            "base_tls": {
                name: {"certificate": pair.certificate, "key": pair.key} for name, pair in credentials.hosts.items()
            },
            "base_log_ca": "".join(map(derive_log_ca, credentials.authorities)),
            "base_log_certificates": {
                name: derive_log_certificate(credentials.authority, pair.certificate)
                for name, pair in credentials.hosts.items()
                if is_server_only(pair.certificate)
            },
            "database_passwords": {
                name: _database_passwords(registry, credentials, name) for name in list_databases(cloud)
            },
            "database_time_zones": choose_time_zones(registry, credentials),
            "flow_passwords": {
                name: derive_flow_passwords(cloud, name, credentials.passwords)
                for name in select_capable_services(cloud, lambda kind: kind.runs_data_flows)
            },
            "cache_passwords": {
                name: cache.derive_cache_passwords(
                    cloud, name, credentials.passwords, credentials.passwords[BACKUP_PASSPHRASE_NAME]
                )
                for name, service in cloud.services.items()
                if (cache := CACHE_SETTINGS.get(service.kind))
            },
            "app_passwords": {name: credentials.passwords[sql_identifier(name)] for name in cloud.of_kind("app")},
            "object_store_passwords": {
                name: {
                    account: credentials.passwords[secret]
                    for account, secret in secret_names_by_account(cloud, name).items()
                }
                for name in cloud.of_kind("object-store")
            },
            "receiver_secrets": build_receiver_secrets(cloud, credentials.passwords),
            "backup_passphrase": credentials.passwords[BACKUP_PASSPHRASE_NAME],
            **application_secrets.build_secret_variables(cloud, credentials.passwords),
        }
    )
    return variables


def list_secret_strings(credentials: CloudSecrets) -> tuple[str, ...]:
    """Return the strings that must never appear in output: all passwords, and the secret lines of each private key.

    The longest come first: redacting a short secret inside a longer one would leave the longer one partly readable.
    """
    keys = (
        line for pair in (*credentials.authorities, *credentials.hosts.values()) for line in private_key_lines(pair.key)
    )
    forms = (form for entry in credentials.passwords.items() for form in application_secrets.list_secret_forms(*entry))
    found = (*credentials.passwords.values(), *credentials.other_passwords.values(), *keys, *forms)
    return tuple(sorted(found, key=len, reverse=True))


def private_key_lines(key: str) -> Iterable[str]:
    """Return the two lines of a PEM key that contain the private part; the third line is the public key."""
    return [line for line in key.splitlines() if line and not line.startswith("-----")][:2]


def _keep_if_valid(
    registry: HostRegistry, old: CloudSecrets, host: PlannedHost, now: datetime
) -> CertificatePair | None:
    """Return a host's certificate if it still has the right names, uses and CA and is not due for renewal."""
    pair = old.hosts.get(host.name)
    if pair is None or set(read_alt_names(pair.certificate)) != set(certificate_names(registry, host)):
        return None
    if is_server_only(pair.certificate) != _is_department_host(registry, host):
        return None
    is_current = RENEW_DAYS <= days_left(pair.certificate, now) <= HOST_DAYS + 1
    return pair if is_current and is_signed_by(pair.certificate, old.authority.certificate) else None


def _fill_passwords(accounts: Iterable[str], known: Mapping[str, str]) -> dict[str, str]:
    """Return a password for each account. Passwords of removed accounts are kept in case the accounts return."""
    return {**known, **{name: known.get(name) or generate_password() for name in accounts}}
