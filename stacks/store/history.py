"""The numbered versions of a cloud's shared state. If two writers create the same version number, one fails."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field

from stacks.store.backend import CONTENTS_PREFIX, StateBackend, backend_unavailable
from stacks.store.cipher import BackendCipher

MAX_PARALLEL_TRANSFERS = 8
_DIGITS = 12
_MAX_READ_ATTEMPTS = 5


@dataclass(frozen=True)
class StateVersion:
    """One version of a cloud's shared state. `files` maps paths in the state directory to content ids.

    `holder` describes the command that holds the lease, or is "" if none does. `turn` is the random id of that lease,
    and `seat` identifies the holder's machine.
    """

    number: int = 0
    files: Mapping[str, str] = field(default_factory=dict)
    holder: str = ""
    turn: str = ""
    seat: str = ""


NO_VERSION = StateVersion()


class StateHistory:
    """The versions and file contents of one cloud in the state backend."""

    def __init__(self, backend: StateBackend, cipher: BackendCipher, cloud: str) -> None:
        self._backend, self._cipher = backend, cipher
        self._versions, self._contents = f"versions/{cloud}/", f"{CONTENTS_PREFIX}{cloud}/"

    def latest(self) -> StateVersion:
        """Return the newest version, or version 0 if there is none."""
        for _ in range(_MAX_READ_ATTEMPTS):
            if not (number := max(self.numbers(), default=0)):
                return NO_VERSION
            found = self.read(number)
            # The backend's listing may be stale, so probe for newer versions.
            while later := self.read(number + 1):
                found, number = later, later.number
            if found:
                return found
        raise backend_unavailable(self._versions, "the versions change faster than they can be read")

    def numbers(self) -> list[int]:
        return sorted(int(name.rpartition("/")[2]) for name in self._backend.names(self._versions))

    def read(self, number: int) -> StateVersion | None:
        name = self._name(number)
        encrypted = self._backend.read(name)
        return StateVersion(**json.loads(self._cipher.decrypt(name, encrypted))) if encrypted else None

    def add(self, version: StateVersion) -> bool:
        """Store the next version of the shared state. Return False if another writer already stored that number."""
        name = self._name(version.number)
        encrypted = self._cipher.encrypt(name, json.dumps(asdict(version)).encode())
        # If a response is lost, the client library retries and finds our own write.
        is_ours = self._backend.create(name, encrypted) or self._backend.read(name) == encrypted
        # The number may have been free only because that version was pruned, so check for newer ones.
        return is_ours and max(self.numbers(), default=0) <= version.number

    def age(self, version: StateVersion) -> float:
        """Return the seconds since a state version was written, or 0 if the version has just been deleted."""
        return self._backend.age(self._name(version.number)) or 0.0

    def content_id(self, data: bytes) -> str:
        """Return the id (a keyed hash) under which a file's content is stored in the backend."""
        return self._cipher.content_id(data)

    def stored_content_ids(self) -> frozenset[str]:
        """Return the ids of the contents that are already uploaded."""
        return frozenset(name.rpartition("/")[2] for name in self._backend.names(self._contents))

    def upload(self, name: str, data: bytes) -> None:
        self._backend.create(self._contents + name, self._cipher.encrypt(name, data))

    def download(self, names: Iterable[str]) -> dict[str, bytes]:
        """Download file contents from the backend by id. Contents that have since been deleted are omitted."""
        wanted = sorted(set(names))
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            found = pool.map(lambda name: self._backend.read(self._contents + name), wanted)
            return {
                name: self._cipher.decrypt(name, encrypted)
                for name, encrypted in zip(wanted, found, strict=True)
                if encrypted
            }

    def prune(self, numbers: Iterable[int]) -> None:
        """Delete these state versions, and the file contents that no remaining version uses."""
        pruned = set(numbers)
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            versions = [version for version in pool.map(self.read, self.numbers()) if version]
            still_used = {
                name for version in versions if version.number not in pruned for name in version.files.values()
            }
            unused = {
                name for version in versions if version.number in pruned for name in version.files.values()
            } - still_used
            list(pool.map(self._backend.delete, (self._name(number) for number in sorted(pruned))))
            list(pool.map(self._backend.delete, (self._contents + name for name in sorted(unused))))

    def _name(self, number: int) -> str:
        return f"{self._versions}{number:0{_DIGITS}}"
