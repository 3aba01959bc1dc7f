"""Calendar expressions as systemd itself reads them: when each fires next."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime

SECONDS = 10
MOST = 100
TIMES = 370
"""Enough for a year of days; expressions that fire more often are known for as many times."""
_IN_UTC = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC$", re.MULTILINE)
_REFUSED = re.compile(r"^Failed to parse calendar \w+ '(.*)': ", re.MULTILINE)
_CLEAN = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}


@dataclass(frozen=True)
class Schedule:
    """`valid` is whether systemd takes the expression; `times` are the next ones, none when it never fires again."""

    valid: bool
    times: tuple[datetime, ...] = ()


def schedules(expressions: Iterable[str], after: datetime, zone: str | None = None) -> Mapping[str, Schedule] | None:
    """Return what systemd makes of the first 100 expressions, None when it cannot be asked here.

    `zone` replaces this machine's. It is not added to each expression, as systemd would then fork for every time.
    """
    asked = list(dict.fromkeys(expressions))[:MOST]
    if not asked:
        return {}
    words = ["systemd-analyze", "calendar", f"--base-time=@{int(after.timestamp())}", f"--iterations={TIMES}", "--"]
    environ = _CLEAN | ({"TZ": zone} if zone else {})
    try:
        done = subprocess.run(
            [*words, *asked], capture_output=True, text=True, timeout=SECONDS, check=False, env=environ
        )
    except (OSError, subprocess.SubprocessError):
        return None
    refused = set(_REFUSED.findall(done.stderr))
    taken = [expression for expression in asked if expression not in refused]
    answers = done.stdout.split("Normalized form: ")[1:]
    if len(answers) != len(taken):
        return None
    found = {expression: Schedule(valid=False) for expression in refused}
    return found | {one: Schedule(valid=True, times=_times(answer)) for one, answer in zip(taken, answers, strict=True)}


def _times(answer: str) -> tuple[datetime, ...]:
    return tuple(datetime.fromisoformat(f"{found}+00:00") for found in _IN_UTC.findall(answer))
