"""Restores SSH private keys during state recovery.

Nova returns a private key only once, so it is lost with the state. An operator's key can replace it.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.engine.provider import Properties
from stacks.engine.request import RecoveredValues, ValueRecoverer

KEYPAIR = "openstack:compute/keypair:Keypair"
KEYGEN_TIMEOUT_S = 20


@dataclass(frozen=True)
class PrivateKey:
    """An SSH private key. `text` is the file's content; `public` is the public key's type and data."""

    public: str
    text: str = field(repr=False)


def read_private_key(path: Path) -> PrivateKey:
    """Return the private key in a file. Raises InputInvalid if it is invalid or protected by a passphrase."""
    text = path.read_text(encoding="ascii", errors="replace")
    argv = ["ssh-keygen", "-y", "-P", "", "-f", str(path.absolute())]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=KEYGEN_TIMEOUT_S, check=False)
    if result.returncode:
        reason = " ".join(result.stderr.split())[:200]
        what = Text(f"not a usable private key: {reason}", f"不是可用的私钥：{reason}")
        fix = Text(
            "provide a file that `ssh -i` accepts without a passphrase",
            "请提供 `ssh -i` 可直接使用、不带口令的私钥文件",
        )
        raise InputInvalid(what, code="private-key-unusable", where=str(path), fix=fix)
    return PrivateKey(_strip_key_comment(result.stdout), text)


def _strip_key_comment(public: str) -> str:
    """Return type and data of a public key, without its comment."""
    return " ".join(public.split()[:2])


def make_key_restorer(keys: Sequence[PrivateKey]) -> ValueRecoverer:
    """Return a callback that restores each key pair's private key from `keys`.

    If no key matches, the pair is re-created from the first key. Existing servers keep their authorized keys; only
    servers created later use the new pair.
    """

    def restore_private_key(type_: str, outputs: Properties) -> RecoveredValues:
        if type_ != KEYPAIR or not keys:
            return RecoveredValues()
        public = _strip_key_comment(str(outputs.get("publicKey") or ""))
        for key in keys:
            if key.public == public:
                return RecoveredValues({"privateKey": key.text})
        return RecoveredValues({"privateKey": keys[0].text}, {"publicKey": keys[0].public})

    return restore_private_key


def lacks_private_key(resources: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a stack has a key pair whose private key is lost."""
    return any(r["type"] == KEYPAIR and not (r.get("outputs") or {}).get("privateKey") for r in resources)
