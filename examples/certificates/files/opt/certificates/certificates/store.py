"""The storage interface that the request handlers use, and its errors."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Protocol

from certificates.applications import Application, Receipt

IsClientWaiting = Callable[[], Awaitable[bool]]
"""Returns whether the client is still waiting for the response."""


async def always() -> bool:
    return True


class Unavailable(Exception):
    """No database primary answered in time, so the request was not carried out."""


class Indeterminate(Unavailable):
    """The commit was sent but never confirmed, so it may or may not survive a failover."""


class KeyTaken(Exception):
    """The idempotency key was already used for a different application."""


@dataclass(frozen=True)
class Primary:
    """The result of probing the database primary: its address and the id of its latest schema migration."""

    address: str
    step: int


class Store(Protocol):
    """Storage for receipts that survives the loss of a site. Requests of disconnected clients are skipped."""

    async def receive(self, application: Application, wanted: IsClientWaiting = always) -> Receipt:
        """Store the application idempotently and return its receipt once the synchronous standby has it too.

        Raises: Unavailable, Indeterminate, KeyTaken.
        """

    async def find(self, number: str, wanted: IsClientWaiting = always) -> Receipt | None:
        """Return the receipt with this number, or None if there is none. Raises Unavailable."""

    async def count(self, wanted: IsClientWaiting = always) -> dict[str, int]:
        """Return the number of certificate applications per state, omitting states with none. Raises Unavailable."""

    async def look(self) -> Primary:
        """Probe the database primary, apply missing schema migrations, and describe the primary. Raises Unavailable."""
