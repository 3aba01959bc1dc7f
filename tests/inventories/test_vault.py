"""The secrets file is encrypted, written atomically, and never re-created for a deployed cloud."""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from inventories.credentials import CloudSecrets, list_secret_strings, refresh_secrets
from inventories.vault import Vault
from stacks.engine.secrets import SecretsCipher
from tests.inventories import clouds

CIPHER = SecretsCipher("right")
SECRETS = refresh_secrets(clouds.hosts(), None, datetime(2026, 1, 1, tzinfo=UTC))


def vault(folder: Path, passphrase: str = "right") -> Vault:
    """Return the vault; deriving the key of the right passphrase is done once for all tests."""
    return Vault(folder / "secrets.json", CIPHER if passphrase == "right" else SecretsCipher(passphrase))


def test_vault_reads_back_what_was_written(tmp_path: Path) -> None:
    """Certificates, keys and passwords are the same after reading."""
    vault(tmp_path).write(SECRETS)

    assert vault(tmp_path).read(()) == SECRETS


def test_vault_file_has_no_plaintext_secret(tmp_path: Path) -> None:
    """The file has mode 0600, and only certificates are readable in it."""
    vault(tmp_path).write(SECRETS)
    text = (tmp_path / "secrets.json").read_text(encoding="utf-8")

    assert not [secret for secret in list_secret_strings(SECRETS) if secret in text]
    assert SECRETS.authority.certificate in json.loads(text)["credentials"]["authority"]["certificate"]
    assert (tmp_path / "secrets.json").stat().st_mode & 0o777 == 0o600


@pytest.mark.slow
def test_vault_with_the_wrong_passphrase_is_refused(tmp_path: Path) -> None:
    """The file stays as it is, and the message names it."""
    vault(tmp_path).write(SECRETS)
    before = (tmp_path / "secrets.json").read_bytes()

    with pytest.raises(InputInvalid) as caught:
        vault(tmp_path, "wrong").read(())
    assert caught.value.code == "stack-passphrase-wrong"
    assert caught.value.where == str(tmp_path / "secrets.json")
    assert (tmp_path / "secrets.json").read_bytes() == before


def test_missing_vault_of_a_deployed_cloud_is_refused(tmp_path: Path) -> None:
    """New secrets would break authentication between the hosts."""
    with pytest.raises(GateRefused, match=r"\b2\b") as caught:
        vault(tmp_path).read(["a", "b"])
    assert caught.value.code == "secrets-file-missing"


def test_missing_vault_of_a_new_cloud_is_empty(tmp_path: Path) -> None:
    """Reading does not create the file."""
    assert vault(tmp_path).read(()) is None
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("text", ["", "{", "[]", '{"salt": "x"}', '{"salt": "x", "credentials": {"hosts": 1}}'])
def test_damaged_vault_is_refused_and_kept(tmp_path: Path, text: str) -> None:
    """The file is not overwritten."""
    (tmp_path / "secrets.json").write_text(text, encoding="utf-8")

    with pytest.raises(InputInvalid):
        vault(tmp_path).read(())
    assert (tmp_path / "secrets.json").read_text(encoding="utf-8") == text


def test_vault_write_to_an_unwritable_path_raises() -> None:
    """The error is not swallowed."""
    full = Path("/dev/full")
    if not full.exists():
        pytest.skip("no /dev/full")
    with pytest.raises((OSError, OutsideFailed)):
        Vault(Path("/dev/full/secrets.json"), CIPHER).write(SECRETS)


def test_second_write_replaces_the_vault(tmp_path: Path) -> None:
    """No temporary file remains."""
    later = CloudSecrets(SECRETS.authority, SECRETS.hosts, {**SECRETS.passwords, "taxes": "new"})
    vault(tmp_path).write(SECRETS)
    vault(tmp_path).write(later)

    assert vault(tmp_path).read(()) == later
    assert [path.name for path in tmp_path.iterdir()] == ["secrets.json"]


def test_secrets_file_of_the_first_release_is_readable() -> None:
    """The sample was written by d2d3bf5; its CA and passwords stay in use."""
    stored = Vault(Path(__file__).parents[1] / "golden/inventories/secrets-d2d3bf5.json", CIPHER).read(())
    later = refresh_secrets(clouds.hosts(), stored, datetime(2026, 2, 1, tzinfo=UTC))

    assert (list(stored.hosts), stored.renewal, stored.ssh_key) == (["quorum-east-1"], None, "")
    assert (later.authority, later.passwords["superuser"]) == (stored.authority, "sample")
