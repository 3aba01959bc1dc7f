"""Creates the bucket (Swift container) of each object store account."""

from __future__ import annotations

import time
from collections.abc import Mapping

from swift.common.swob import Request
from swift.proxy.server import Application

from objectstore.rings import RINGS

RETRY_SECONDS = 2


def create_buckets(buckets: Mapping[str, str]) -> None:
    """Create the buckets at this site, whether or not other sites are up; Swift merges the listings of all sites."""
    proxy = Application({"swift_dir": str(RINGS / "site-proxy"), "account_autocreate": "true", "log_level": "CRITICAL"})
    for account, bucket in buckets.items():
        while not Request.blank(f"/v1/AUTH_{account}/{bucket}", method="PUT").get_response(proxy).is_success:
            time.sleep(RETRY_SECONDS)
