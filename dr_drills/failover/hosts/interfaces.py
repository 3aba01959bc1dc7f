"""The protocols for running commands on hosts and for controlling their power."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol


class CommandRunner(Protocol):
    """Runs commands on hosts as root, each with a timeout."""

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if the login fails, OutsideFailed if the command fails."""


class PowerControl(Protocol):
    """Controls the power of hosts through their cloud's API. Every call raises OutsideFailed if the API is down."""

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off."""

    def shut_off(self, host: str) -> bool:
        """Shut a host's server off, and return whether it is."""

    def start(self, host: str) -> None:
        """Start a host's server unless it is already running."""
