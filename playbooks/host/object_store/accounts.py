"""The object store's accounts: their keys, buckets (Swift containers) and quotas. Changes need no restart."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

from swift.common.middleware.tempauth import TempAuth
from swift.common.swob import Request
from swift.proxy.server import Application

from playbooks.host.object_store.rings import RINGS

ACCOUNTS = Path("/etc/govcloud/object-accounts.json")
"""The `keys`, `buckets` and `quotas` by account. A quota is in bytes, and 0 means no limit."""
CHECK_SECONDS, RETRY_SECONDS = 1, 2
QUOTA_HEADER = "X-Account-Sysmeta-Quota-Bytes"
"""The `account_quotas` middleware reads this system metadata, which Swift's gatekeeper keeps clients from setting."""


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
                f"{account}:s3": {"key": key, "url": f"$HOST/v1/AUTH_{account}", "groups": [".admin"]}
                for account, key in accounts["keys"].items()
            }
        return super().__call__(env, start_response)


def filter_factory(global_conf: dict[str, str], **local_conf: str) -> Callable[[Any], AccountAuth]:
    """Return the authentication filter of the proxies' pipeline; paste.deploy calls this."""
    return lambda app: AccountAuth(app, global_conf | local_conf)


def keep_creating_buckets() -> None:
    applied = None
    while True:
        if (accounts := read_accounts()) is not applied:
            create_buckets(accounts["buckets"], accounts["quotas"])
            applied = accounts
        time.sleep(CHECK_SECONDS)


def create_buckets(buckets: Mapping[str, str], quotas: Mapping[str, int]) -> None:
    """Create the buckets at this site, whether or not other sites are up; Swift merges the listings of all sites."""
    proxy = Application({"swift_dir": str(RINGS / "site-proxy"), "account_autocreate": "true", "log_level": "CRITICAL"})
    for account, bucket in buckets.items():
        _send_until_accepted(proxy, "PUT", f"/v1/AUTH_{account}/{bucket}", {})
        if account in quotas:
            # An empty value removes an earlier quota.
            _send_until_accepted(proxy, "POST", f"/v1/AUTH_{account}", {QUOTA_HEADER: str(quotas[account] or "")})


def _send_until_accepted(proxy: Application, method: str, path: str, headers: Mapping[str, str]) -> None:
    while not Request.blank(path, method=method, headers=headers).get_response(proxy).is_success:
        time.sleep(RETRY_SECONDS)
