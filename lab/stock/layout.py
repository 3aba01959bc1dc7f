"""Paths, names and addresses of the stock (unmodified) OpenStack test site.

The addresses exist only in that site's own network namespaces.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from lab.layout import DEFAULT_CACHE, RUN_DIR

API_ADDRESS = "198.51.100.2"
"""The IP address of all OpenStack API endpoints of the stock site."""
SECOND_API_ADDRESS = "198.51.100.3"
"""Another address of the same APIs, with which a test can use the site as two."""
OPERATOR_ADDRESS = "198.51.100.1"
EXTERNAL_CIDR = "198.51.100.128/25"
"""The provider network, for floating IPs and router gateways."""
GATEWAY = "198.51.100.129"
"""The provider network's gateway: the data center's router, which the operator's network namespace simulates."""
POOL = ("198.51.100.150", "198.51.100.250")
PHYSICAL_NETWORK = "physnet1"
REGION = "RegionOne"
CLOUD_NAME = "stock"
"""The site's name in clouds.yaml."""
SITE_NETNS = "stock.site"
OPERATOR_NETNS = "stock.operator"
CGROUP = "stock.site"
"""The cgroup of all processes of the site."""
DEFAULT_ROOT = Path("/var/lib/govcloud/stock")


@dataclass(frozen=True)
class StockPaths:
    """The stock site's directories: `cache` for build results, `root` for the site's data, which `down` removes."""

    cache: Path
    root: Path = DEFAULT_ROOT
    run: Path = RUN_DIR / "stock"

    @property
    def ceph_config(self) -> Path:
        """The Ceph settings of the site's operator, with the key of the read-only user `reader`."""
        return self.root / "ceph.conf"

    @property
    def clouds_yaml(self) -> Path:
        return self.root / "clouds.yaml"


def find_stock_paths(environ: Mapping[str, str] = os.environ) -> StockPaths:
    """Return the stock site's directories from the environment and the defaults."""
    return StockPaths(Path(environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE).absolute() / "stock")
