"""Tests of the rule that judges a change to the guard rails of drills on production."""

import shutil
from pathlib import Path
from typing import Any

import pytest

from tests.topology.change_rules.prefecture import name_findings, review_edits
from topology.changes import guard_rails

SATURDAY, SUNDAY = {"schedule": "Sat 01:00", "window": "4h"}, {"schedule": "Sun 01:00", "window": "4h"}
WINDOWS, BLACKOUTS = "T735 rehearsals.windows", "T735 rehearsals.blackouts"


def build_blackouts(*periods: str) -> dict[str, Any]:
    """Return an edit with blackouts in 2026, each written as `MM-DD MM-DD`. Changes are judged on 06-01."""
    return {"rehearsals.blackouts": [{"start": f"2026-{one[:5]}", "until": f"2026-{one[6:]}"} for one in periods]}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (["10-01 10-07"], [], [BLACKOUTS]),
        (["10-01 10-07"], ["10-01 10-06"], [BLACKOUTS]),
        (["10-01 10-07"], ["10-01 10-03", "10-05 10-07"], [BLACKOUTS]),
        (["05-01 06-01"], [], [BLACKOUTS]),
        (["10-01 10-07"], ["10-04 10-09", "09-30 10-03"], []),
        (["05-01 05-31"], [], []),
        (["05-01 06-07"], ["06-01 06-07"], []),
    ],
)
def test_coming_blackout_days_are_kept(old: list[str], new: list[str], expected: list[str], tmp_path: Path) -> None:
    """Blackouts may be split, merged and extended, and past days may be removed."""
    assert name_findings(review_edits(tmp_path, build_blackouts(*new), build_blackouts(*old))) == expected


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
@pytest.mark.parametrize(
    ("edits", "expected"),
    [
        ({"rehearsals.windows": []}, [WINDOWS]),
        ({"rehearsals.windows": [SATURDAY | {"window": "5h"}]}, [WINDOWS]),
        ({"rehearsals.windows": [SATURDAY | {"schedule": "01:00"}]}, [WINDOWS]),
        ({"time_zone": "UTC"}, [WINDOWS]),
        ({"rehearsals.windows": [SUNDAY]}, []),
        ({"rehearsals.windows": [{"schedule": "Sat *-*-1..7 02:00", "window": "3h"}]}, []),
    ],
)
def test_windows_may_only_narrow(edits: dict[str, Any], expected: list[str], tmp_path: Path) -> None:
    """The times that they cover are compared, not their text."""
    base = {"time_zone": "Asia/Shanghai", "rehearsals.windows": [SATURDAY, SUNDAY]}

    assert name_findings(review_edits(tmp_path, base | edits, base)) == expected


def test_rescheduled_window_is_unknown_without_systemd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A window that is only shortened needs no evaluation."""
    monkeypatch.setattr(guard_rails, "evaluate_schedules", lambda *_: None)
    base, moved, shorter = ({"rehearsals.windows": [one]} for one in (SATURDAY, SUNDAY, SATURDAY | {"window": "1h"}))

    assert name_findings(review_edits(tmp_path, moved, base)) == ["T731 rehearsals.windows"]
    assert name_findings(review_edits(tmp_path, shorter, base)) == []


@pytest.mark.parametrize(
    ("consent", "expected"),
    [
        ({"allow": ["host"], "stop_if_down": "31s"}, ["T735 services.db.drills.stop_if_down"]),
        ({"allow": ["host"]}, ["T735 services.db.drills.stop_if_down"]),
        ({"allow": ["host", "site"], "stop_if_down": "30s"}, ["T735 services.db.drills.allow"]),
        ({"allow": ["test-failover", "host"], "stop_if_down": "20s"}, []),
        ({}, []),
    ],
)
def test_wider_consent_is_reported(consent: dict[str, Any], expected: list[str], tmp_path: Path) -> None:
    """Without `stop_if_down` the limit is the tier's RTO of 60 s. A test failover disturbs no client."""
    base = {"services.db.drills": {"allow": ["host"], "stop_if_down": "30s"}}

    assert name_findings(review_edits(tmp_path, {"services.db.drills": consent}, base)) == expected


@pytest.mark.parametrize(
    ("old", "new", "count"), [("30d", None, 1), (None, "91d", 1), (None, "90d", 0), ("365d", None, 0)]
)
def test_rehearsal_interval_is_compared_with_its_default(old: Any, new: Any, count: int, tmp_path: Path) -> None:
    """GB/T 20988 level 6 has a default of 90 days."""
    head, base = ({"tiers.critical.rehearse_every": one} if one else {} for one in (new, old))

    assert name_findings(review_edits(tmp_path, head, base)) == ["T729 tiers.critical.rehearse_every"] * count
