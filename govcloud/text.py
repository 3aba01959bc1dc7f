"""Text for users, in English and Chinese."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple


class Text(NamedTuple):
    """A message in English and Chinese."""

    en: str
    zh: str

    def say(self, lang: str) -> str:
        """Return the message in `lang` ("en" or "zh")."""
        return self.zh if lang == "zh" else self.en


NOTHING = Text("", "")
MAX_CHOICES = 12
"""The `limit` for names that the reader must choose from or act on."""


def join_texts(*texts: Text) -> Text:
    """Join the texts that are not empty with semicolons."""
    return Text("; ".join(text.en for text in texts if text.en), "；".join(text.zh for text in texts if text.zh))


def abbreviate_names(names: Iterable[str | Text], limit: int = 5) -> Text:
    """Return the first `limit` names, followed by the number of the others."""
    texts = [name if isinstance(name, Text) else Text(name, name) for name in names]
    en, zh = ", ".join(text.en for text in texts[:limit]), "、".join(text.zh for text in texts[:limit])
    if len(texts) <= limit:
        return Text(en, zh)
    return Text(f"{en} and {len(texts) - limit:,} more", f"{zh} 等 {len(texts):,} 个")


def make_printable(text: str, limit: int = 300) -> str:
    """Return at most `limit` characters of a text, with each control character replaced by a space.

    Use it on text from a department's host, which must not be able to control the operator's terminal.
    """
    return "".join(character if character.isprintable() else " " for character in text[:limit])
