"""Creates the bucket (Swift container) of each object store account, and sets the account's quota."""

from __future__ import annotations

import time
from collections.abc import Mapping

from swift.common.swob import Request
from swift.proxy.server import Application

from playbooks.host.object_store.rings import RINGS

RETRY_SECONDS = 2
QUOTA_HEADER = "X-Account-Sysmeta-Quota-Bytes"
"""The `account_quotas` middleware reads this system metadata, which Swift's gatekeeper keeps clients from setting."""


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
