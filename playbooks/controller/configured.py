"""Records which hosts are configured and from which inputs, so that unchanged hosts can be skipped."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from enum import StrEnum
from hashlib import sha256
from itertools import zip_longest
from pathlib import Path
from typing import Any

from govcloud.files import write_atomically
from inventories.loading import LoadedInventory
from playbooks.controller.plays import Play

CONFIGURED_HOSTS_FILE = "configured.json"
"""The file in the cloud's state directory that records each host's last configuration run."""
DIGEST_PARTS = ("settings", "secrets", "bundle")
"""The three inputs of a host's configuration: Ansible settings, secrets and package bundle; each has its own hash."""


class HostConfigStatus(StrEnum):
    """The result of a host's last configuration run."""

    DONE = "done"
    IN_PROGRESS = "acting"
    """Ansible has started on the host and not finished; this status remains if the deployment is killed."""
    FAILED = "failed"


@dataclass(frozen=True)
class HostConfigRecord:
    """The record of a host's last configuration.

    `digest` is the hash of its inputs, `server` its Nova id, and `at` an ISO 8601 time.
    """

    host: str
    server: str
    digest: str
    standing: HostConfigStatus
    at: str


class ConfiguredHosts:
    """The file that holds the configuration records of all hosts of a cloud."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self) -> dict[str, HostConfigRecord]:
        """Return the records by host. An unreadable file counts as empty, so every host is configured again."""
        try:
            rows = json.loads(self.path.read_text(encoding="utf-8"))
            entries = [HostConfigRecord(**{**row, "standing": HostConfigStatus(row["standing"])}) for row in rows]
        except OSError, ValueError, TypeError, KeyError:
            return {}
        return {entry.host: entry for entry in entries}

    def put(self, entries: Iterable[HostConfigRecord]) -> None:
        """Add or replace the configuration records of these hosts, and write the file atomically."""
        rows = {**self.read(), **{entry.host: entry for entry in entries}}
        write_atomically(self.path, json.dumps([asdict(row) for row in rows.values()], indent=1).encode())


def host_digest(variables: Mapping[str, Any], plays: Sequence[Play], certificate: str, bundle: str) -> str:
    """Return the hashes of a host's settings, secrets and bundle, and then those of its plays, joined by dots."""
    parts = (_hash([variables, [play.digest for play in plays]]), _hash_text(certificate), _hash_text(bundle))
    return ".".join((*parts, *(_hash_play(play, variables) for play in plays)))


def changed_parts(entry: HostConfigRecord, digest: str) -> tuple[str, ...]:
    """Return which inputs ("settings", "secrets", package "bundle") changed since the host was last configured."""
    pairs = zip_longest(entry.digest.split("."), digest.split("."))
    return tuple(part for part, (old, new) in zip(DIGEST_PARTS, pairs, strict=False) if old != new)


def has_run_play(entry: HostConfigRecord, play: Play, variables: Mapping[str, Any]) -> bool:
    """Return whether the host was last configured with this version of a play and of the variables that it uses."""
    return _hash_play(play, variables) in entry.digest.split(".")[len(DIGEST_PARTS) :]


def _hash_play(play: Play, variables: Mapping[str, Any]) -> str:
    return _hash([play.digest, {name: value for name, value in variables.items() if name in play.words}])


def _hash(value: Any) -> str:
    return _hash_text(json.dumps(value, sort_keys=True, ensure_ascii=False))


def _hash_text(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:20]


def configured_services(loaded: LoadedInventory) -> tuple[str, ...]:
    """Return the services whose hosts are all configured and have not been re-created since."""
    entries = ConfiguredHosts(loaded.home.folder / CONFIGURED_HOSTS_FILE).read()
    done = {
        host
        for host, server in loaded.deployed.servers.items()
        if host in entries and entries[host].standing is HostConfigStatus.DONE and entries[host].server == server
    }
    services = dict.fromkeys(host.service for host in loaded.registry.hosts)
    return tuple(name for name in services if all(host.name in done for host in loaded.registry.of_service(name)))
