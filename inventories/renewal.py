"""Rotates the secrets of a running cloud in three stages.

Hosts that are one stage apart accept each other, so a stage may begin only when every host has finished the last one.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime

from govcloud.errors import GateRefused
from govcloud.text import Text
from inventories.authority import days_left, new_authority
from inventories.credentials import BACKUPS, Credentials, Renewal, Stage, issue, renewed
from inventories.hosts import Register
from inventories.ssh_keys import new_ssh_key
from stacks.passwords import password

SECRETS = ("certificates", "authority", "passwords", "ssh-key")
ANNOUNCE_DAYS, SWITCH_DAYS = 365, 90
"""The CA's remaining days at which a new CA is automatically announced, and then put into use."""


def due(register: Register, before: Credentials | None, now: datetime) -> Credentials:
    """Return the secrets with everything that is close to expiry renewed; starts a CA rotation when one is due."""
    found = renewed(register, before, now)
    if not found.renewal and days_left(found.authority.certificate, now) < ANNOUNCE_DAYS:
        found = begin(register, found, {"authority"}, now)
    if days_left(found.authority.certificate, now) <= 0:
        # With an expired CA no rotation stage could complete, so replace it at once.
        coming = found.authorities[-1]
        valid = coming if days_left(coming.certificate, now) > 0 else new_authority(register.cloud.name, now)
        renewal = found.renewal and replace(found.renewal, authority=None)
        found = _reissued(register, replace(found, authority=valid, renewal=renewal), now)
    return found


def is_urgent(credentials: Credentials, now: datetime) -> bool:
    """Return whether a CA expires so soon that the rotation must advance without being requested."""
    return any(days_left(pair.certificate, now) < SWITCH_DAYS for pair in credentials.authorities)


def begin(register: Register, old: Credentials, secrets: Collection[str], now: datetime) -> Credentials:
    """Start rotating the named kinds of secrets. Raises GateRefused while another rotation is in progress."""
    if set(secrets) == {"certificates"}:
        return _reissued(register, old, now)
    if old.renewal:
        raise GateRefused(
            Text(
                f"a secret rotation is already in progress, at stage {old.renewal.stage}",
                f"已有轮换进行中，阶段：{old.renewal.stage}",
            ),
            code="rotation-in-progress",
            where=register.cloud.name,
            fix=Text("finish it first: `govcloud secrets renew PATH`", "请先完成：`govcloud secrets renew PATH`"),
        )
    renewal = Renewal(
        Stage.ANNOUNCE,
        new_authority(register.cloud.name, now) if "authority" in secrets else None,
        {name: password() for name in old.passwords if name != BACKUPS and "passwords" in secrets},
        new_ssh_key() if "ssh-key" in secrets else None,
    )
    return _reissued(register, replace(old, renewal=renewal), now)


def advance(register: Register, old: Credentials, now: datetime) -> Credentials:
    """Return the secrets for the next stage of the rotation."""
    other = old.renewal
    if other is None or other.stage is Stage.RETIRE:
        return replace(old, renewal=None)
    if other.stage is Stage.SWITCH:
        last = Renewal(Stage.RETIRE, end_sessions=now.isoformat() if other.passwords else "")
        return _reissued(register, replace(old, renewal=last), now)
    former = Renewal(
        Stage.SWITCH,
        old.authority if other.authority else None,
        {name: old.passwords[name] for name in other.passwords},
        old.ssh_key if other.ssh_key else None,
    )
    passwords = {**old.passwords, **other.passwords}
    new = Credentials(other.authority or old.authority, {}, passwords, other.ssh_key or old.ssh_key, former)
    return _reissued(register, new, now)


def _reissued(register: Register, credentials: Credentials, now: datetime) -> Credentials:
    """Reissue all host certificates, which marks every host for reconfiguration and makes Patroni reload the CAs."""
    hosts = {host.name: issue(register, credentials.authority, host, now) for host in register.hosts}
    return replace(credentials, hosts=hosts)
