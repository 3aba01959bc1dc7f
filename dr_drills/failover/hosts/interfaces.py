"""The protocols for acting on hosts: running commands, controlling their power, and fencing a site."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from govcloud.text import Text

NO_SSH_TEXT = Text("no SSH access to the hosts", "无法登录主机")
FenceStatus = Mapping[str, bool | None]
"""Whether each firewall blocks a site's traffic, by host; None if the host did not respond."""
FenceStatusBySite = Mapping[str, FenceStatus]
"""For each site, whether each host's firewall blocks that site's traffic."""


class SiteFencer(Protocol):
    """Fences and unfences sites, by their topology names. Every call is idempotent and has a timeout."""

    def fence(self, site: str) -> FenceStatus:
        """Block a site's traffic at every other site, reset its connections, and return the status as read back.

        Raises OutsideFailed.
        """

    def unfence(self, site: str) -> FenceStatus:
        """Lift the fence around a site everywhere and return the status as read back. Raises OutsideFailed."""

    def read_fences(self) -> FenceStatusBySite:
        """Read the fence rules back from the firewalls. Firewalls at wholly unreachable sites are left out."""


class CommandRunner(Protocol):
    """Runs commands on hosts as root, each with a timeout."""

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if the login fails, OutsideFailed if the command fails."""


class PowerControl(Protocol):
    """Controls the power of hosts through their cloud's API. Every call raises OutsideFailed if the API is down."""

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off."""

    def shut_off(self, host: str) -> bool:
        """Power a host's server off, and return whether it is now off."""

    def start(self, host: str) -> None:
        """Start a host's server unless it is already running."""
