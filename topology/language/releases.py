"""The Debian releases that service hosts can run, oldest first, and the versions that come with each."""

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
