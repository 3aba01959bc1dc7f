"""Evaluates the time windows in which a topology allows drills to inject faults into production."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from topology.derived.calendars import ITERATIONS, evaluate_schedules
from topology.model import Cloud
from topology.model.rehearsals import RehearsalWindow

NEVER = datetime.max.replace(tzinfo=UTC)
"""The end time of the drill window in a cloud that declares no windows, where drills may run at any time."""
_LOOK_AHEAD = timedelta(days=1)

Period = tuple[datetime, datetime]


def merge_periods(periods: Iterable[Period]) -> list[Period]:
    """Return the periods in order, with those that overlap or touch joined."""
    merged: list[Period] = []
    for start, end in sorted(periods):
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((start, end))
    return merged


def find_period_end(merged: Sequence[Period], time: datetime) -> datetime | None:
    """Return the end of the period that includes a time, or None."""
    index = bisect_right(merged, (time, NEVER)) - 1
    return merged[index][1] if index >= 0 and time < merged[index][1] else None


def list_open_periods(cloud: Cloud, times: Sequence[datetime]) -> list[Period]:
    """Return the (start, end) periods of the drill windows around and after the given times.

    Raises OutsideFailed if systemd-analyze is unavailable.
    """
    windows = cloud.rehearsals.windows if cloud.rehearsals else ()
    return merge_periods(period for window in windows for period in _list_periods(cloud, window, sorted(times)))


def find_window_ends(cloud: Cloud, times: Sequence[datetime]) -> list[datetime | None]:
    """Return, for each time, the end of the drill window that contains it, or None if no window is open.

    Raises OutsideFailed if systemd-analyze is unavailable.
    """
    if not (cloud.rehearsals and cloud.rehearsals.windows):
        return [NEVER] * len(times)
    periods = list_open_periods(cloud, times)
    return [find_period_end(periods, time) for time in times]


def _list_periods(cloud: Cloud, window: RehearsalWindow, times: Sequence[datetime]) -> list[Period]:
    length = timedelta(seconds=window.window)
    periods: list[Period] = []
    for time in times:
        # One evaluation covers many times. It is repeated only for a time near or after the end of the last one.
        if periods and time + _LOOK_AHEAD < periods[-1][0]:
            continue
        starts = _list_openings(cloud, window, time - length)
        if len(starts) == ITERATIONS and starts[-1] < time:
            starts += _list_openings(cloud, window, time)
        periods += ((start, start + length) for start in starts)
        if len(starts) < ITERATIONS:
            break
    return periods


def _list_openings(cloud: Cloud, window: RehearsalWindow, after: datetime) -> tuple[datetime, ...]:
    """Return the next start times of a drill window; none if its calendar expression is invalid."""
    evaluated = evaluate_schedules([window.schedule], max(after, datetime.fromtimestamp(0, UTC)), cloud.time_zone)
    if evaluated is None:
        raise OutsideFailed(
            Text("systemd-analyze cannot evaluate the rehearsal windows", "systemd-analyze 无法计算演练时间窗口"),
            code="systemd-analyze-failed",
            where=window.schedule,
            fix=Text("run drills from a machine with systemd", "请在装有 systemd 的机器上执行演练"),
        )
    return evaluated[window.schedule].times
