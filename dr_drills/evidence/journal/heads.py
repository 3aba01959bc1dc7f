"""Reads and writes journal heads (the last event's sequence number and digest), locally and off-site."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Protocol

from dr_drills.evidence.journal.event import JSON, Event
from dr_drills.evidence.journal.verify import JournalHead
from govcloud.errors import InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text


class HeadDestination(Protocol):
    """An off-site location that stores journal heads (the last event's number and hash) to reveal later tampering."""

    @property
    def name(self) -> str: ...

    def put(self, name: str, text: str) -> None:
        """Store the text atomically under a name. Raises GovcloudError or OSError."""


def build_head(events: Sequence[Event]) -> JournalHead:
    """Return a journal's head: the run ID, and the number, hash and time of the last of `events`."""
    last = events[-1]
    return JournalHead(str(events[0].data.get("run", "")), last.seq, last.digest, last.at)


def write_json_atomically(path: Path, document: Mapping[str, JSON]) -> None:
    """Write a JSON document to a file atomically."""
    write_text_atomically(path, json.dumps(document, ensure_ascii=False, indent=1) + "\n")


def read_head(path: Path) -> JournalHead | None:
    """Read a journal head (the last event's number and hash) from a file; return None if the file does not exist.

    Raises InputInvalid if the file is malformed.
    """
    try:
        return parse_head(path.read_text(encoding="utf-8"), str(path))
    except FileNotFoundError:
        return None
    except UnicodeDecodeError as error:
        raise _build_malformed_error(str(path)) from error


def parse_head(text: str, where: str) -> JournalHead:
    """Parse a journal head (the last event's number and hash) from JSON. Raises InputInvalid if it is malformed."""
    try:
        document = json.loads(text)
        return JournalHead(str(document["run"]), int(document["seq"]), str(document["digest"]), str(document["at"]))
    except (ValueError, TypeError, KeyError) as error:
        raise _build_malformed_error(where) from error


def _build_malformed_error(where: str) -> InputInvalid:
    return InputInvalid(
        Text(
            "not a valid journal head: expected JSON with the last event's run, seq, digest and at",
            "不是有效的日志链头",
        ),
        code="journal-head-malformed",
        where=where,
    )


def write_text_atomically(path: Path, text: str) -> None:
    """Write a private file atomically. A missing directory is an error, because it may be an unmounted share."""
    write_atomically(path, text, create_parents=False)
