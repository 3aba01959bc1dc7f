"""Fixtures shared by the topology tests."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from functools import cache

import pytest

from topology.checks import program_sources
from topology.derived.calendars import CalendarSchedule, evaluate_schedules
from topology.review import run

evaluate_once = cache(evaluate_schedules)


@pytest.fixture
def cached_schedules(monkeypatch: pytest.MonkeyPatch) -> None:
    """Call systemd-analyze once a minute for the same schedules, instead of twice for every validation."""

    def evaluate_cached(
        expressions: Iterable[str], after: datetime, zone: str | None = None
    ) -> Mapping[str, CalendarSchedule] | None:
        return evaluate_once(tuple(expressions), after.replace(second=0, microsecond=0), zone)

    for module in (program_sources, run):
        monkeypatch.setattr(module, "evaluate_schedules", evaluate_cached)
