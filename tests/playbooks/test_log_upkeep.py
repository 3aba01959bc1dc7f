"""Logs on a monitoring server are compressed after a day and kept for six months."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from playbooks.controller.plays import PLAYBOOKS_DIR


def test_upkeep_deletes_only_logs_past_their_time(tmp_path: Path) -> None:
    """The longest six months have 184 days; the metric tells the newest log."""
    host, metrics, now = tmp_path / "db-1", tmp_path / "logs.prom", int(time.time())
    host.mkdir()
    for name, days in {"a.log": 0, "b.log": 2, "c.log.gz": 185, "d.log.gz": 188, "notes": 400}.items():
        (host / name).touch()
        os.utime(host / name, (now, now - days * 86400))

    subprocess.run(
        ["sh", PLAYBOOKS_DIR / "roles/monitoring/files/log-upkeep", tmp_path, "186", metrics], check=True, timeout=30
    )

    assert {path.name for path in host.iterdir()} == {"a.log", "b.log.gz", "c.log.gz", "notes"}
    assert metrics.read_text() == f'govcloud_log_timestamp_seconds{{host="db-1"}} {now}\n'
