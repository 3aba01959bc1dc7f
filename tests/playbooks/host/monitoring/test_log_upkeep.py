"""Logs on a monitoring server are compressed after a day, and kept for six months unless they would fill the volume."""

import os
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from playbooks.controller.host_package import ROOT
from playbooks.host.monitoring import log_upkeep
from playbooks.host.monitoring.log_upkeep import maintain_logs

MB = 2**20


def write_log(path: Path, days: int, size: int = 0) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(bytes(size))
    os.utime(path, (time.time(), time.time() - days * 86400))
    return path


def test_upkeep_deletes_only_logs_past_their_time(tmp_path: Path) -> None:
    """The longest six months have 184 days; the metric tells the newest log."""
    host, metrics = tmp_path / "db-1", tmp_path / "logs.prom"
    ages = {"a.log": 0, "b.log": 2, "c.log.gz": 186, "d.log.gz": 188, "e.deleted": 188, "notes": 400}
    newest = max(write_log(host / name, days).stat().st_mtime for name, days in ages.items())

    argv = [sys.executable, "-m", log_upkeep.__name__, tmp_path, "186", metrics, tmp_path / "missing.json"]
    subprocess.run(argv, cwd=ROOT, check=True, timeout=120)

    assert {path.name for path in host.iterdir()} == {"a.log", "b.log.gz", "c.log.gz", "notes"}
    assert f'govcloud_log_timestamp_seconds{{host="db-1"}} {int(newest)}\n' in metrics.read_text()
    assert "deleted" not in metrics.read_text()


def test_department_with_many_hosts_loses_only_its_own_oldest_logs(small_volume: Path, tmp_path: Path) -> None:
    """The other department has both the oldest log and the largest host."""
    departments = {"quiet": "health"} | {f"loud-{number}": "tax" for number in range(9)}
    kept = [write_log(small_volume / "quiet/old.log.gz", 180, 4 * MB)]
    for number in range(9):
        write_log(small_volume / f"loud-{number}/old.log.gz", 9, MB)
        kept.append(write_log(small_volume / f"loud-{number}/new.log.gz", 3, MB))

    maintain_logs(small_volume, 186, tmp_path / "logs.prom", departments)

    disk, deleted = shutil.disk_usage(small_volume), list(small_volume.glob("loud-*/old.deleted"))
    assert all(path.exists() for path in kept)
    assert 0 <= disk.free - disk.total / 5 <= MB
    assert 0 < len(deleted) == (tmp_path / "logs.prom").read_text().count("deleted_timestamp")


def test_audit_records_have_a_share_that_no_log_and_no_other_department_takes(
    small_volume: Path, tmp_path: Path
) -> None:
    """Both databases are on one host, and the quiet one has the oldest records."""
    audit, logs, metrics = small_volume / "audit", small_volume / "logs", tmp_path / "audit.prom"
    audit.mkdir()
    logs.mkdir()
    trails = {"db-1@quiet": "health", "db-1@loud": "tax"}
    quiet = write_log(audit / "db-1@quiet/a.log.gz", 180, MB)
    loud = [write_log(audit / f"db-1@loud/{days}.log.gz", days, 2 * MB) for days in (9, 8, 7)]
    flood = write_log(logs / "db-1/a.log.gz", 2, 15 * MB)

    maintain_logs(logs, 186, tmp_path / "logs.prom", {})
    assert (flood.exists(), all(path.exists() for path in loud)) == (False, True)
    maintain_logs(audit, 186, metrics, trails)

    assert [path.exists() for path in (quiet, *loud)] == [True, False, True, True]
    assert 'govcloud_audit_deleted_timestamp_seconds{host="db-1@loud"}' in metrics.read_text()


def test_open_log_that_filled_the_volume_is_emptied(small_volume: Path, tmp_path: Path) -> None:
    """The receiver keeps today's file open, and continues in it."""
    quiet, loud = write_log(small_volume / "quiet/a.log", 0, MB), write_log(small_volume / "loud/a.log", 0)
    with loud.open("ab", buffering=0) as receiver:
        with suppress(OSError):
            for _ in range(64):
                receiver.write(bytes(MB))

        maintain_logs(small_volume, 186, tmp_path / "logs.prom", {"quiet": "tax", "loud": "tax"})
        receiver.write(b"next\n")

    assert (quiet.stat().st_size, loud.read_bytes()) == (MB, b"next\n")
    assert 'govcloud_log_deleted_timestamp_seconds{host="loud"}' in (tmp_path / "logs.prom").read_text()


def test_logs_stay_while_there_is_space_or_something_else_took_it(small_volume: Path, tmp_path: Path) -> None:
    """An early deletion breaks the retention period, so it is the last resort."""
    for log_mb, other_mb in ((17, 0), (8, 15)):
        log = write_log(small_volume / "db-1/a.log.gz", 100, log_mb * MB)
        (small_volume / "other").write_bytes(bytes(other_mb * MB))

        maintain_logs(small_volume, 186, tmp_path / "logs.prom", {})

        assert log.exists()
