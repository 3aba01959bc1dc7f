"""Stores the numbered versions of one cloud's state, and their files, on one replica of the state backend.

Files and their names are encrypted with AES-256-GCM, so the backend sees only the names of clouds and the names, times
and digests of drill runs. A replica has these objects:

    keys/CLOUD              The encryption key, protected by the passphrase. It is the backend's identity.
    versions/CLOUD/NUMBER   The list of files and the lock's holder. Format 2 appends the ancestry as a second zlib
                            stream. An optional third stream lists site locks.
    contents/CLOUD/ID       A file's content.
    moved/CLOUD             The new address, after `state move`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from govcloud.text import Text
from stacks.store.backend import StateBackend, backend_unavailable, create_or_confirm
from stacks.store.cipher import KEYS_PREFIX, BackendCipher
from stacks.store.mismatches import identity_changed_error, moved_error, state_missing_error
from stacks.store.version import NO_VERSION, StateVersion, decode_version, encode_version, is_format_1

MAX_PARALLEL_TRANSFERS = 8
VERSIONS_PREFIX, MOVED_PREFIX = "versions/", "moved/"
_DIGITS = 12
_MAX_READ_ATTEMPTS = 5
_CHANGING = Text("its state versions changed during the request", "其状态版本在请求期间发生了变化")

LoadContent = Callable[[str], bytes]
"""A function that returns the bytes of a state file, given its content id (a keyed hash)."""


class ReplicaHistory:
    """The versions of one cloud's state on one replica. `head` is the newest version, as last read or written.

    A new version is accepted only if it contains the head's changes. Its files are uploaded before the version itself.
    """

    def __init__(self, where: str, backend: StateBackend, cloud: str, key_object: bytes, cipher: BackendCipher) -> None:
        self._where, self._backend, self._cloud = where, backend, cloud
        self._key_object, self._cipher = key_object, cipher
        self._versions, self._contents = f"{VERSIONS_PREFIX}{cloud}/", f"contents/{cloud}/"
        self.head = NO_VERSION
        self._head_object: bytes | None = None
        self._stored: set[str] | None = None

    def read_head(self) -> StateVersion:
        """Return the newest state version. Raises BackendMismatch if the replica is empty, foreign or retired."""
        self._verify_identity()
        self._stored = None
        for _ in range(_MAX_READ_ATTEMPTS):
            number = max(self._list_numbers(), default=0)
            found = self._backend.read(self._name(number)) if number else None
            # The backend's listing may be stale, so probe for newer versions.
            while later := self._backend.read(self._name(number + 1)):
                found, number = later, number + 1
            if found is not None or not number:
                head = NO_VERSION if found is None else self._decode(number, found)
                self.head, self._head_object = self._infer_ancestry(head), found
                return self.head
        raise backend_unavailable(self._where, _CHANGING)

    def _verify_identity(self) -> None:
        key_object = self._backend.read(KEYS_PREFIX + self._cloud)
        if key_object != self._key_object:
            raise state_missing_error(self._where) if key_object is None else identity_changed_error(self._where)
        name = MOVED_PREFIX + self._cloud
        if marker := self._backend.read(name):
            raise moved_error(self._where, self._cipher.decrypt(self._where, name, marker)[0].decode())

    def _infer_ancestry(self, head: StateVersion) -> StateVersion:
        """Add an ancestry to a version in the old format 1, which has none, from the replica's older versions."""
        if not is_format_1(head):
            return head
        older = [version for version in self.list_versions() if version.number < head.number]
        for index, version in enumerate(older):
            if not is_format_1(version):
                return head.inherit_ancestry(older[: index + 1])
        return replace(head, horizon=(older[-1] if older else head).number - 1).inherit_ancestry(older)

    def list_versions(self) -> list[StateVersion]:
        """Return the state versions that this replica still stores, newest first."""
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            return [version for version in pool.map(self.read, reversed(self._list_numbers())) if version]

    def read(self, number: int) -> StateVersion | None:
        encrypted = self._backend.read(self._name(number))
        return None if encrypted is None else self._decode(number, encrypted)

    def append(self, version: StateVersion, load: LoadContent, may_follow: Callable[[StateVersion], bool]) -> bool:
        """Write `version` as the replica's newest state version. Return False if another writer wrote one first.

        If the newest version has changed since it was last read, `may_follow` decides whether to write anyway.
        """
        before = self._list_numbers()
        is_unchanged = max(before, default=0) == self.head.number and (
            not before or self._backend.read(self._name(self.head.number)) == self._head_object
        )
        if not is_unchanged or not before:
            self.read_head()
        if not is_unchanged and not may_follow(self.head):
            return False
        if self.head.number >= version.number or not version.supersedes(self.head):
            return False
        self._upload(version.files.values(), load)
        name = self._name(version.number)
        encrypted = self._cipher.encrypt(name, *encode_version(version))
        if not create_or_confirm(self._backend, name, encrypted):
            return False
        if not self._confirm_head(version, {*before, self.head.number}):
            self._backend.delete(name)
            return False
        self.head, self._head_object = version, encrypted
        return True

    def _confirm_head(self, version: StateVersion, before: set[int]) -> bool:
        """Return whether no other writer added a conflicting state version while `version` was being written.

        A successful create-only write does not prove that: the version number may have been free only because this
        replica lagged behind, or because that version was pruned.
        """
        after = set(self._list_numbers())
        if added := after - before - {version.number}:
            # Once the lease is released, the next holder may rightly continue from this version.
            newest = None if version.holder or min(added) < version.number else self.read(max(added))
            return newest is not None and newest.descends_from(version)
        if self.head.number and self.head.number not in after:
            self._stored = None
            raise backend_unavailable(self._where, _CHANGING)
        return True

    def _upload(self, content_ids: Iterable[str], load: LoadContent) -> None:
        # After a failure it is unknown what arrived, so the contents are then listed again.
        stored, self._stored = self._stored, None
        if stored is None:
            stored = {name.rpartition("/")[2] for name in self._backend.names(self._contents)}
        missing = set(content_ids) - stored

        def upload(content_id: str) -> None:
            self._backend.create(self._contents + content_id, self._cipher.encrypt(content_id, load(content_id)))

        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            list(pool.map(upload, sorted(missing)))
        self._stored = stored | missing

    def download(self, content_id: str) -> bytes | None:
        encrypted = self._backend.read(self._contents + content_id)
        return None if encrypted is None else self._cipher.decrypt(self._where, content_id, encrypted)[0]

    def measure_head_age(self) -> float:
        """Return the seconds since the newest state version was written, or 0 if that version has just been deleted."""
        return self.measure_age(self.head.number) or 0.0

    def measure_age(self, number: int) -> float | None:
        """Return the seconds since a state version was written, or None if this replica does not have it."""
        return self._backend.age(self._name(number))

    def delete_versions(self, numbers: Iterable[int]) -> None:
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            list(pool.map(self._backend.delete, map(self._name, numbers)))

    def prune(self, retained: int, obsolete: Collection[int], wanted: Iterable[str]) -> None:
        """Delete old state versions, and the files that no remaining version references.

        The `obsolete` versions are deleted, and of the others only the newest `retained` are kept. Files whose content
        ids are in `wanted` are kept for the next version. The caller must hold the lease, because another writer could
        rely on files that are being deleted.
        """
        numbers = self._list_numbers()
        kept = [number for number in numbers if number not in obsolete or number == self.head.number][-retained:]
        if max(numbers, default=0) != self.head.number or self._stored is None or kept == numbers:
            return
        self.delete_versions(number for number in numbers if number not in kept)
        unused = self._stored - {*wanted, *self._list_used_contents()}
        self._stored -= unused
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            list(pool.map(self._backend.delete, (self._contents + content_id for content_id in sorted(unused))))

    def _list_used_contents(self) -> Iterator[str]:
        for version in (self.head, *self.list_versions()):
            yield from version.files.values()

    def mark_moved(self, new_addresses: str) -> None:
        """Mark this replica as retired, and store the backend's new addresses on it for other operators to find."""
        name = MOVED_PREFIX + self._cloud
        self._backend.create(name, self._cipher.encrypt(name, new_addresses.encode()))

    def _list_numbers(self) -> list[int]:
        names = (name.rpartition("/")[2] for name in self._backend.names(self._versions))
        return sorted(int(name) for name in names if name.isdecimal())

    def _decode(self, number: int, encrypted: bytes) -> StateVersion:
        return decode_version(self._cipher.decrypt(self._where, self._name(number), encrypted))

    def _name(self, number: int) -> str:
        return f"{self._versions}{number:0{_DIGITS}}"
