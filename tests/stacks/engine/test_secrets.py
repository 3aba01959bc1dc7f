"""Tests of stacks.engine.secrets."""

from unittest.mock import patch

import pytest
from cryptography.hazmat.primitives.kdf.pbkdf2 import PBKDF2HMAC

from govcloud.errors import InputInvalid
from stacks.engine.secrets import SecretsCipher
from stacks.engine.values import mark_secret
from tests.stacks.engine.conftest import PASSPHRASE

# From the tests of Pulumi's own passphrase provider.
CLI_PASSPHRASE = "password"
CLI_SALT = "v1:fozI5u6B030=:v1:F+6ZduKKd8G0/V7L:PGMFeIzwobWRKmEAzUdaQHqC5mMRIQ=="


@pytest.fixture
def reuse_derived_keys() -> None:
    """Override the global fixture, because these tests need new salts."""


def test_encrypted_value_decrypts_to_the_original() -> None:
    """The ciphertext does not contain the value."""
    secrets = SecretsCipher(PASSPHRASE)
    value = {"a": mark_secret({"deep": ["canary"]}), "b": 2}

    sealed = secrets.encrypt(value)

    assert "canary" not in str(sealed)
    assert secrets.decrypt(sealed) == value


def test_value_without_secrets_derives_no_key() -> None:
    """The same object is returned, and no time is spent on key derivation."""
    secrets, value = SecretsCipher("never derived", "v1:AAAAAAAAAAA=:v1:AAAA:AAAA"), {"a": [1]}

    assert secrets.encrypt(value) is value
    assert secrets.decrypt(value) is value


def test_salt_from_the_pulumi_cli_is_accepted() -> None:
    """A salt written by the Pulumi CLI verifies with its passphrase."""
    SecretsCipher(CLI_PASSPHRASE, CLI_SALT).verify_passphrase()


def test_wrong_passphrase_is_reported_with_a_fix() -> None:
    """A wrong passphrase is invalid input, not a traceback from the cipher."""
    with pytest.raises(InputInvalid) as caught:
        SecretsCipher("wrong", CLI_SALT).verify_passphrase()

    assert caught.value.code == "stack-passphrase-wrong"
    assert "口令" in caught.value.say("zh")


def test_same_salt_derives_the_key_once() -> None:
    """Stacks that share a salt share one key derivation."""
    salt = SecretsCipher(PASSPHRASE).salt
    SecretsCipher(PASSPHRASE, salt).verify_passphrase()

    with patch("stacks.engine.secrets.PBKDF2HMAC", wraps=PBKDF2HMAC) as derivation:
        SecretsCipher(PASSPHRASE, salt).verify_passphrase()
        assert derivation.call_count == 0
        assert SecretsCipher(PASSPHRASE).salt != salt
        assert derivation.call_count == 1


def test_corrupt_ciphertext_is_invalid_input() -> None:
    """A modified ciphertext is reported as corrupt."""
    secrets = SecretsCipher(PASSPHRASE)
    sealed = secrets.encrypt(mark_secret("x"))
    sealed["ciphertext"] = sealed["ciphertext"][:-6] + "AAAA=="

    with pytest.raises(InputInvalid, match="encrypted value"):
        secrets.decrypt(sealed)
