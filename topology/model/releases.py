"""The platforms that service hosts can run: Debian releases, oldest first, with their versions, and processors."""

from collections.abc import Mapping
from typing import Literal, NamedTuple

Suite = Literal["bookworm", "trixie"]
DEFAULT: Suite = "bookworm"
DEFAULT_IMAGE = "debian-12"
"""Neither default may change, because deployed topologies omit the keys. `govcloud init` writes newer values."""


class Release(NamedTuple):
    """`renamed` has this release's names for those packages of the shipped examples that Debian 12 names otherwise."""

    python: str
    postgresql: int
    libaio: str
    renamed: Mapping[str, str] = {}


RELEASES: dict[Suite, Release] = {
    "bookworm": Release(python="3.11", postgresql=15, libaio="libaio1"),
    "trixie": Release(
        python="3.13", postgresql=17, libaio="libaio1t64", renamed={"python3-multipart": "python3-python-multipart"}
    ),
}

Architecture = Literal["amd64", "arm64"]
DEFAULT_ARCHITECTURE: Architecture = "amd64"
MACHINES: dict[Architecture, str] = {"amd64": "x86_64", "arm64": "aarch64"}
"""What Linux, Python's wheels and Glance call each of Debian's architectures."""
POSTGRESQL_HOME = "/var/lib/postgresql"


class Platform(NamedTuple):
    """What the controller and the roles know about a service's hosts: processor, package manager and paths.

    Programs on a host cannot import this. They use `paths.py` and `packages.py` of the host package.
    """

    suite: Suite
    architecture: Architecture

    @property
    def machine(self) -> str:
        return MACHINES[self.architecture]

    @property
    def update_command(self) -> tuple[str, ...]:
        return ("apt-get", "-q", "update")

    @property
    def install_command(self) -> tuple[str, ...]:
        return ("env", "DEBIAN_FRONTEND=noninteractive", "SYSTEMD_OFFLINE=1", "apt-get", "-y", "-q", "install")

    @property
    def postgresql(self) -> int:
        return RELEASES[self.suite].postgresql

    @property
    def postgresql_package(self) -> str:
        return f"postgresql-{self.postgresql}"

    @property
    def postgresql_programs(self) -> str:
        return f"/usr/lib/postgresql/{self.postgresql}/bin"

    @property
    def postgresql_data(self) -> str:
        return f"{POSTGRESQL_HOME}/{self.postgresql}/main"
