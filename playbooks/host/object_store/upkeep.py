"""The background work of a server: it creates the buckets, sets the quotas, and measures and expires the history."""

from __future__ import annotations

import random
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from playbooks.host.files import replace_text
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX, read_accounts
from playbooks.host.object_store.client import StoreClient, StoreFailed, read_row_time
from playbooks.host.object_store.history import (
    EXPIRED_HEADER,
    NEVER,
    SINCE_HEADER,
    VERSIONS,
    get_history_account,
    get_overflow_mark,
)
from playbooks.host.object_store.parts import GRACE_SECONDS, collect_parts
from playbooks.host.object_store.rings import RINGS

QUOTA_HEADER = "X-Account-Sysmeta-Quota-Bytes"
"""The `account_quotas` middleware reads this system metadata, which Swift's gatekeeper keeps clients from setting."""
HISTORY_STATE = RINGS / "history-percent"
"""Holds the largest percentage of its limit that an account's history uses, for the server's status."""
CHECK_SECONDS, MEASURE_SECONDS, EXPIRE_SECONDS = 1, 60, 3600


def locate_history(name: str) -> str:
    """Return the ACCOUNT/CONTAINER that holds the history of the account with a storage name."""
    return f"{get_history_account(ACCOUNT_PREFIX + name)}/{VERSIONS}"


def keep_accounts() -> None:
    """Apply each change of the accounts at this site, whether or not other sites are up; Swift merges the sites."""
    site, applied, measure_at = StoreClient(is_site_only=True), None, 0.0
    while True:
        with suppress(StoreFailed):  # the storage servers may still be starting
            if (accounts := read_accounts()) is not applied:
                apply_accounts(site, accounts)
                applied, measure_at = accounts, 0.0
            if time.monotonic() >= measure_at:
                measure_at = time.monotonic() + MEASURE_SECONDS
                _measure_histories(site, accounts["history"])
        time.sleep(CHECK_SECONDS)


def apply_accounts(site: StoreClient, accounts: Mapping[str, Any]) -> None:
    for name, history in accounts["history"].items():
        site.send("PUT", path := locate_history(name))
        was_off = site.send("HEAD", path).headers.get(SINCE_HEADER) == NEVER
        if was_off == bool(history["bytes"]):
            site.send("POST", path, {SINCE_HEADER: str(time.time()) if was_off else NEVER})
    for name, bucket in accounts["buckets"].items():
        site.send("PUT", f"{ACCOUNT_PREFIX}{name}/{bucket}")
        if name in accounts["quotas"]:
            # An empty value removes an earlier quota.
            site.send("POST", ACCOUNT_PREFIX + name, {QUOTA_HEADER: str(accounts["quotas"][name] or "")})


def read_history_state(store: StoreClient, name: str) -> dict[str, Any]:
    """Return the `bytes` and `limit` of an account's history, and the `earliest` Unix time that it can restore.

    `earliest` is None if the account keeps no history. Raises StoreFailed.
    """
    limit = read_accounts()["history"].get(name, {}).get("bytes", 0)
    headers = store.send("HEAD", locate_history(name), allowed=(404,)).headers
    if not limit or "X-Container-Bytes-Used" not in headers or headers.get(SINCE_HEADER) == NEVER:
        return {"bytes": 0, "limit": limit, "earliest": None}
    earliest = max(float(headers.get(key) or 0) for key in ("X-Timestamp", SINCE_HEADER, EXPIRED_HEADER))
    return {"bytes": int(headers["X-Container-Bytes-Used"]), "limit": limit, "earliest": earliest}


def _measure_histories(site: StoreClient, names: Mapping[str, Any]) -> None:
    states = [read_history_state(site, name) for name in names]
    for name, state in zip(names, states, strict=True):
        # Overlapping uploads of a new name enter even a full history, and could fill the store despite the quota.
        quota, mark = read_accounts()["quotas"].get(name), get_overflow_mark(ACCOUNT_PREFIX + name)
        if quota and state["bytes"] > 2 * (state["limit"] + quota):
            mark.touch()
        else:
            mark.unlink(missing_ok=True)
    fullest = max((100 * one["bytes"] // one["limit"] for one in states if one["limit"]), default=0)
    replace_text(HISTORY_STATE, str(fullest))


def keep_expiring_history() -> None:
    """Expire history and unused parts about hourly. Every server does so at its own time, so any one may be down."""
    store = StoreClient()
    while True:
        time.sleep(EXPIRE_SECONDS * random.uniform(0.5, 1.5))  # noqa: S311 - not a secret
        for name, history in read_accounts()["history"].items():
            with suppress(StoreFailed):
                expire_history(store, name, time.time() - history["days"] * 86400)
        for name in read_accounts()["keys"]:
            with suppress(StoreFailed):
                collect_parts(store, ACCOUNT_PREFIX + name, time.time() - GRACE_SECONDS)


def expire_history(store: StoreClient, name: str, until: float) -> None:
    """Delete the versions that were replaced before a Unix time. Raises StoreFailed, also for an unconfirmed clock."""
    store.require_confirmed_clock()
    path, is_recorded = locate_history(name), False
    for row in store.list_rows(*path.split("/")):
        if read_row_time(row) < until:
            if not is_recorded:  # first, so that no restore accepts a time whose versions are gone
                recorded = float(store.send("HEAD", path).headers.get(EXPIRED_HEADER) or 0)
                store.send("POST", path, {EXPIRED_HEADER: str(max(recorded, until))})
                is_recorded = True
            store.send("DELETE", f"{path}/{row['name']}", allowed=(404,))
