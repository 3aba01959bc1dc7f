"""Validation rules, each with an ID and a rationale, and helpers to format their findings."""

from __future__ import annotations

from dataclasses import dataclass

from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding, Place, Severity

# Validation stops at this many findings, which bounds the cost of a malicious file.
MAX_FINDINGS = 1000
Path = tuple[str | int, ...]
_WORDS = {"None": "null", "True": "true", "False": "false"}


@dataclass(frozen=True)
class Rule:
    """A validation rule. `reason` is its entry in the language reference; `severity` applies to all its findings."""

    id: str
    reason: Text
    severity: Severity = Severity.ERROR

    def found(self, place: Place, path: Path, message: Text, fix: Text = NOTHING) -> Finding:
        """Return a finding of this rule at a source position."""
        return Finding(self.id, self.severity, _visible(message), place, dotted(path), _visible(fix))


def _visible(text: Text) -> Text:
    """Escape the unprintable characters of a message, which may quote names from an untrusted file."""
    return Text(*(part if part.isprintable() else repr(part)[1:-1] for part in text))


def dotted(path: Path) -> str:
    """Format a path as `links.0.between.1`, with unprintable characters escaped."""
    return ".".join(part if isinstance(part, str) and part.isprintable() else repr(part) for part in path)


def show(value: object) -> str:
    """Format a value for a message in YAML notation: at most 60 characters, all printable."""
    text = _WORDS.get(repr(value), repr(value))
    return text if len(text) <= 60 else f"{text[:57]}..."
