"""Parses SSH host keys from console logs and stores them in a known_hosts file, with each server's id."""

import base64
import binascii
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from inventories.runtime import write_private

BEGIN, END = "-----BEGIN SSH HOST KEY KEYS-----", "-----END SSH HOST KEY KEYS-----"
_KEY = re.compile(r"\b(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(?:256|384|521)) ([A-Za-z0-9+/]{40,2000}={0,2})(?=\s|$)")
_FIELDS_PER_LINE = 5


@dataclass(frozen=True)
class HostKeys:
    """The SSH host keys (`type base64`) that a server printed on its console."""

    host: str
    address: str
    server: str
    keys: tuple[str, ...]


def parse_host_keys(text: str) -> tuple[str, ...]:
    """Return the keys in the last complete host key block that cloud-init printed; empty if there is none yet."""
    _, begun, rest = text.rpartition(BEGIN)
    block, ended, _ = rest.partition(END)
    if not begun or not ended:
        earlier = text.rpartition(BEGIN)[0] if begun else ""
        return parse_host_keys(earlier) if BEGIN in earlier else ()
    keys = (f"{kind} {blob}" for kind, blob in _KEY.findall(block) if _matches_key_type(kind, blob))
    return tuple(dict.fromkeys(keys))


def _matches_key_type(kind: str, blob: str) -> bool:
    """Return whether the key type encoded in a base64 key matches `kind`."""
    try:
        data = base64.b64decode(blob, validate=True)
    except binascii.Error:
        return False
    name = kind.encode()
    return data[:4] == len(name).to_bytes(4) and data[4 : 4 + len(name)] == name


class KnownHosts:
    """A cloud's known_hosts file. Each line is `address type key host server`; ssh ignores the last two fields."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self) -> dict[str, HostKeys]:
        """Return the SSH host keys in the known_hosts file by host name, ignoring lines in any other format."""
        if not self.path.exists():
            return {}
        by_host: dict[str, HostKeys] = {}
        for line in self.path.read_text(encoding="utf-8").splitlines():
            fields = line.split(" ")
            if len(fields) == _FIELDS_PER_LINE:
                address, kind, blob, host, server = fields
                before = by_host[host].keys if host in by_host else ()
                by_host[host] = HostKeys(host, address, server, (*before, f"{kind} {blob}"))
        return by_host

    def find_unknown(self, servers: Mapping[str, tuple[str, str]]) -> tuple[str, ...]:
        """Return the hosts whose current server has no recorded keys; `servers` maps host to (address, server id).

        A server prints its keys only on first boot, so recorded keys stay valid as long as its id is unchanged.
        """
        known = self.read()
        return tuple(host for host, (_, server) in servers.items() if host not in known or known[host].server != server)

    def update_addresses(self, servers: Mapping[str, tuple[str, str]]) -> None:
        """Update the recorded address of each known server whose address has changed."""
        known = self.read()
        moved = [
            replace(known[host], address=address)
            for host, (address, server) in servers.items()
            if host in known and known[host].server == server and known[host].address != address
        ]
        if moved:
            self.store(moved)

    def forget(self, host: str) -> None:
        """Remove a host's SSH host keys from known_hosts, for use after its root disk was replaced."""
        self.store([HostKeys(host, "", "", ())])

    def store(self, fresh: Iterable[HostKeys]) -> None:
        """Write SSH host keys to known_hosts, replacing existing entries for the same hosts or addresses."""
        new = {keys.host: keys for keys in fresh}
        taken = {keys.address for keys in new.values()}
        kept = {host: keys for host, keys in self.read().items() if keys.address not in taken}
        lines = [
            f"{keys.address} {key} {keys.host} {keys.server}"
            for _, keys in sorted((kept | new).items())
            for key in keys.keys
        ]
        write_private(self.path, "\n".join([*lines, ""]))
