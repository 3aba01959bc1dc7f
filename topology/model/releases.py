"""The platforms that service hosts can run: Debian releases, oldest first, with their versions, and processors."""

from __future__ import annotations

from typing import Literal, NamedTuple

Suite = Literal["bookworm", "trixie"]
DEFAULT: Suite = "bookworm"


class Release(NamedTuple):
    python: str
    postgresql: int


RELEASES: dict[Suite, Release] = {
    "bookworm": Release(python="3.11", postgresql=15),
    "trixie": Release(python="3.13", postgresql=17),
}

Architecture = Literal["amd64", "arm64"]
DEFAULT_ARCHITECTURE: Architecture = "amd64"
MACHINES: dict[Architecture, str] = {"amd64": "x86_64", "arm64": "aarch64"}
"""What Linux, Python's wheels and Glance call each of Debian's architectures."""
