"""Encrypts everything uploaded to the state backend, with a key protected by the cloud's passphrase."""

from __future__ import annotations

import hmac
import json
import os
import zlib
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from govcloud.errors import InputInvalid
from govcloud.home import StateDirectory, load_passphrase
from govcloud.text import Text
from stacks.engine.secrets import SecretsCipher
from stacks.engine.values import SECRET, SIGNATURE
from stacks.rollout.encryption import open_secrets
from stacks.store.backend import StateBackend

KEYS_PREFIX = "keys/"
_BYTES, _NONCE = 32, 12
_PROBE = "probe"


class BackendCipher:
    """Encrypts contents with AES-GCM, each bound to its name. Content ids are keyed hashes that reveal nothing."""

    def __init__(self, key: bytes) -> None:
        self._cipher, self._naming = AESGCM(key[:_BYTES]), key[_BYTES:]

    def content_id(self, data: bytes) -> str:
        return hmac.digest(self._naming, data, "sha256").hex()

    def encrypt(self, name: str, data: bytes) -> bytes:
        nonce = os.urandom(_NONCE)
        return nonce + self._cipher.encrypt(nonce, zlib.compress(data), name.encode())

    def decrypt(self, name: str, encrypted: bytes) -> bytes:
        try:
            return zlib.decompress(self._cipher.decrypt(encrypted[:_NONCE], encrypted[_NONCE:], name.encode()))
        except (InvalidTag, ValueError, zlib.error) as error:
            raise _corrupt_object_error(name) from error


def open_backend_cipher(
    store: StateBackend, home: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]
) -> BackendCipher:
    """Return the cipher of a cloud. The first machine that shares the cloud generates its key.

    Raises InputInvalid if the passphrase is wrong, and GateRefused if there is none.
    """
    name = KEYS_PREFIX + home.cloud
    kept = store.read(name)
    if kept is None:
        _require_conditional_writes(store)
        secrets = open_secrets(home, environ, note)
        secrets.verify_passphrase()
        made = {SIGNATURE: SECRET, "value": b64encode(os.urandom(2 * _BYTES)).decode()}
        store.create(name, json.dumps({"salt": secrets.salt, "key": secrets.encrypt(made)}).encode())
        kept = store.read(name) or b""
    try:
        document = json.loads(kept)
        secrets = SecretsCipher(load_passphrase(home, environ), document["salt"])
        return BackendCipher(b64decode(secrets.decrypt(document["key"])["value"]))
    except (ValueError, KeyError, TypeError) as error:
        raise _corrupt_object_error(name) from error


def _require_conditional_writes(store: StateBackend) -> None:
    """Raise InputInvalid if the backend lets a name be created twice, because it then cannot provide locking."""
    if store.create(_PROBE, b"1") and store.create(_PROBE, b"2"):
        raise InputInvalid(
            Text(
                "this state backend does not support conditional writes, so it cannot provide locking",
                "该状态后端不支持条件写入，无法实现互斥",
            ),
            code="backend-locking-unsupported",
            where=_PROBE,
            fix=Text(
                "upgrade it to a version that honours If-None-Match, or use a folder or PostgreSQL as the backend",
                "它须支持 If-None-Match：请升级，或改用目录或 PostgreSQL 共享",
            ),
        )


def _corrupt_object_error(name: str) -> InputInvalid:
    return InputInvalid(
        Text("this object in the state backend is corrupt or was tampered with", "状态后端中的该对象已损坏或被篡改"),
        code="backend-object-corrupt",
        where=name,
        fix=Text(
            "restore the state backend from a backup; the local state is unchanged",
            "请从备份恢复状态后端；本机状态未做更改",
        ),
    )
