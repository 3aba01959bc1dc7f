"""Collects the parts of multipart uploads that nothing refers to. S3 clients can neither list nor delete them."""

from __future__ import annotations

from itertools import groupby

from playbooks.host.object_store.client import StoreClient, read_row_time
from playbooks.host.object_store.history import PARTS_SUFFIX, get_upload_id, locate_version
from playbooks.host.object_store.replicas import is_settled

GRACE_SECONDS = 86400
"""A restore writes the parts before the object that refers to them, so young parts are left alone."""


def collect_parts(store: StoreClient, account: str, until: float) -> None:
    """Delete a Swift account's unused parts from before a Unix time. Raises StoreFailed."""
    store.require_confirmed_clock()
    containers = [row["name"] for row in store.list_rows(account) if row["name"].endswith(PARTS_SUFFIX)]
    for container in containers:
        parts = (row for row in store.list_rows(account, container) if row["name"].rpartition("/")[2].isdigit())
        for marker, group in groupby(parts, lambda row: row["name"].rpartition("/")[0]):
            rows = list(group)
            if max(map(read_row_time, rows)) >= until or _is_used(store, f"{account}/{container}", marker):
                continue
            if not is_settled():  # a site that is away or wrote alone may hold the object
                return
            for row in rows:
                store.send("DELETE", f"{account}/{container}/{row['name']}", allowed=(404,), is_unused=True)


def _is_used(store: StoreClient, container: str, marker: str) -> bool:
    """Return whether an upload is unfinished, live or in the history. It passes these states in this order."""
    name, _, upload = marker.rpartition("/")
    path = f"{container.removesuffix(PARTS_SUFFIX)}/{name}"
    if store.find_newest(f"{container}/{marker}").exists or get_upload_id(store.find_newest(path)) == upload:
        return True
    history, versions, prefix = locate_version(path, "").split("/", 2)
    rows = store.list_rows(history, versions, prefix)
    return any(get_upload_id(store.find_newest(f"{history}/{versions}/{row['name']}")) == upload for row in rows)
