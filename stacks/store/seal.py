"""Seals what leaves this machine for a store, under a key that only the cloud's passphrase opens."""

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
from govcloud.home import Home, brought_passphrase
from govcloud.text import Text
from stacks.engine.secrets import Secrets
from stacks.engine.values import SECRET, SIGNATURE
from stacks.rollout.sealing import open_secrets
from stacks.store.store import Store

KEYS = "keys/"
_BYTES, _NONCE = 32, 12
_PROBE = "probe"


class Seal:
    """`name_of` tells nobody without the key what a content is; a sealed content opens under its own name only."""

    def __init__(self, key: bytes) -> None:
        self._cipher, self._naming = AESGCM(key[:_BYTES]), key[_BYTES:]

    def name_of(self, data: bytes) -> str:
        return hmac.digest(self._naming, data, "sha256").hex()

    def close(self, name: str, data: bytes) -> bytes:
        nonce = os.urandom(_NONCE)
        return nonce + self._cipher.encrypt(nonce, zlib.compress(data), name.encode())

    def open(self, name: str, sealed: bytes) -> bytes:
        try:
            return zlib.decompress(self._cipher.decrypt(sealed[:_NONCE], sealed[_NONCE:], name.encode()))
        except (InvalidTag, ValueError, zlib.error) as error:
            raise _damaged(name) from error


def open_seal(store: Store, home: Home, environ: Mapping[str, str], note: Callable[[Text], None]) -> Seal:
    """Return the seal of a cloud; the first machine that shares it makes one.

    Raises InputInvalid where the passphrase is not the one that the cloud is sealed with, GateRefused for none.
    """
    name = KEYS + home.cloud
    kept = store.read(name)
    if kept is None:
        _refuse_overwriting(store)
        secrets = open_secrets(home, environ, note)
        secrets.prove()
        made = {SIGNATURE: SECRET, "value": b64encode(os.urandom(2 * _BYTES)).decode()}
        store.create(name, json.dumps({"salt": secrets.salt, "key": secrets.seal(made)}).encode())
        kept = store.read(name) or b""
    try:
        document = json.loads(kept)
        secrets = Secrets(brought_passphrase(home, environ), document["salt"])
        return Seal(b64decode(secrets.open(document["key"])["value"]))
    except (ValueError, KeyError, TypeError) as error:
        raise _damaged(name) from error


def _refuse_overwriting(store: Store) -> None:
    """Raise InputInvalid for a store that gives a name twice: nobody could be kept out by it."""
    if store.create(_PROBE, b"1") and store.create(_PROBE, b"2"):
        raise InputInvalid(
            Text("this store overwrites what is there: it cannot keep others out", "该存储会覆盖已有内容，无法互斥"),
            where=_PROBE,
            fix=Text(
                "it has to honour If-None-Match: update it, or share in a folder or a PostgreSQL",
                "它须支持 If-None-Match：请升级，或改用目录或 PostgreSQL 共享",
            ),
        )


def _damaged(name: str) -> InputInvalid:
    return InputInvalid(
        Text("what the store has under this name is not what was put there", "存储中该名称下的内容已被改动或损坏"),
        where=name,
        fix=Text("restore the store from its copy; nothing was changed here", "请用副本恢复存储；本机未做更改"),
    )
