"""Verifies that replicas belong to a cloud's state backend, and initializes new replicas.

A backend is identified by its key object: the encrypted random key that is created once and is the same on all
replicas.
"""

import os
import secrets
from collections import Counter
from collections.abc import Callable, Iterable, Mapping

from govcloud.errors import InputInvalid
from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.store.backend import create_or_confirm, locking_unsupported
from stacks.store.cipher import KEYS_PREFIX, corrupt_object_error, generate_key_object, open_backend_cipher
from stacks.store.history import StateHistory
from stacks.store.mismatches import identity_changed_error, state_missing_error
from stacks.store.replica import VERSIONS_PREFIX
from stacks.store.replicated import ReplicatedBackend
from stacks.store.sync_record import SyncRecord

KeyObjects = Mapping[str, bytes | None]
"""The key object (the backend's identity) of each replica that responded; None if the replica is empty."""


def open_history(
    backend: ReplicatedBackend,
    state_dir: StateDirectory,
    record: SyncRecord,
    note: Callable[[Text], None],
    required: int,
) -> StateHistory:
    """Open a cloud's state history on at least `required` replicas of the backend that this machine last synced with.

    A new backend is initialized only if this machine has never synced the cloud with one.
    """
    keys = read_key_objects(backend, state_dir.cloud, record, required)
    key_object = choose_key_object(backend, keys, record)
    if key_object is None and not record.shared.number and len(keys) == len(backend.addresses):
        key_object = _create_identity(backend, state_dir, note)
    elif key_object is None and not record.shared.number:
        raise backend.build_quorum_error(len(keys))
    _exclude_empty_and_foreign_replicas(backend, keys, key_object)
    if key_object is None:
        raise backend.build_quorum_error(0)
    history = read_history(backend, state_dir, keys, key_object, required)
    empty, is_unused = list_empty_replicas(keys), not record.shared.number and not history.highest_number
    if is_unused and len(history.heads) + len(empty) == len(backend.addresses):
        enrol_replicas(history, empty)
    history.require_replicas(required)
    return history


def read_key_objects(backend: ReplicatedBackend, cloud: str, record: SyncRecord, required: int) -> KeyObjects:
    """Read each replica's key object (the backend's identity) until `required` agree or all have responded."""

    def is_enough(keys: KeyObjects) -> bool:
        counts = Counter(key for key in keys.values() if key and record.key in {"", key.decode(errors="replace")})
        return max(counts.values(), default=0) >= required

    return backend.query(lambda address: backend.open(address).read(KEYS_PREFIX + cloud), backend.addresses, is_enough)


def choose_key_object(backend: ReplicatedBackend, keys: KeyObjects, record: SyncRecord) -> bytes | None:
    """Return the key object that identifies the backend: the locally recorded one, else the replicas' most common one.

    Return None if all replicas are empty.
    """
    if record.key:
        return record.key.encode()
    ranked = Counter(key for key in keys.values() if key is not None).most_common(2)
    if len(ranked) > 1 and ranked[0][1] == ranked[1][1]:
        raise identity_changed_error(backend.where)
    return ranked[0][0] if ranked else None


def read_history(
    backend: ReplicatedBackend, state_dir: StateDirectory, keys: KeyObjects, key_object: bytes, required: int
) -> StateHistory:
    """Return the state history on the replicas that hold `key_object` (the backend's identity); exclude the others."""
    _exclude_empty_and_foreign_replicas(backend, keys, key_object)
    cipher = open_backend_cipher(backend.where, key_object, state_dir, os.environ)
    history = StateHistory(backend, state_dir.cloud, key_object, cipher)
    history.read_heads((address for address, key in keys.items() if key == key_object), required)
    return history


def _exclude_empty_and_foreign_replicas(backend: ReplicatedBackend, keys: KeyObjects, key_object: bytes | None) -> None:
    for address, key in keys.items():
        if key is None:
            backend.exclude(address, state_missing_error(address))
        elif key != key_object:
            backend.exclude(address, identity_changed_error(address))


def list_empty_replicas(keys: KeyObjects) -> list[str]:
    return [address for address, key in keys.items() if key is None]


def _create_identity(backend: ReplicatedBackend, state_dir: StateDirectory, note: Callable[[Text], None]) -> bytes:
    """Initialize a new backend by storing a new key object on its first replica, and return the stored key object.

    If two machines do so at the same time, both use the key object that was stored first.
    """
    name, first = KEYS_PREFIX + state_dir.cloud, backend.open(backend.addresses[0])
    for address in backend.addresses:
        storage = backend.open(address)
        if storage.names(f"{VERSIONS_PREFIX}{state_dir.cloud}/") and storage.read(name) is None:
            raise corrupt_object_error(address, name)
    key_object = generate_key_object(state_dir, os.environ, note)
    return key_object if first.create(name, key_object) else first.read(name) or key_object


def enrol_replicas(history: StateHistory, addresses: Iterable[str]) -> None:
    """Add empty replicas to the backend by writing its key object to them. The next state write fills them."""
    backend, name = history.backend, KEYS_PREFIX + history.cloud
    enrolled = backend.query(
        lambda address: backend.open(address).create(name, history.key_object), addresses, _wait_for_all
    )
    history.read_heads(enrolled, len(enrolled))


def _wait_for_all(_: Mapping[str, bool]) -> bool:
    return False


def probe_replicas(history: StateHistory) -> None:
    """Test that each replica supports create-only writes, and exclude any replica that overwrites objects.

    Raises InputInvalid if two addresses point to the same storage. That is detected by creating an object of the same
    new name at every address: only one of two such addresses can succeed.
    """
    backend, name, addresses = history.backend, f"probes/{secrets.token_hex(8)}", list(history.heads)

    def probe(address: str) -> bool:
        storage = backend.open(address)
        is_first = create_or_confirm(storage, name, address.encode())
        if storage.create(name, b"again"):
            storage.delete(name)
            raise locking_unsupported(address, Text("it overwrote an existing object", "它覆盖了已有的对象"))
        return is_first

    is_first = backend.query(probe, addresses, lambda done: len(done) >= backend.quorum)
    for address in set(addresses) - is_first.keys():
        del history.heads[address]
    history.clean_up(lambda address: backend.open(address).delete(name))
    if duplicates := [address for address, first in is_first.items() if not first]:
        raise InputInvalid(
            Text(
                "this address points to the same storage as another replica of the state backend",
                "该地址与状态后端的另一个副本指向同一处存储",
            ),
            code="backend-replicas-identical",
            where=duplicates[0],
            fix=Text(
                "give each replica its own ?endpoint=, folder or database",
                "请为每个副本指定各自的 ?endpoint=、目录或数据库",
            ),
        )
    history.require_replicas(backend.quorum)
