"""Reads past drill and restore reports from the state directory, for time estimates and compliance assessments."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import JSON
from dr_drills.evidence.report.predict import learn
from govcloud.home import Home
from topology.assess.evidence import Drilled
from topology.assess.terms import Measured

FOLDER, RESTORES = "drills", "restores"
REPORT = "report.json"


def kept_reports(home: Home) -> tuple[Mapping[str, JSON], ...]:
    """Return the saved drill reports sorted by run name, skipping unreadable ones."""
    return tuple(_readable(sorted((home.folder / FOLDER).glob(f"*/{REPORT}"))))


def kept_rehearsals(home: Home) -> tuple[Mapping[str, JSON], ...]:
    """Return the saved restore rehearsal reports sorted by run name, skipping unreadable ones."""
    found = _readable(sorted((home.folder / RESTORES).glob(f"*-rehearsal-*/{REPORT}")))
    return tuple(one for one in found if one.get("restore") == "rehearsal")


def _readable(paths: Iterable[Path]) -> Iterator[Mapping[str, Any]]:
    for path in paths:
        try:
            document = json.loads(path.read_text(encoding="utf-8"))
        except (OSError, ValueError):
            continue
        if isinstance(document, dict):
            yield document


def measured(documents: Iterable[Mapping[str, JSON]]) -> dict[str, Measured]:
    """Return the median duration of past steps, by rule id."""
    return {rule: Measured(found.seconds, found.n) for rule, found in learn(documents).items()}


def drilled(documents: Iterable[Mapping[str, JSON]]) -> tuple[Drilled, ...]:
    """Return a summary of each drill that finished."""
    return tuple(
        Drilled(
            str(one["run"]),
            str(one["scenario"]),
            str(one.get("verdict")),
            str(one["ended"])[:10],
            (one.get("whole") or {}).get("seconds"),
            (one.get("ledger") or {}).get("lost"),
            str(one.get("topology_sha256") or ""),
        )
        for one in documents
        if one.get("run") and one.get("scenario") and one.get("ended")
    )
