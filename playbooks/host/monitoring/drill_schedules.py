"""Publishes when each scheduled drill is first due, so that an alert fires even if no controller ever starts it.

Usage: drill_schedules.py SCHEDULES.json EXPORTER_FOLDER
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from playbooks.host.files import replace_file
from playbooks.host.metrics import format_labels, format_sample

FILE = "drill-schedules.prom"
FIRST = "govcloud_drill_schedule_first_timestamp_seconds"
WINDOW = "govcloud_drill_schedule_window_seconds"
MOST_AHEAD_OF_UTC_S, MOST_BEHIND_UTC_S = 14 * 3600, 12 * 3600


def find_next_time(calendar: str, after: float) -> float:
    """Return the first time of a calendar expression after `after`, or infinity if there is none.

    An invalid expression is due at once: its timer can never fire, and that must raise an alert, not stop a deploy.
    """
    argv = ["systemd-analyze", "calendar", f"--base-time=@{int(after)}", "--", calendar]
    environ = {"LC_ALL": "C", "TZ": "UTC", "PATH": "/usr/bin:/bin"}
    done = subprocess.run(argv, capture_output=True, text=True, timeout=30, check=False, env=environ)
    if done.returncode:
        return after
    found = re.search(r"Next elapse: \w+ (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC", done.stdout)
    return datetime.fromisoformat(found[1]).replace(tzinfo=UTC).timestamp() if found else float("inf")


def find_first_time(drill: dict[str, Any], now: float) -> float:
    """Return the latest Unix time at which a scheduled drill is first due, allowing for any controller time zone."""
    if drill["has_time_zone"]:
        return find_next_time(drill["calendar"], now)
    return find_next_time(drill["calendar"], now + MOST_AHEAD_OF_UTC_S) + MOST_BEHIND_UTC_S


def publish_schedules(drills: list[dict[str, Any]], folder: Path, now: float) -> None:
    """Write the drill schedules as Prometheus metrics, and delete the results of removed or rescheduled drills.

    A schedule that is already published keeps its first time. Otherwise a deploy or a reboot would hide a missed drill.
    """
    file = folder / FILE
    lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
    known = dict(line.rsplit(" ", 1) for line in lines if line.startswith(FIRST))
    by_labels = {format_labels(schedule=one["name"], calendar=one["calendar"]): one for one in drills}
    metrics = []
    for labels, drill in by_labels.items():
        first = known.get(f"{FIRST}{{{labels}}}") or find_first_time(drill, now)
        for name, value in ((FIRST, first), (WINDOW, drill["window"])):
            metrics.append(format_sample(name, value, schedule=drill["name"], calendar=drill["calendar"]))
    replace_file(file, "".join(sorted(metrics)))
    for result in folder.glob("drill-run.*.prom"):
        text = result.read_text(encoding="utf-8")
        if not any(f"{{{labels}," in text for labels in by_labels):
            result.unlink()


if __name__ == "__main__":
    publish_schedules(json.loads(Path(sys.argv[1]).read_text(encoding="utf-8")), Path(sys.argv[2]), time.time())
