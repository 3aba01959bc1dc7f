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
from stacks.engine.request import Recall, Recalled

KEYPAIR = "openstack:compute/keypair:Keypair"
KEYGEN_SECONDS = 20


@dataclass(frozen=True)
class PrivateKey:
    """An SSH private key. `text` is the file's content; `public` is the public key's type and data."""

    public: str
    text: str = field(repr=False)


def read_key(path: Path) -> PrivateKey:
    """Return the private key in a file. Raises InputInvalid if it is invalid or protected by a passphrase."""
    text = path.read_text(encoding="ascii", errors="replace")
    words = ["ssh-keygen", "-y", "-P", "", "-f", str(path.absolute())]
    shown = subprocess.run(words, capture_output=True, text=True, timeout=KEYGEN_SECONDS, check=False)
    if shown.returncode:
        reason = " ".join(shown.stderr.split())[:200]
        what = Text(f"not a usable private key: {reason}", f"不是可用的私钥：{reason}")
        fix = Text(
            "provide a file that `ssh -i` accepts without a passphrase",
            "请提供 `ssh -i` 可直接使用、不带口令的私钥文件",
        )
        raise InputInvalid(what, code="private-key-unusable", where=str(path), fix=fix)
    return PrivateKey(_bare(shown.stdout), text)


def _bare(public: str) -> str:
    """Return type and data of a public key, without its comment."""
    return " ".join(public.split()[:2])


def recalling(keys: Sequence[PrivateKey]) -> Recall:
    """Return a callback that restores each key pair's private key from `keys`.

    If no key matches, the pair is replaced by the first key. Existing servers keep their authorized keys; only servers
    created later use the new pair.
    """

    def recall(type_: str, outputs: Properties) -> Recalled:
        if type_ != KEYPAIR or not keys:
            return Recalled()
        public = _bare(str(outputs.get("publicKey") or ""))
        for key in keys:
            if key.public == public:
                return Recalled({"privateKey": key.text})
        return Recalled({"privateKey": keys[0].text}, {"publicKey": keys[0].public})

    return recall


def lacks_key(resources: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a stack has a key pair whose private key is lost."""
    return any(r["type"] == KEYPAIR and not (r.get("outputs") or {}).get("privateKey") for r in resources)
