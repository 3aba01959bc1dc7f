"""Encrypts everything uploaded to the state backend, with a key protected by the cloud's passphrase."""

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

KEYS_PREFIX = "keys/"
_KEY_BYTES, _NONCE_BYTES = 32, 12


class BackendCipher:
    """Encrypts the objects in the state backend with AES-GCM, authenticating each object's name with its data.

    File contents are named by a keyed hash, so the names reveal nothing about the contents.
    """

    def __init__(self, key: bytes) -> None:
        self._cipher, self._id_key = AESGCM(key[:_KEY_BYTES]), key[_KEY_BYTES:]

    def content_id(self, data: bytes) -> str:
        return hmac.digest(self._id_key, data, "sha256").hex()

    def encrypt(self, name: str, *parts: bytes) -> bytes:
        """Compress and encrypt `parts` into one object to store under `name`.

        The parts are consecutive zlib streams. Release f3564a6 reads only the first.
        """
        nonce = os.urandom(_NONCE_BYTES)
        return nonce + self._cipher.encrypt(nonce, b"".join(map(zlib.compress, parts)), name.encode())

    def decrypt(self, where: str, name: str, encrypted: bytes) -> list[bytes]:
        """Decrypt an object from the replica at `where` and return its parts. Raises InputInvalid if it is corrupt."""
        parts = []
        try:
            compressed = self._cipher.decrypt(encrypted[:_NONCE_BYTES], encrypted[_NONCE_BYTES:], name.encode())
            while compressed:
                stream = zlib.decompressobj()
                parts.append(stream.decompress(compressed))
                compressed = stream.unused_data
        except (InvalidTag, ValueError, zlib.error) as error:
            raise corrupt_object_error(where, name) from error
        return parts


def generate_key_object(state_dir: StateDirectory, environ: Mapping[str, str], note: Callable[[Text], None]) -> bytes:
    """Generate the encryption key for a new state backend, and return it encrypted with the cloud's passphrase.

    The result, called the key object, also serves as the backend's unique identity.
    """
    secrets = open_secrets(state_dir, environ, note)
    secrets.verify_passphrase()
    new_key = {SIGNATURE: SECRET, "value": b64encode(os.urandom(2 * _KEY_BYTES)).decode()}
    return json.dumps({"salt": secrets.salt, "key": secrets.encrypt(new_key)}).encode()


def open_backend_cipher(
    where: str, key_object: bytes, state_dir: StateDirectory, environ: Mapping[str, str]
) -> BackendCipher:
    """Return the cipher for a cloud's data in the state backend.

    Raises InputInvalid if the passphrase is wrong, and GateRefused if there is none.
    """
    try:
        document = json.loads(key_object)
        secrets = SecretsCipher(load_passphrase(state_dir, environ), document["salt"])
        return BackendCipher(b64decode(secrets.decrypt(document["key"])["value"]))
    except (ValueError, KeyError, TypeError) as error:
        raise corrupt_object_error(where, KEYS_PREFIX + state_dir.cloud) from error


def corrupt_object_error(where: str, name: str) -> InputInvalid:
    return InputInvalid(
        Text(
            f"the object {name} in the state backend is corrupt or was tampered with",
            f"状态后端中的对象 {name} 已损坏或被篡改",
        ),
        code="backend-object-corrupt",
        where=where,
        fix=Text(
            "restore this replica from a backup or empty it, then run `govcloud state sync TOPOLOGY`;"
            " the local state is unchanged",
            "请从备份恢复或清空该副本，然后执行 `govcloud state sync 拓扑文件`；本机状态未做更改",
        ),
    )
