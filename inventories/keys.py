"""The credentials with which an operator's command authenticates to the services of a cloud."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from govcloud.home import Home
from govcloud.text import Text
from inventories.authority import Pair, new_certificate
from inventories.credentials import Credentials
from inventories.opening import Opened
from inventories.vault import SECRETS, Vault
from stacks.rollout.sealing import open_secrets
from stacks.store.sharing import look

OPERATOR = "operator"
OPERATOR_DAYS = 1


@dataclass(frozen=True)
class OperatorKeys:
    """The CA bundle, client certificate and passwords for one command. The certificate is never stored."""

    authority: str
    operator: Pair
    passwords: Mapping[str, str] = field(repr=False)
    other_passwords: Mapping[str, str] = field(default_factory=dict, repr=False)
    """During a rotation, the alternative passwords that a host may have."""


def vault_of(opened: Opened, environ: Mapping[str, str], note: Callable[[Text], None]) -> Vault:
    """Return the vault that stores a cloud's secrets."""
    return _vault(opened.home, environ, note)


def operator_keys(home: Home, environ: Mapping[str, str], note: Callable[[Text], None]) -> OperatorKeys | None:
    """Issue credentials for one command; return None if the cloud has no secrets yet, without creating any.

    Raises InputInvalid if the passphrase does not decrypt the secrets.
    """
    kept = read_credentials(home, environ, note)
    if kept is None:
        return None
    operator = new_certificate(kept.authority, OPERATOR, (OPERATOR,), datetime.now(UTC), OPERATOR_DAYS)
    return OperatorKeys(kept.trusted, operator, kept.passwords, kept.other_passwords)


def read_credentials(home: Home, environ: Mapping[str, str], note: Callable[[Text], None]) -> Credentials | None:
    """Return the stored secrets, or None if the cloud has none yet."""
    look(home, note)
    return _vault(home, environ, note).read(()) if (home.folder / SECRETS).exists() else None


def _vault(home: Home, environ: Mapping[str, str], note: Callable[[Text], None]) -> Vault:
    return Vault(home.folder / SECRETS, open_secrets(home, environ, note))
