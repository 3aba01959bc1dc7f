"""The interface of a state backend, through which operators share a cloud's state."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Protocol

from govcloud.errors import OutsideFailed
from govcloud.text import Text

CONTENTS_PREFIX = "contents/"
"""The name prefix of the backend objects that hold file contents. Unlike state versions, they can be re-uploaded."""


class StoreSilent(OutsideFailed):
    """The state backend does not respond or rejects requests."""

    code = "backend-unavailable"


class StateBackend(Protocol):
    """A store of named, immutable objects. Every method raises StoreSilent if the backend is unavailable."""

    def create(self, name: str, data: bytes) -> bool:
        """Store data under a new name. If the name exists, change nothing and return False."""

    def read(self, name: str) -> bytes | None: ...

    def names(self, prefix: str) -> Sequence[str]: ...

    def age(self, name: str) -> float | None:
        """Return an object's age in seconds by the backend's clock, or None if it does not exist."""

    def delete(self, name: str) -> None: ...


def backend_unavailable(where: str, reason: object) -> StoreSilent:
    """Return a StoreSilent error with the reason shortened to one line."""
    # obstore's message holds the request, the cause, and then a debug dump of both. Keep only the cause.
    cause = re.split(r"<\?xml|Debug source", str(reason).rpartition(" - ")[2])[0]
    summary = " ".join(cause.split())[:200] or type(reason).__name__
    return StoreSilent(Text(f"the state backend is unavailable: {summary}", f"状态后端不可用：{summary}"), where=where)
