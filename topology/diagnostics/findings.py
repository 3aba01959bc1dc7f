"""Validation findings: an error, warning or note about a topology, with its source position and a suggested fix."""

from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.text import NOTHING, Text


class Severity(StrEnum):
    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"


@dataclass(frozen=True, order=True)
class Place:
    """A position in a topology source; `line` and `column` count from 1, 0 when unknown."""

    file: str
    line: int = 0
    column: int = 0

    def __str__(self) -> str:
        return f"{self.file}:{self.line}:{self.column}" if self.line else self.file


@dataclass(frozen=True)
class Finding:
    """One validation result. `id` is the ID of its rule; `path` is dotted, as in `sites.donghai.role`."""

    id: str
    severity: Severity
    message: Text
    place: Place
    path: str = ""
    fix: Text = NOTHING

    def say(self, lang: str) -> str:
        """Return `file:line:col: severity id path: message`, followed by the fix on a second line."""
        head = f"{self.place}: {self.severity} {self.id}"
        line = f"{head} {self.path}: {self.message.say(lang)}" if self.path else f"{head}: {self.message.say(lang)}"
        fix = self.fix.say(lang)
        return f"{line}\n  -> {fix}" if fix else line

    def document(self) -> dict[str, Any]:
        """Return the finding as JSON values, with its texts in both languages."""
        return {
            "id": self.id,
            "severity": str(self.severity),
            "path": self.path,
            "file": self.place.file,
            "line": self.place.line,
            "column": self.place.column,
            "message": self.message._asdict(),
            "fix": self.fix._asdict(),
        }
