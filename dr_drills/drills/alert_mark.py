"""Publishes a "drill is running" metric on the monitoring servers, so that alerts during a drill get a label.

This metric is called the drill mark. Its value is its expiry time, after which Prometheus ignores it, so the mark ends
even if the controller dies. The alert rules that use it are in playbooks/roles/monitoring/templates/alerts.yml.j2.
"""

import json
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from threading import Event, Thread

from dr_drills.drills.publish import EXPORTER_FOLDER
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from playbooks.controller.connections import HostConnections

MARK_FILE = f"{EXPORTER_FOLDER}/drill-mark.prom"
LIFETIME_S, RENEW_INTERVAL_S = 30, 5.0
SSH_TIMEOUT_S = 3.0
# Both times are taken from the server's own clock, because the controller's clock may differ from it.
WRITE_MARK_SCRIPT = """now=$(date +%s) && printf '%s{drill=%s} %s\\n' \\
govcloud_drill_mark_began_timestamp_seconds "$2" $((now - $3)) \\
govcloud_drill_mark_expiry_timestamp_seconds "$2" $((now + $4)) >"$1.$$" && chmod 644 "$1.$$" && mv "$1.$$" "$1"
"""


class DrillMark:
    """An expiring metric on the monitoring servers that makes Prometheus label new alerts with a drill's name."""

    def __init__(self, hosts: HostConnections | None, monitors: Iterable[str], run: str) -> None:
        self._hosts, self._monitors, self._run = hosts, tuple(monitors), run
        self._began_s = time.monotonic()
        self._is_ended = Event()
        self._renewer = Thread(target=self._renew, daemon=True)

    def start(self) -> dict[str, Text]:
        """Write the drill metric and keep renewing it. Return the error for each server where the write failed."""
        failures = self._write(LIFETIME_S)
        self._renewer.start()
        return failures

    def stop_renewing(self) -> None:
        """Let the drill metric expire. Until then, Prometheus still labels the alerts that have yet to resolve."""
        self._is_ended.set()

    def clear(self) -> None:
        """Expire the drill metric now, for example because a real failure has stopped the drill."""
        self._is_ended.set()
        self._renewer.join()  # A renewal that is under way must not overwrite the cleared mark.
        self._write(0)

    def _renew(self) -> None:
        while not self._is_ended.wait(RENEW_INTERVAL_S):
            self._write(LIFETIME_S)

    def _write(self, lifetime_s: int) -> dict[str, Text]:
        if self._hosts is None:
            return {}
        elapsed_s = int(time.monotonic() - self._began_s)
        values = (json.dumps(self._run, ensure_ascii=False), str(elapsed_s), str(lifetime_s))
        argv = ("sh", "-c", WRITE_MARK_SCRIPT, "sh", MARK_FILE, *values)
        calls = {host: partial(self._hosts.run, host, argv, SSH_TIMEOUT_S) for host in self._monitors}
        results = call_parallel(calls, SSH_TIMEOUT_S + 1)
        return {host: result.reason for host, result in results.items() if isinstance(result, Unknown)}


@contextmanager
def mark_drill(
    hosts: HostConnections | None, monitors: Iterable[str], run: str, note: Callable[[Text], None]
) -> Iterator[DrillMark]:
    """Label the alerts that begin during the block with `drill=<run>`. An unreachable server causes only a warning.

    If the block raises an exception, labelling ends at once, because any remaining problem then needs attention.
    """
    mark = DrillMark(hosts, monitors, run)
    for host, why in mark.start().items():
        note(
            Text(
                f"alerts from {host} may not be labelled as caused by a drill: {why.en}",
                f"{host} 发出的告警可能不带演练标签：{why.zh}",
            )
        )
    try:
        yield mark
    except BaseException:
        mark.clear()
        raise
    mark.stop_renewing()
