"""Saves the versions that were replaced by a change that did not know them, and so made no copy.

That happens when two changes overlap, and when a site that wrote alone rejoins. A server therefore keeps a hard link to
each file that Swift discards, until it has found that version in the history or has added it.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from pickle import UnpicklingError
from typing import Any

from swift.common.exceptions import DiskFileError
from swift.common.header_key_dict import HeaderKeyDict
from swift.common.utils import fsync_dir
from swift.obj import diskfile

from playbooks.host.object_store.client import StoreClient
from playbooks.host.object_store.history import (
    DELETION,
    PARTS_SUFFIX,
    build_version_headers,
    is_placeholder,
    locate_version,
    read_history_limit,
)
from playbooks.host.object_store.settings import DEVICE

SUPERSEDED = DEVICE / "superseded"
"""The links are named HASH-FILE-SUCCESSOR. Swift names a file TIMESTAMP.data, and a deletion TIMESTAMP.ts."""
CHECK_SECONDS, RETRY_SECONDS = 0.5, 5
CHUNK_BYTES = 1 << 16


def link_superseded_files() -> None:
    """Patch Swift to link a replaced file before it removes it. If that fails, the file stays."""
    remove_file = diskfile.remove_file

    def link_and_remove(name: str) -> None:
        if (file := Path(name)).suffix == ".data" and _read_protected_metadata(file):
            with suppress(FileNotFoundError, FileExistsError):  # another process was faster
                later = (one.name for one in file.parent.iterdir() if one.name > file.name and one.suffix != ".meta")
                SUPERSEDED.mkdir(exist_ok=True)
                os.link(file, SUPERSEDED / f"{file.parent.name}-{file.name}-{min(later, default=file.name)}")
                fsync_dir(str(SUPERSEDED))
        remove_file(name)

    diskfile.remove_file = link_and_remove


def _read_protected_metadata(file: Path) -> Any:
    """Return a file's headers and its `name`; None if it is damaged or gone, or does not belong in a history."""
    try:
        metadata = HeaderKeyDict(diskfile.read_metadata(str(file)))
    except (DiskFileError, EOFError, UnpicklingError):
        return None
    _, account, container, _ = metadata["name"].split("/", 3)
    is_protected = read_history_limit(account) and not container.endswith(PARTS_SUFFIX)
    return metadata if is_protected and not is_placeholder(metadata) else None


def keep_saving_superseded() -> None:
    # In this order, because Swift sends all uploads of a process by the first object ring that it loads.
    store, site = StoreClient(), StoreClient(is_site_only=True)
    while True:
        failures = 0
        with suppress(OSError):  # the proxies must outlive a failed volume
            for link in SUPERSEDED.glob("*"):
                try:
                    _save_version(site, store, link)
                    link.unlink()
                except Exception as error:  # noqa: BLE001 - every site has the file, so it must not end the servers
                    if (failures := failures + 1) == 1:
                        print(f"{link} is not in the history yet: {error!r}", flush=True)
        time.sleep(RETRY_SECONDS if failures else CHECK_SECONDS)


def _save_version(site: StoreClient, store: StoreClient, link: Path) -> None:
    """Add a file to the history, with its deletion, unless it is there or has expired. Raises StoreFailed."""
    if not (metadata := _read_protected_metadata(link)):
        return
    path = metadata.pop("name").removeprefix("/")
    version, replaced_at = locate_version(path, metadata["X-Timestamp"]), link.stem.rpartition("-")[2]
    if site.find_newest(version).timestamp or store.find_newest(version).timestamp:
        return
    if link.suffix == ".ts":
        store.send("PUT", locate_version(path, replaced_at), build_version_headers(DELETION, replaced_at), [])
    with link.open("rb") as file:
        chunks = iter(partial(file.read, CHUNK_BYTES), b"")
        # 422 means that this replica's file no longer matches its checksum.
        store.send("PUT", version, build_version_headers(metadata, replaced_at), chunks, allowed=(422,))
