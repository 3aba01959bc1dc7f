"""Where a row of a standard was read."""

from __future__ import annotations

from typing import NamedTuple

from govcloud.text import Text


class Source(NamedTuple):
    """Where a text was read; `at` is empty for what is quoted in many places and could not be read at one."""

    name: Text
    at: str
    official: bool = False
