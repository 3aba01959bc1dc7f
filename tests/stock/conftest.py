"""The stock site, which is started if it is not running; tests that use it run in its operator's network namespace."""

import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import pytest

from lab.namespaces import in_namespace
from lab.stock import guest, site
from lab.stock.layout import CLOUD_NAME, GATEWAY, OPERATOR_NETNS, StockPaths, find_stock_paths
from tests.lab import census
from tests.lab.command import Govcloud
from tests.time_server import serve_time

STOCK = [
    pytest.mark.stock,
    # The first run spends most of an hour in the fixture, whose steps have their own limits.
    pytest.mark.timeout(3600, func_only=True),
    # openstacksdk warns of what openstacksdk itself still does.
    pytest.mark.filterwarnings("ignore::PendingDeprecationWarning"),
]
"""The marks of every module here."""
TOWN = Path(__file__).with_name("town.yaml")
"""A department with a service and ten applications, as an operator writes it for this site."""
HALT = b"\xfa\xf4\xeb\xfd"
"""What the servers of applications run: no interrupts, halt, again."""
BUNDLE_SECONDS = 1200.0
NTP_PORT = 123


@dataclass(frozen=True)
class StockSite:
    """The stock site. `entry` is its name in `clouds_yaml`, `image` a qcow2 guest disk, `home` the state directory."""

    place: StockPaths
    image: Path
    home: Path
    entry: str = CLOUD_NAME

    @property
    def clouds_yaml(self) -> Path:
        return self.place.clouds_yaml

    @cached_property
    def govcloud(self) -> Govcloud:
        """The command as its operator runs it."""
        return Govcloud(self.home, self.clouds_yaml)

    def write_town(self, folder: Path) -> Path:
        """Write the test topology and its images into the directory, and return its path."""
        (folder / "halt.raw").write_bytes(HALT.ljust(510, b"\0") + b"\x55\xaa" + bytes(1 << 20))
        (folder / "debian-12.qcow2").symlink_to(self.image)
        return Path(shutil.copy(TOWN, folder))

    def connect(self) -> census.Connection:
        """Return a plain openstacksdk connection as the administrator."""
        return census.connect(self.entry, self.clouds_yaml)

    def census(self) -> census.Census:
        """Return everything that exists there, counted through the API without any of this project's code."""
        with self.connect() as cloud:
            found = census.take(cloud)
        # Neutron creates this group for Nova's own project when the first guest asks Nova for its metadata.
        return {
            kind: [one for one in entries if not one.startswith("service/default")] for kind, entries in found.items()
        }


@pytest.fixture(scope="module")
def bundled_topology() -> Path:
    """The topology whose packages are downloaded. A module with other services overrides this."""
    return TOWN


@pytest.fixture(scope="module")
def stock(tmp_path_factory: pytest.TempPathFactory, bundled_topology: Path) -> Iterator[StockSite]:
    """The running site; this process reaches it and nothing else until the module's last test has ended."""
    if os.geteuid():
        pytest.skip("the stock site needs root")
    place = find_stock_paths()
    site.start_site(place, print)
    found = StockSite(place, guest.ensure_guest_image(place), tmp_path_factory.mktemp("stock"))
    # The operator's network leads to the site alone.
    found.govcloud.run("bundle", bundled_topology, limit=BUNDLE_SECONDS)
    with in_namespace(OPERATOR_NETNS), serve_time(GATEWAY, NTP_PORT):
        yield found
