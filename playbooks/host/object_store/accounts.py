"""The object store's accounts: their keys and settings. Changes need no restart."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

from swift.common.middleware.tempauth import TempAuth

ACCOUNTS = Path("/etc/govcloud/object-accounts.json")
"""The `keys`, `buckets`, `quotas` and `history` by account, and the accounts that are `folders`.

A quota is in bytes, and 0 means no limit. A history has `days` and `bytes`, and with 0 bytes none is kept.
"""
ACCOUNT_PREFIX = "AUTH_"


def read_accounts() -> Mapping[str, Any]:
    status = ACCOUNTS.stat()
    return _parse_accounts((status.st_ino, status.st_mtime_ns))


@lru_cache(maxsize=1)
def _parse_accounts(_version: tuple[int, int]) -> Mapping[str, Any]:
    return dict(json.loads(ACCOUNTS.read_bytes()))


class AccountAuth(TempAuth):
    """Swift's tempauth, with its users taken from the accounts file instead of the proxy's settings."""

    _accounts: Mapping[str, Any] | None = None

    def __call__(self, env: dict[str, Any], start_response: Callable[..., Any]) -> Any:
        if (accounts := read_accounts()) is not self._accounts:
            self._accounts = accounts
            self.users = {
                f"{account}:s3": {"key": key, "url": f"$HOST/v1/{ACCOUNT_PREFIX}{account}", "groups": [".admin"]}
                for account, key in accounts["keys"].items()
            }
        return super().__call__(env, start_response)


def filter_factory(global_conf: dict[str, str], **local_conf: str) -> Callable[[Any], AccountAuth]:
    """Return the authentication filter of the proxies' pipeline; paste.deploy calls this."""
    return lambda app: AccountAuth(app, global_conf | local_conf)
