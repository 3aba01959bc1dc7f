"""The credentials with which an operator's command authenticates to the services of a cloud."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from govcloud.home import StateDirectory
from govcloud.text import Text
from inventories.certificates import CertificatePair, issue_certificate
from inventories.credentials import CloudSecrets
from inventories.loading import LoadedInventory
from inventories.vault import SECRETS_FILE, Vault
from stacks.encryption import open_secrets
from stacks.store.sharing import try_pull_state

OPERATOR = "operator"
OPERATOR_DAYS = 1


@dataclass(frozen=True)
class OperatorCredentials:
    """The CA bundle, client certificate and passwords for one command. The certificate is never stored."""

    authority: str
    operator: CertificatePair
    passwords: Mapping[str, str] = field(repr=False)
    other_passwords: Mapping[str, str] = field(default_factory=dict, repr=False)
    """During a password rotation, each account's second password (old or new), which some hosts may be using."""


def open_vault(inventory: LoadedInventory, environ: Mapping[str, str], note: Callable[[Text], None]) -> Vault:
    """Return the vault that stores a cloud's secrets."""
    return _open_vault_in(inventory.home, environ, note)


def issue_operator_credentials(
    state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]
) -> OperatorCredentials | None:
    """Return a short-lived operator client certificate, with the cloud's CA bundle and passwords.

    Return None if the cloud has no secrets yet; this function never creates them.

    Raises InputInvalid if the passphrase does not decrypt the secrets.
    """
    stored = read_cloud_secrets(state_dir, environ, note)
    if stored is None:
        return None
    operator = issue_certificate(stored.authority, OPERATOR, (OPERATOR,), datetime.now(UTC), OPERATOR_DAYS)
    return OperatorCredentials(stored.ca_bundle, operator, stored.passwords, stored.other_passwords)


def read_cloud_secrets(
    state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]
) -> CloudSecrets | None:
    """Return the stored secrets, or None if the cloud has none yet."""
    try_pull_state(state_dir, note)
    return _open_vault_in(state_dir, environ, note).read(()) if (state_dir.folder / SECRETS_FILE).exists() else None


def _open_vault_in(state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]) -> Vault:
    return Vault(state_dir.folder / SECRETS_FILE, open_secrets(state_dir, environ, note))
