"""Compares each replica of the state backend with this machine's state directory, without writing to either."""

import os
from collections.abc import Callable
from functools import partial

from govcloud.errors import GovcloudError
from govcloud.home import StateDirectory
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import Text
from stacks.connections import redact_url
from stacks.store.address import open_state_backend
from stacks.store.backend import backend_unavailable
from stacks.store.cipher import KEYS_PREFIX
from stacks.store.folder import SharedFolder
from stacks.store.identity import read_history
from stacks.store.mismatches import state_missing_error
from stacks.store.sharing import backend_url
from stacks.store.sync_record import read_sync_record

REPLICA_TIMEOUT_S = 20.0
ReplicaDifferences = dict[str, list[str] | GovcloudError]
"""By the address of a replica: the files that it lacks or has in another version, or why it could not be read."""


def compare_replicas(state_dir: StateDirectory, is_wanted: Callable[[str], bool]) -> ReplicaDifferences:
    """Compare the state files that `is_wanted` selects on every replica. Without a backend, the result is empty."""
    addresses = {redact_url(address): address for address in backend_url(state_dir).split()}
    calls = BackgroundCalls({name: partial(_compare, state_dir, url, is_wanted) for name, url in addresses.items()})
    late = Text("it did not respond in time", "未及时响应")
    found: ReplicaDifferences = {name: backend_unavailable(name, late) for name in addresses}
    for name, result in calls.collect(REPLICA_TIMEOUT_S).items():
        if isinstance(result, list | GovcloudError):
            found[name] = result
        else:
            found[name] = backend_unavailable(name, describe_unexpected(result))
    return found


def _compare(state_dir: StateDirectory, url: str, is_wanted: Callable[[str], bool]) -> list[str]:
    backend = open_state_backend(url, os.environ)
    (address,) = backend.addresses
    if (key := backend.open(address).read(KEYS_PREFIX + state_dir.cloud)) is None:
        raise state_missing_error(address)
    record = read_sync_record(state_dir.folder)
    history = read_history(backend, state_dir, {address: key}, record.key.encode() or key, 1)
    history.require_replicas(1)
    head, synced = history.heads[address], record.shared
    # A replica on which another machine has since built is not stale.
    remote = synced.files if synced.number and head.descends_from(synced) else head.files
    local = SharedFolder(state_dir.folder).files(history.cipher.content_id)
    stored = {name.rpartition("/")[2] for name in backend.open(address).names(f"contents/{state_dir.cloud}/")}
    # The files without which `recover` cannot start are also decrypted. The stacks' files are too many for that.
    essential = (path for path in head.files if "/" not in path.removeprefix("topology/") and is_wanted(path))
    history.download_all({head.files[path] for path in essential} & stored)
    different = {path for path, _ in local.items() ^ remote.items()}
    return sorted(filter(is_wanted, different | {path for path, name in head.files.items() if name not in stored}))
