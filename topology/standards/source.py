"""The source from which the text of a requirement was taken."""

from __future__ import annotations

from typing import NamedTuple

from govcloud.text import Text


class StandardSource(NamedTuple):
    """The source of a text. `at` is its URL, or empty if the text is widely quoted but no original was accessible."""

    name: Text
    at: str
    official: bool = False
