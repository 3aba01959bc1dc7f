"""Tests of a drill's live timeline: content, timing and width."""

import io
import os
import time
from pathlib import Path

import pytest
from rich.cells import cell_len

from commands.drill.live import (
    LIVE_INTERVAL_S,
    PLAIN_INTERVAL_S,
    POLL_S,
    DrillProgressPrinter,
    StatusThrottle,
)
from dr_drills.workloads.attempts import ClientKind
from govcloud.console import Console
from tests.commands.drill_play import FakeClient, FakeClientMonitor, Terminal, fake_clients, play
from tests.dr_drills.evidence.report.runs import attempts, site_lost
from tests.dr_drills.workloads.attempting import paced

GOLDEN = Path(__file__).parents[2] / "golden" / "drills"
RENEW = "GOVCLOUD_RENEW_GOLDEN"
WRITES = frozenset({("citizen-db", "writer")})


@pytest.mark.slow
@pytest.mark.parametrize("lang", ["en", "zh"])
def test_timeline_of_site_loss_matches_golden_file(lang: str) -> None:
    """To update the golden file, run with GOVCLOUD_RENEW_GOLDEN=1 and review the diff."""
    shown = play(site_lost(), FakeClientMonitor(fake_clients(), attempts(until=110.0)), lang, 110.0, io.StringIO())
    golden = GOLDEN / f"site-lost.{lang}.txt"
    if os.environ.get(RENEW):
        golden.parent.mkdir(parents=True, exist_ok=True)
        golden.write_text("\n".join(shown) + "\n", encoding="utf-8")

    assert shown == golden.read_text(encoding="utf-8").splitlines()
    assert max(map(cell_len, shown)) <= 100


@pytest.mark.slow
def test_timeline_on_terminal_prints_client_status_more_often() -> None:
    """An operator at a terminal needs more frequent updates than a log does."""
    seen = [FakeClientMonitor(fake_clients(), attempts(until=110.0)) for _ in range(2)]
    log = play(site_lost(), seen[0], "en", 110.0, io.StringIO())
    live = play(site_lost(), seen[1], "en", 110.0, Terminal())

    assert sum("writes" in line for line in log) < 20
    assert sum("writes" in line for line in live) > 40


def test_client_status_change_is_printed_immediately() -> None:
    """A change is never delayed, and an unchanged status waits for its interval."""
    pace = StatusThrottle(PLAIN_INTERVAL_S, 0.0)

    assert not pace.is_due(frozenset(), 5.0)
    assert pace.is_due(WRITES, 5.2)
    assert not pace.is_due(WRITES, 15.0)
    assert pace.is_due(WRITES, 15.3)
    assert pace.is_due(frozenset(), 15.4)
    assert not pace.is_due(frozenset(), 15.6)
    assert pace.is_due(frozenset(), 15.5 + PLAIN_INTERVAL_S)
    assert POLL_S < LIVE_INTERVAL_S < PLAIN_INTERVAL_S


def test_timeline_prints_client_status_from_background_thread() -> None:
    """The thread polls only while the block runs."""
    now = time.monotonic()
    seen = FakeClientMonitor(
        [FakeClient("c", "permits", ClientKind.WRITER)], paced(now, [(now - 5, now)], began_s=now - 10), now
    )
    err = io.StringIO()
    with DrillProgressPrinter(Console("en", err=err), lambda: seen):
        until = time.monotonic() + 5
        while not err.getvalue() and time.monotonic() < until:
            time.sleep(0.02)
    output = err.getvalue()

    assert "writes FAIL for 5" in output
    assert output.count("\n") == 1
