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
from stacks.encryption import open_secrets
from stacks.engine.secrets import SecretsCipher
from stacks.engine.values import SECRET, SIGNATURE
from stacks.store.backend import StateBackend

KEYS_PREFIX = "keys/"
_KEY_BYTES, _NONCE_BYTES = 32, 12
_PROBE = "probe"


class BackendCipher:
    """Encrypts the objects in the state backend with AES-GCM, authenticating each object's name with its data.

    File contents are named by a keyed hash, so the names reveal nothing about the contents.
    """

    def __init__(self, key: bytes) -> None:
        self._cipher, self._id_key = AESGCM(key[:_KEY_BYTES]), key[_KEY_BYTES:]

    def content_id(self, data: bytes) -> str:
        return hmac.digest(self._id_key, data, "sha256").hex()

    def encrypt(self, name: str, data: bytes) -> bytes:
        nonce = os.urandom(_NONCE_BYTES)
        return nonce + self._cipher.encrypt(nonce, zlib.compress(data), name.encode())

    def decrypt(self, name: str, encrypted: bytes) -> bytes:
        try:
            return zlib.decompress(
                self._cipher.decrypt(encrypted[:_NONCE_BYTES], encrypted[_NONCE_BYTES:], name.encode())
            )
        except (InvalidTag, ValueError, zlib.error) as error:
            raise _corrupt_object_error(name) from error


def open_backend_cipher(
    backend: StateBackend, state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]
) -> BackendCipher:
    """Return the cipher for a cloud's data in the state backend. The first machine to upload generates the key.

    Raises InputInvalid if the passphrase is wrong, and GateRefused if there is none.
    """
    name = KEYS_PREFIX + state_dir.cloud
    key_object = backend.read(name)
    if key_object is None:
        _require_conditional_writes(backend)
        secrets = open_secrets(state_dir, environ, note)
        secrets.verify_passphrase()
        new_key = {SIGNATURE: SECRET, "value": b64encode(os.urandom(2 * _KEY_BYTES)).decode()}
        backend.create(name, json.dumps({"salt": secrets.salt, "key": secrets.encrypt(new_key)}).encode())
        key_object = backend.read(name) or b""
    try:
        document = json.loads(key_object)
        secrets = SecretsCipher(load_passphrase(state_dir, environ), document["salt"])
        return BackendCipher(b64decode(secrets.decrypt(document["key"])["value"]))
    except (ValueError, KeyError, TypeError) as error:
        raise _corrupt_object_error(name) from error


def _require_conditional_writes(backend: StateBackend) -> None:
    """Raise InputInvalid if the backend lets an existing object be created again, which makes locking impossible."""
    if backend.create(_PROBE, b"1") and backend.create(_PROBE, b"2"):
        raise InputInvalid(
            Text(
                "this state backend does not support conditional writes, so it cannot provide locking",
                "该状态后端不支持条件写入，无法实现互斥",
            ),
            code="backend-locking-unsupported",
            where=_PROBE,
            fix=Text(
                "upgrade the backend to a version that honours If-None-Match, or use a folder or PostgreSQL instead",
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
