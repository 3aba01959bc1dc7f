"""Private keys of servers: Nova tells one once, so a lost state loses it; an operator's own can take its place."""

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
    """A key as its file has it; `public` is its other half, type and data."""

    public: str
    text: str = field(repr=False)


def read_key(path: Path) -> PrivateKey:
    """Return the private key in a file. Raises InputInvalid when it is none, or is sealed by a passphrase."""
    text = path.read_text(encoding="ascii", errors="replace")
    words = ["ssh-keygen", "-y", "-P", "", "-f", str(path.absolute())]
    shown = subprocess.run(words, capture_output=True, text=True, timeout=KEYGEN_SECONDS, check=False)
    if shown.returncode:
        reason = " ".join(shown.stderr.split())[:200]
        what = Text(f"no private key that can be used: {reason}", f"不是可用的私钥：{reason}")
        fix = Text(
            "give a file that `ssh -i` takes without a passphrase", "请提供 `ssh -i` 可直接使用、不带口令的私钥文件"
        )
        raise InputInvalid(what, where=str(path), fix=fix)
    return PrivateKey(_bare(shown.stdout), text)


def _bare(public: str) -> str:
    """Return type and data of a public key, without its comment."""
    return " ".join(public.split()[:2])


def recalling(keys: Sequence[PrivateKey]) -> Recall:
    """Return what gives key pairs their private halves back; where none is among the keys, the pair becomes the first.

    Servers that exist let in who they let in before; those made later take the new pair.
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
    """Return whether a stack has a key pair whose private half is lost."""
    return any(r["type"] == KEYPAIR and not (r.get("outputs") or {}).get("privateKey") for r in resources)
