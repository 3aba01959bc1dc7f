"""What a place that operators share has to be able to do."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Protocol

from govcloud.errors import OutsideFailed
from govcloud.text import Text

CONTENTS = "contents/"
"""What the names of contents begin with: unlike versions, they can be given again."""


class StoreSilent(OutsideFailed):
    """A store does not answer, or takes nothing."""


class Store(Protocol):
    """Named contents that never change once they are there; each call raises StoreSilent where it gets no answer."""

    def create(self, name: str, data: bytes) -> bool:
        """Keep the data under a new name; False, and nothing changed, where the name is taken."""

    def read(self, name: str) -> bytes | None: ...

    def names(self, prefix: str) -> Sequence[str]: ...

    def age(self, name: str) -> float | None:
        """Return for how many seconds a name has been there, by the store's own clock; None where it is not."""

    def delete(self, name: str) -> None: ...


def silent(where: str, reason: object) -> StoreSilent:
    """Return the failure of a store, its reason cut to one line."""
    # obstore says what it asked, what went wrong, and then all that once more.
    words = re.split(r"<\?xml|Debug source", str(reason).rpartition(" - ")[2])[0]
    said = " ".join(words.split())[:200] or type(reason).__name__
    return StoreSilent(
        Text(f"the store of shared state does not answer: {said}", f"共享状态的存储没有应答：{said}"), where=where
    )
