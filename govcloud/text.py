"""Text for users, in English and Chinese."""

from __future__ import annotations

from typing import NamedTuple


class Text(NamedTuple):
    """A message in English and Chinese."""

    en: str
    zh: str

    def say(self, lang: str) -> str:
        """Return the message in `lang` ("en" or "zh")."""
        return self.zh if lang == "zh" else self.en


NOTHING = Text("", "")
