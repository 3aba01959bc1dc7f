"""Validation rules, each with an ID and a rationale, and the checks that find their violations."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding, Place, Severity
from topology.diagnostics.secrets import hide_secrets
from topology.model import Cloud

# Validation stops at this many findings, which bounds the cost of a malicious file.
MAX_FINDINGS = 1000
Path = tuple[str | int, ...]
_MAX_SCANNED = 600
_YAML_LITERALS = {"None": "null", "True": "true", "False": "false"}


@dataclass(frozen=True)
class ValidationRule:
    """A topology validation rule: its ID, its description in the reference (`reason`) and its findings' severity."""

    id: str
    reason: Text
    severity: Severity = Severity.ERROR

    def as_note(self, *, when: bool = True) -> ValidationRule:
        """Return this rule for a harmless or uncertain case, whose finding does not fail `--strict`."""
        return replace(self, severity=Severity.NOTE) if when else self

    def make_finding(self, place: Place, path: Path, message: Text, fix: Text = NOTHING) -> Finding:
        """Return a finding of this rule at a source position. Secrets in titles that the message quotes are hidden."""
        shown = _escape_unprintable(Text(*(hide_secrets(part, is_prose=True) for part in message)))
        return Finding(self.id, self.severity, shown, place, format_path(path), _escape_unprintable(fix))


def _escape_unprintable(text: Text) -> Text:
    """Escape unprintable characters in a message, because the message may quote names from an untrusted file."""
    return Text(*(part if part.isprintable() else repr(part)[1:-1] for part in text))


def format_path(path: Path) -> str:
    """Format a path as `links.0.between.1`, with unprintable characters escaped."""
    return ".".join(part if isinstance(part, str) and part.isprintable() else repr(part) for part in path)


def format_value(value: object) -> str:
    """Format a value for a message in YAML notation: at most 60 characters, all printable, without secrets."""
    text = _YAML_LITERALS.get(repr(value)) or hide_secrets(repr(value)[:_MAX_SCANNED])
    return text if len(text) <= 60 else f"{text[:57]}..."


class Problem(NamedTuple):
    """One violation of a rule: its topology path, a message and a suggested fix."""

    path: Path
    message: Text
    fix: Text


@dataclass(frozen=True)
class TopologyCheck:
    """A topology rule and the function that yields its violations. `run` does no I/O and never raises.

    A check with `needs_all` runs only if every entry was parsed; it would report invalid entries as missing.
    """

    rule: ValidationRule
    run: Callable[[Cloud], Iterator[Problem]]
    needs_all: bool = False
