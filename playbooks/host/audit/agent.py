"""The loop of a database host's audit agent. The database never waits for it."""

from __future__ import annotations

import json
import signal
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Protocol

from playbooks.host.audit.trail import Event, Trail
from playbooks.host.files import replace_text
from playbooks.host.metrics import format_sample
from playbooks.host.paths import METRICS_FOLDER

OWNERS = Path("/etc/govcloud/audit-owners.json")
"""The database of each account that owns one."""
METRICS = METRICS_FOLDER / "govcloud_audit.prom"
METRICS_INTERVAL_S = 15


class AuditSource(Protocol):
    PAUSE_S: float

    def poll(self) -> bool: ...


def run_agent(open_source: Callable[[Trail, dict[str, str]], AuditSource]) -> None:
    """Record until SIGTERM."""
    owners, stop = json.loads(OWNERS.read_text(encoding="utf-8")), list[int]()
    signal.signal(signal.SIGTERM, lambda number, _: stop.append(number))
    with closing(Trail(set(owners.values()))) as trail:
        source, read_at, published_at = open_source(trail, owners), 0.0, 0.0
        trail.record(Event("agent-started"), time.time())
        while not stop:
            time.sleep(source.PAUSE_S)
            read_at = time.time() if source.poll() else read_at
            trail.end_window(only_if_due=True)
            if abs(time.time() - published_at) > METRICS_INTERVAL_S:
                published_at, sample = time.time(), format_sample("govcloud_audit_read_timestamp_seconds", int(read_at))
                with suppress(OSError):  # A full root disk must not stop the records.
                    replace_text(METRICS, sample + trail.format_metrics())
        trail.record(Event("agent-stopped"), time.time())
