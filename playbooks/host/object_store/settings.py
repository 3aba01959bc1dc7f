"""The object store's servers, and which of them hold each Swift partition."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

CONFIGURATION = Path("/etc/swift")
DEVICE = Path("/srv/node/data")
ALONE = Path("/etc/govcloud/objects-alone")
"""The marker file that an operator creates to let this site acknowledge object writes without the other sites."""
PARTITION_POWER = 8
"""Swift's partition power (2^8 partitions). It must never change, because it determines every object's path."""


@dataclass(frozen=True)
class Server:
    """An object store server. Servers with the same `replica` together hold one copy of every object."""

    name: str
    address: str
    site: str
    replica: int
    loopback: str


@dataclass(frozen=True)
class Settings:
    """The object store's settings on this server. `name` is this server, and `path` holds its objects.

    `databases` maps the database hosts whose promotion marks a takeover to their tunnels; empty outside a DR site.
    """

    name: str
    servers: tuple[Server, ...]
    ports: Mapping[str, int]
    path: str
    reserve_percent: int
    databases: Mapping[str, str]
    alone: bool

    @property
    def own(self) -> Server:
        return next(server for server in self.servers if server.name == self.name)

    @property
    def write_quorum(self) -> int:
        return (len({server.replica for server in self.servers}) + 1) // 2


def load_settings() -> Settings:
    fields = json.loads((CONFIGURATION / "store.json").read_text(encoding="utf-8"))
    fields["servers"] = tuple(Server(**server) for server in fields["servers"])
    return Settings(**fields, alone=ALONE.exists())


def assignment(servers: Sequence[Server]) -> list[list[int]]:
    """Return, for each replica and partition, the index of the server that holds it.

    Rendezvous hashing: every server computes the same ring from the names alone, so there is no builder file to keep,
    and a server that joins or leaves a site moves only its own share.
    """

    def holder(replica: int, partition: int) -> int:
        group = (index for index, server in enumerate(servers) if server.replica == replica)
        return max(group, key=lambda index: sha256(f"{servers[index].name}/{partition}".encode()).digest())

    replicas = sorted({server.replica for server in servers})
    return [[holder(replica, partition) for partition in range(1 << PARTITION_POWER)] for replica in replicas]
