"""Runs each version of an application's migration once, on only one host at a time."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from playbooks.host.applications.records import DatabaseUnavailable, RecordStore, Snapshot
from playbooks.host.applications.reporting import InstallFailed, wait_with_progress

MIGRATION = "migration"
ABANDON_MARGIN_S = 30
"""Seconds past the hook's timeout after which a migration without a recorded result counts as abandoned."""
DR_DELAY_S = 30
"""How long a host at the DR site leaves a migration to the others. From there, each statement crosses the long link."""


def is_migrated(snapshot: Snapshot, version: str) -> bool:
    return version in snapshot.find(MIGRATION).value.get("done", ())


@dataclass
class Migration:
    """Coordinates an application's schema migration to `version`, so that only one of its hosts runs the hook.

    A record in the database lists the versions that are `done`, and the attempt that is `running` or has `failed`. A
    database lock would not work, because a failover releases locks while the hook keeps running. `deployment` is the id
    of the current deployment. This host claims the migration only after `delay` seconds.
    """

    store: RecordStore
    version: str
    host: str
    deployment: str
    timeout: float
    database_timeout: float
    delay: float = 0
    _began: float = field(default_factory=time.monotonic)
    _is_claimed: bool = False
    _seen: tuple[Any, float] = field(default=(None, 0.0))

    def run(self, hook: Callable[[], None]) -> None:
        """Run the migration `hook`, or wait for the other host that is running it. Raises InstallFailed.

        No earlier hook may still be running on this host.
        """
        self._await(self._claim, self.delay + 2 * self.timeout + ABANDON_MARGIN_S)
        if not self._is_claimed:
            return
        is_done = False
        try:
            hook()
            is_done = True
        finally:
            self._await(lambda: self._finish(is_done=is_done), 0)

    @property
    def _attempt(self) -> dict[str, Any]:
        return {"version": self.version, "host": self.host, "deployment": self.deployment, "timeout": self.timeout}

    def _await(self, step: Callable[[], str], seconds: float) -> None:
        answered_at = time.monotonic()

        def find_obstacle() -> str:
            nonlocal answered_at
            try:
                obstacle = step()
            except DatabaseUnavailable as error:
                if time.monotonic() - answered_at > self.database_timeout:
                    raise InstallFailed("needs", f"The database that records migrations is down: {error}") from error
                return "waiting for the database"
            answered_at = time.monotonic()
            return obstacle

        if obstacle := wait_with_progress(find_obstacle, seconds + 2 * self.database_timeout):
            raise InstallFailed("hook", f"The migration has not finished; this host was still {obstacle}.")

    def _claim(self) -> str:
        snapshot = self.store.read()
        if is_migrated(snapshot, self.version):
            return ""
        value = snapshot.find(MIGRATION).value
        running, failed = value.get("running"), value.get("failed")
        if failed and (failed["version"], failed["deployment"]) == (self.version, self.deployment):
            raise InstallFailed("stopped", f"The migration failed on {failed['host']}.")
        if running != self._seen[0]:
            self._seen = (running, time.monotonic())
        is_other = running and running["host"] != self.host
        if running and is_other and time.monotonic() - self._seen[1] < running["timeout"] + ABANDON_MARGIN_S:
            return f"waiting for the migration on {running['host']}"
        if time.monotonic() - self._began < self.delay:
            return "waiting for a host at an active site to run the migration"
        self._is_claimed = self.store.swap(
            snapshot, MIGRATION, {"done": value.get("done", []), "running": self._attempt}
        )
        return "" if self._is_claimed else "claiming the migration"

    def _finish(self, *, is_done: bool) -> str:
        snapshot = self.store.read()
        value = dict(snapshot.find(MIGRATION).value)
        if value.get("running") == self._attempt:
            del value["running"]
        if is_done:
            value["done"] = sorted({*value.get("done", ()), self.version})
        else:
            value["failed"] = self._attempt
        return "" if self.store.swap(snapshot, MIGRATION, value) else "recording the migration"
