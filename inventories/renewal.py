"""Rotates the secrets of a running cloud in three stages.

The stages are announce, switch and retire. Two hosts can authenticate to each other only if they are at most one
stage apart, so a stage may begin only when every host has finished the previous stage.
"""

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime

from govcloud.errors import GateRefused
from govcloud.text import Text
from inventories.application_secrets import is_application_secret
from inventories.certificates import RENEW_DAYS, create_ca, days_left
from inventories.credentials import (
    BACKUP_PASSPHRASE_NAME,
    CloudSecrets,
    Renewal,
    RenewalStage,
    issue_host_certificate,
    refresh_secrets,
)
from inventories.hosts import HostRegistry
from inventories.ssh_keys import generate_ssh_key
from stacks.passwords import generate_password

SECRET_KINDS = ("certificates", "authority", "passwords", "ssh-key")
ANNOUNCE_DAYS, SWITCH_DAYS = 730, RENEW_DAYS
"""How many days before the CA expires hosts start to trust a new CA (announce), and start to use it (switch)."""


def renew_expiring(registry: HostRegistry, before: CloudSecrets | None, now: datetime) -> CloudSecrets:
    """Return the secrets with everything that is close to expiry renewed; starts a CA rotation when one is due."""
    secrets = refresh_secrets(registry, before, now)
    if not secrets.renewal and days_left(secrets.authority.certificate, now) < ANNOUNCE_DAYS:
        secrets = begin_renewal(registry, secrets, {"authority"}, now)
    if days_left(secrets.authority.certificate, now) <= 0:
        # With an expired CA no rotation stage could complete, so replace it at once.
        next_ca = secrets.authorities[-1]
        valid = next_ca if days_left(next_ca.certificate, now) > 0 else create_ca(registry.cloud.name, now)
        renewal = secrets.renewal and replace(secrets.renewal, authority=None)
        secrets = _reissue_certificates(registry, replace(secrets, authority=valid, renewal=renewal), now)
    return secrets


def is_renewal_urgent(credentials: CloudSecrets, now: datetime) -> bool:
    """Return whether a CA expires within SWITCH_DAYS, in which case the CA rotation advances automatically."""
    return any(days_left(pair.certificate, now) < SWITCH_DAYS for pair in credentials.authorities)


def begin_renewal(registry: HostRegistry, old: CloudSecrets, secrets: Collection[str], now: datetime) -> CloudSecrets:
    """Start rotating the named kinds of secrets. Raises GateRefused while another rotation is in progress."""
    if set(secrets) == {"certificates"}:
        return _reissue_certificates(registry, old, now)
    if old.renewal:
        raise GateRefused(
            Text(
                f"a secret rotation is already in progress, at stage {old.renewal.stage}",
                f"已有轮换进行中，阶段：{old.renewal.stage}",
            ),
            code="rotation-in-progress",
            where=registry.cloud.name,
            fix=Text(
                "finish that rotation first: `govcloud secrets renew PATH`", "请先完成：`govcloud secrets renew PATH`"
            ),
        )
    renewal = Renewal(
        RenewalStage.ANNOUNCE,
        create_ca(registry.cloud.name, now) if "authority" in secrets else None,
        {
            name: generate_password()
            for name in old.passwords
            if "passwords" in secrets and name != BACKUP_PASSPHRASE_NAME and not is_application_secret(name)
        },
        generate_ssh_key() if "ssh-key" in secrets else None,
    )
    return _reissue_certificates(registry, replace(old, renewal=renewal), now)


def advance_renewal(registry: HostRegistry, old: CloudSecrets, now: datetime) -> CloudSecrets:
    """Return the secrets for the next stage of the rotation."""
    other = old.renewal
    if other is None or other.stage is RenewalStage.RETIRE:
        return replace(old, renewal=None)
    if other.stage is RenewalStage.SWITCH:
        last = Renewal(RenewalStage.RETIRE, end_sessions=now.isoformat() if other.passwords else "")
        return _reissue_certificates(registry, replace(old, renewal=last), now)
    former = Renewal(
        RenewalStage.SWITCH,
        old.authority if other.authority else None,
        {name: old.passwords[name] for name in other.passwords},
        old.ssh_key if other.ssh_key else None,
    )
    passwords = {**old.passwords, **other.passwords}
    authority, ssh_key = other.authority or old.authority, other.ssh_key or old.ssh_key
    new = replace(old, authority=authority, passwords=passwords, ssh_key=ssh_key, renewal=former)
    return _reissue_certificates(registry, new, now)


def _reissue_certificates(registry: HostRegistry, credentials: CloudSecrets, now: datetime) -> CloudSecrets:
    """Reissue all host certificates, which marks every host for reconfiguration and makes Patroni reload the CAs."""
    hosts = {host.name: issue_host_certificate(registry, credentials.authority, host, now) for host in registry.hosts}
    return replace(credentials, hosts=hosts)
