"""Pulumi's passphrase secrets provider (PBKDF2-SHA256, AES-256-GCM), compatible with the Pulumi CLI."""

import base64
import json
import os
import threading
from typing import Any

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.pbkdf2 import PBKDF2HMAC

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.engine.values import SECRET, SIGNATURE, is_secret

_ROUNDS = 1_000_000
_SALT_BYTES = 8
_NONCE_BYTES = 12
_CHECK_PLAINTEXT = "pulumi"

_keys: dict[tuple[str, bytes], AESGCM] = {}
_deriving = threading.Lock()


def _derive_key(passphrase: str, salt: bytes) -> AESGCM:
    # One derivation takes a third of a second; a run opens a hundred stacks that share a salt.
    with _deriving:
        if (passphrase, salt) not in _keys:
            derived = PBKDF2HMAC(SHA256(), 32, salt, _ROUNDS).derive(passphrase.encode())
            _keys[passphrase, salt] = AESGCM(derived)
        return _keys[passphrase, salt]


def _encrypt(key: AESGCM, text: str) -> str:
    nonce = os.urandom(_NONCE_BYTES)
    sealed = key.encrypt(nonce, text.encode(), None)
    return f"v1:{base64.b64encode(nonce).decode()}:{base64.b64encode(sealed).decode()}"


def _decrypt(key: AESGCM, sealed: str) -> str:
    _, nonce, text = sealed.split(":")
    return key.decrypt(base64.b64decode(nonce), base64.b64decode(text), None).decode()


class SecretsCipher:
    """Encrypts and decrypts secret values. The key is derived on first use.

    `salt` has Pulumi's format `v1:<salt>:v1:<nonce>:<check value>`. If omitted, one is generated on first use.
    """

    def __init__(self, passphrase: str, salt: str | None = None) -> None:
        self._passphrase = passphrase
        self._salt = salt
        self._verified_key: AESGCM | None = None
        self._lock = threading.Lock()

    def with_salt(self, salt: str) -> SecretsCipher:
        """Return a cipher with the same passphrase but the given salt, to read another stack's secrets."""
        return self if salt == self._salt else SecretsCipher(self._passphrase, salt)

    @property
    def salt(self) -> str:
        """The salt in Pulumi's format, which includes a value for checking the passphrase. Generated on first use."""
        with self._lock:
            if self._salt is None:
                raw = os.urandom(_SALT_BYTES)
                self._verified_key = _derive_key(self._passphrase, raw)
                self._salt = f"v1:{base64.b64encode(raw).decode()}:{_encrypt(self._verified_key, _CHECK_PLAINTEXT)}"
            return self._salt

    def verify_passphrase(self) -> AESGCM:
        """Verify the passphrase and return the key. Raises InputInvalid if it is wrong or the salt is malformed."""
        salt = self.salt
        if self._verified_key is None:
            try:
                _, raw, proof = salt.split(":", 2)
                key = _derive_key(self._passphrase, base64.b64decode(raw, validate=True))
                proven = _decrypt(key, proof) == _CHECK_PLAINTEXT
            except InvalidTag:
                proven = False
            except ValueError as err:
                raise _corrupt_secret_error() from err
            if not proven:
                raise _wrong_passphrase_error()
            self._verified_key = key
        return self._verified_key

    def encrypt(self, value: Any) -> Any:
        """Return the value with every secret encrypted, or the same object if it has no secrets."""
        if is_secret(value):
            if "ciphertext" in value:
                return value
            text = json.dumps(value["value"], ensure_ascii=False, separators=(",", ":"))
            return {SIGNATURE: SECRET, "ciphertext": _encrypt(self.verify_passphrase(), text)}
        return _map_children(value, self.encrypt)

    def decrypt(self, value: Any) -> Any:
        """Return the value with every secret decrypted but still marked, or the same object if it has no secrets."""
        if not is_secret(value):
            return _map_children(value, self.decrypt)
        if "ciphertext" in value:
            try:
                text = _decrypt(self.verify_passphrase(), value["ciphertext"])
            except (InvalidTag, ValueError) as err:
                raise _corrupt_secret_error() from err
        else:
            text = value.get("plaintext") or json.dumps(value["value"])
        return {SIGNATURE: SECRET, "value": json.loads(text)}


def _map_children(value: Any, change: Any) -> Any:
    if isinstance(value, dict):
        changed = {key: new for key, item in value.items() if (new := change(item)) is not item}
        return {**value, **changed} if changed else value
    if isinstance(value, list):
        items = [change(item) for item in value]
        return items if any(new is not old for new, old in zip(items, value, strict=True)) else value
    return value


def _wrong_passphrase_error() -> InputInvalid:
    return InputInvalid(
        Text("the passphrase does not decrypt this stack's state", "口令无法解密该堆栈的状态"),
        code="stack-passphrase-wrong",
        fix=Text(
            "use the passphrase that the stack was first deployed with; its secrets cannot be recovered without it",
            "请使用首次部署该堆栈时的口令；没有它，加密内容无法恢复",
        ),
    )


def _corrupt_secret_error() -> InputInvalid:
    return InputInvalid(
        Text("an encrypted value in the state cannot be decrypted", "状态中有一个加密值无法解密"),
        code="stack-secret-corrupt",
        fix=Text("restore the state file from a backup", "请从备份恢复状态文件"),
    )
