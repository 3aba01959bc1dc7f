"""Evaluates calendar expressions with `systemd-analyze` to find when and how often each fires."""

import re
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

ANALYZE_TIMEOUT_S = 10
MAX_EXPRESSIONS = 100
ITERATIONS = 370
"""Trigger times computed per expression: enough for a year of daily runs; frequent ones cover less."""
MAX_INTERVAL_GROWTH = 1.25
"""Equivalent schedules differ a little in their mean interval, because months and years differ in length."""
_TIME_OF_DAY = re.compile(r"(?<!\S)\d+:\d+(:\d+)?(?!\S)")
_WEEKDAY = re.compile(r"(?<!\S)(mon|tue|wed|thu|fri|sat|sun)[a-z]*(?!\S)", re.IGNORECASE)
_IN_UTC = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC$", re.MULTILINE)
_REFUSED = re.compile(r"^Failed to parse calendar \w+ '(.*)': ", re.MULTILINE)
_CLEAN_ENV = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}


@dataclass(frozen=True)
class CalendarSchedule:
    """An evaluated calendar expression: whether systemd accepts it, and its next trigger times, if any."""

    valid: bool
    times: tuple[datetime, ...] = ()


def evaluate_schedules(
    expressions: Iterable[str], after: datetime, zone: str | None = None
) -> Mapping[str, CalendarSchedule] | None:
    """Evaluate the first 100 expressions with systemd. Return None if `systemd-analyze` cannot be used.

    `zone` overrides the local time zone through TZ. Appending it to each expression would make systemd fork once for
    every trigger time.
    """
    asked = list(dict.fromkeys(expressions))[:MAX_EXPRESSIONS]
    if not asked:
        return {}
    argv = ["systemd-analyze", "calendar", f"--base-time=@{int(after.timestamp())}", f"--iterations={ITERATIONS}", "--"]
    environ = _CLEAN_ENV | ({"TZ": zone} if zone else {})
    try:
        done = subprocess.run(
            [*argv, *asked], capture_output=True, text=True, timeout=ANALYZE_TIMEOUT_S, check=False, env=environ
        )
    except OSError, subprocess.SubprocessError:
        return None
    refused = set(_REFUSED.findall(done.stderr))
    accepted = [expression for expression in asked if expression not in refused]
    answers = done.stdout.split("Normalized form: ")[1:]
    if len(answers) != len(accepted):
        return None
    found = {expression: CalendarSchedule(valid=False) for expression in refused}
    return found | {
        one: CalendarSchedule(valid=True, times=_parse_times(answer))
        for one, answer in zip(accepted, answers, strict=True)
    }


def _parse_times(answer: str) -> tuple[datetime, ...]:
    return tuple(datetime.fromisoformat(f"{found}+00:00") for found in _IN_UTC.findall(answer))


def is_less_frequent(old: str, new: str) -> bool | None:
    """Return whether the new systemd calendar expression fires less often than the old one.

    Return None if the comparison needs systemd-analyze and it is not installed.
    """
    if _strip_time_of_week(old) == _strip_time_of_week(new):
        return False
    schedules = evaluate_schedules((old, new), datetime.now(UTC))
    if schedules is None:
        return None
    was, now = _compute_interval(schedules[old]), _compute_interval(schedules[new])
    return now > was * MAX_INTERVAL_GROWTH or (bool(schedules[old].times) and not schedules[new].times)


def _strip_time_of_week(expression: str) -> list[str]:
    """Return the words of a systemd calendar expression without its time of day and its specific weekdays."""
    return _WEEKDAY.sub("DAY", _TIME_OF_DAY.sub("", expression)).split()


def _compute_interval(schedule: CalendarSchedule) -> float:
    """Return the mean number of seconds between two runs; infinite for a schedule that does not repeat."""
    times = schedule.times
    return (times[-1] - times[0]).total_seconds() / (len(times) - 1) if len(times) > 1 else float("inf")
