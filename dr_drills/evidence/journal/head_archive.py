"""Append-only archives of journal heads (the number and hash of a journal's last event).

The drill operator can add heads but not modify them, so the archives reveal a journal that was rewritten later. Each
head is a new object whose name contains the run, the sequence number and the digest.
"""

import os
import re
from collections.abc import Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import Protocol, cast
from urllib.parse import unquote, urlsplit

from dr_drills.evidence.journal.heads import parse_head
from dr_drills.evidence.journal.verify import JournalHead
from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.connections import redact_url
from stacks.store.address import open_replica
from stacks.store.backend import StoreSilent
from stacks.store.cipher import KEYS_PREFIX
from stacks.store.mismatches import state_missing_error
from stacks.store.sharing import backend_url
from topology.model import Cloud

HEAD_NAME_PATTERN = re.compile(r"(\d{8,})-([0-9a-f]{64})$")


class AppendOnlyStorage(Protocol):
    """Storage that can create an object under a new name and list every name it has ever held."""

    def create(self, name: str, data: bytes) -> bool: ...
    def ever(self, prefix: str) -> Sequence[str]: ...


class AppendOnlyDirectory:
    """Append-only storage in a directory that belongs to the organisation that supervises the cloud.

    Files are created once, without subdirectories, and never reopened. `chattr +a` on the directory at the file server
    is therefore enough to protect them.
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    def create(self, name: str, data: bytes) -> bool:
        """Create a file with the data. Return False if the name already exists."""
        try:
            new = os.open(self._path / _flatten_name(name), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o444)
        except FileExistsError:
            return False
        with os.fdopen(new, "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        return True

    def ever(self, prefix: str) -> Sequence[str]:
        return sorted(file.name for file in self._path.iterdir() if file.name.startswith(_flatten_name(prefix)))


class HeadArchive:
    """Archives the journal heads (last event's number and hash) of a cloud's runs in append-only storage.

    The storage is opened on first use. A replica of the state backend is used only while it holds the cloud's state,
    so that heads are never written to the empty mount point of an unmounted share.
    """

    def __init__(self, address: str, cloud: str, *, is_state_backend: bool = False) -> None:
        self._address, self._cloud, self.name = address, cloud, redact_url(address)
        self._is_state_backend = is_state_backend

    def put(self, name: str, text: str) -> None:
        head = parse_head(text, name)
        self._storage.create(f"{_build_run_prefix(self._cloud, head.run)}{head.seq:08d}-{head.digest}", text.encode())

    def list_heads(self, run: str) -> Iterator[JournalHead]:
        """Yield every journal head (last event's number and hash) ever archived for a run, oldest first."""
        matches = filter(None, map(HEAD_NAME_PATTERN.search, self._storage.ever(_build_run_prefix(self._cloud, run))))
        yield from (
            JournalHead(run, int(seq), digest, "") for seq, digest in sorted(match.groups() for match in matches)
        )

    @cached_property
    def _storage(self) -> AppendOnlyStorage:
        if self._is_state_backend and open_replica(self._address, os.environ).read(KEYS_PREFIX + self._cloud) is None:
            raise state_missing_error(self.name)
        url = urlsplit(self._address)
        if url.scheme != "file":
            return cast("AppendOnlyStorage", open_replica(self._address, os.environ))
        folder = Path(unquote(url.path))
        if not folder.is_dir():
            what = Text("the evidence directory does not exist; is it mounted?", "证据目录不存在；是否已挂载？")
            raise StoreSilent(what, code="evidence-directory-missing", where=self.name)
        return AppendOnlyDirectory(folder)


def list_head_archives(cloud: Cloud, home: StateDirectory) -> tuple[HeadArchive, ...]:
    """Return the archives for a cloud's journal heads (the hashes of the last events).

    These are the `evidence` location of each organisation that supervises the cloud, and the shared state backend.
    """
    named = [party.evidence for party in cloud.duties.supervise.values() if party.evidence]
    addresses = dict.fromkeys((*named, *backend_url(home).split()))
    return tuple(HeadArchive(address, cloud.name, is_state_backend=address not in named) for address in addresses)


def _build_run_prefix(cloud: str, run: str) -> str:
    return f"heads/{cloud}/{run}/"


def _flatten_name(name: str) -> str:
    return name.replace("/", ".")
