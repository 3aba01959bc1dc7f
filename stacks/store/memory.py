"""What a machine knows of the store it shares a cloud with: where it is, and what both had the last time."""

from __future__ import annotations

import json
import secrets
import socket
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.home import write_durably
from govcloud.text import Text
from stacks.store.history import NO_VERSION, Version

FILE = "shared.json"


def _new_seat() -> str:
    return secrets.token_hex(8)


@dataclass(frozen=True)
class Memory:
    """`shared` is what store and folder both had, `next` what was being given to the store since.

    `seat` tells this folder from those of others; a copy of it on another machine has another.
    """

    store: str = ""
    seat: str = field(default_factory=_new_seat)
    shared: Version = NO_VERSION
    next: Version = NO_VERSION

    @property
    def name(self) -> str:
        return f"{self.seat}@{socket.gethostname()}"

    def save(self, folder: Path) -> None:
        write_durably(folder / FILE, json.dumps(asdict(self)).encode())

    def having(self, shared: Version) -> Memory:
        return replace(self, shared=shared, next=shared)


def memory_of(folder: Path) -> Memory:
    """Return what is remembered in a cloud's folder; InputInvalid when it cannot be read."""
    path = folder / FILE
    if not path.exists():
        return Memory()
    try:
        kept: Mapping[str, object] = json.loads(path.read_text(encoding="utf-8"))
        versions = {name: Version(**kept[name]) for name in ("shared", "next")}  # type: ignore[arg-type]  # checked by use
        return Memory(**{**kept, **versions})  # type: ignore[arg-type]  # as above
    except (ValueError, KeyError, TypeError) as error:
        raise InputInvalid(
            Text("what is known of the shared store is damaged", "共享存储的本机记录已损坏"),
            where=str(path),
            fix=Text(
                "move it away: what differs from the store is then kept beside",
                "请移走该文件：与存储不同的内容将另行保存",
            ),
        ) from error
