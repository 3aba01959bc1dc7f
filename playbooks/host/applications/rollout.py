"""The steps of an application's rolling update on one host: prepare (in parallel), update (one by one) and verify."""

from __future__ import annotations

import json
import time
from typing import Any

from playbooks.host.applications.containers.runtime import update_container_trust
from playbooks.host.applications.files import has_content, write_file
from playbooks.host.applications.health import FAILED, READY, STANDBY, Health, fetch_health
from playbooks.host.applications.installer import LIVE_KEYS, Installer, read_journal
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.program_units import STOPPED_STATES, ProgramUnits
from playbooks.host.applications.proxy import apply_proxy
from playbooks.host.applications.reporting import InstallFailed, report_progress, summarize_output, wait_with_progress
from playbooks.host.applications.settings import AGENT_UNIT, HostPaths, Settings, load_settings, parse_settings
from playbooks.host.applications.trust_store import update_trust_store
from playbooks.host.files import set_marker

STOP_TIMEOUT_S = 150
LEASE_MARGIN_S = 60
"""Extra seconds that a rolling update waits, to allow the single-instance lease to move to another host."""
POLL_SECONDS = 0.5


def rank_instance(health: Health | None, *, is_dr: bool) -> int:
    """Return an instance's sort key for a rolling update: unhealthy first, then standby, then serving instances.

    Among healthy instances in the same state, those at a DR site come first.
    """
    if health is None or not health.is_healthy:
        return 1
    return (2 if health.state == STANDBY else 4) + (not is_dr)


class Rollout:
    """Runs the deployment steps `prepare`, `update` and `verify` of an application on this host.

    The caller must hold the installer's lock.
    """

    def __init__(self, paths: HostPaths, deployment: str) -> None:
        self._paths, self._settings = paths, load_settings(paths.desired)
        self._installer = Installer(self._settings, paths, deployment)

    def prepare(self) -> dict[str, Any]:
        """Stage an update without disturbing the running program; return the next step and the host's update rank.

        The next step is `update`, `verify` or `none`. On a new host the program is installed right away, and the rank
        is 0.
        """
        if self._settings.list_needs("database"):
            update_trust_store(self._paths)
        if self._settings.program.containers:
            update_container_trust(self._paths)
        is_changed = self._apply_live_settings()
        is_outdated = self._installer.is_outdated()
        if is_outdated:
            self._refuse_second_lease()
            self._installer.stage()
        if not self._installer.record.get("has_completed"):
            self._stop_program()
            self._installer.install()
            return {"next": "verify", "rank": 0, "changed": True}
        health = self._fetch_health()
        rank = rank_instance(health, is_dr=self._settings.instance.is_dr)
        if is_outdated or health is None or health.state == FAILED:
            return {"next": "update", "rank": rank, "changed": True}
        return {"next": "none" if health.is_healthy else "verify", "rank": rank, "changed": is_changed}

    def update(self) -> dict[str, Any]:
        """Replace or restart the program if that is needed, and wait until this instance is healthy."""
        health = self._fetch_health()
        is_due = self._installer.is_outdated() or health is None or health.state == FAILED
        if is_due:
            self._installer.stage()
            standbys = self._check_peers() if health and health.is_healthy else []
            self._stop_program()
            if health and health.state == READY and standbys:
                self._await_successor(standbys)
            self._installer.install()
        self._await_health(with_holder=False)
        return {"changed": is_due}

    def verify(self) -> dict[str, Any]:
        """Wait until this instance is ready or, if it is a standby, until the holder of the lease is."""
        self._await_health(with_holder=True)
        return {"changed": False}

    def _fetch_health(self, peer: str = "") -> Health | None:
        instance = self._settings.instance
        return fetch_health(self._settings.peers[peer] if peer else instance.address, instance.health_port)

    def _load_active_settings(self) -> Settings | None:
        return load_settings(self._paths.active) if self._paths.active.exists() else None

    def _apply_live_settings(self) -> bool:
        """Apply new certificates and proxy addresses without a restart; return whether HAProxy changed.

        They take effect even if this host's update then fails or has to wait.
        """
        active, desired = self._load_active_settings(), self._settings.document
        if active is None or self._paths.hold.exists():
            return False
        servers = {(upstream.kind, upstream.name): upstream.servers for upstream in self._settings.upstreams}
        upstreams = [
            {**upstream, "servers": servers.get((upstream["kind"], upstream["name"]), upstream["servers"])}
            for upstream in active.document["upstreams"]
        ]
        document = {**active.document, **{key: desired[key] for key in LIVE_KEYS}, "upstreams": upstreams}
        is_changed = apply_proxy(parse_settings(document), self._paths, self._installer.record)
        if not has_content(self._paths.active, content := json.dumps(document).encode()):
            write_file(self._paths.active, content)
        return is_changed

    def _refuse_second_lease(self) -> None:
        """Raise InstallFailed if the lease would move to another database while a peer still uses the old database.

        With a lease in each database, two hosts would run the single-instance program at once.
        """
        own, active = self._settings.lease_database, self._load_active_settings()
        is_moving = own and not (active and active.lease_database == own)
        for peer in self._settings.peers if is_moving else ():
            health = self._fetch_health(peer)
            if health and health.lease_database not in {"", own}:
                raise InstallFailed(
                    "lease",
                    f"{peer} still keeps the single-instance lease in the database {health.lease_database},"
                    f" but the application's first database is now {own}.",
                )

    def _check_peers(self) -> list[str]:
        """Return the standby hosts that already have the new version; raise InstallFailed if it failed on any peer."""
        standbys = []
        for peer in self._settings.peers:
            health = self._fetch_health(peer)
            if health and health.version == self._settings.version:
                if health.state == FAILED:
                    raise InstallFailed(
                        "stopped", f"This host was not changed, because {peer} failed: {health.reason}."
                    )
                standbys += [peer] if health.state == STANDBY else []
        return standbys

    def _stop_program(self) -> None:
        """Have the agent drain and stop the program, and keep it stopped."""
        active = self._load_active_settings()
        if active and not self._paths.hold.exists():
            jobs = active.program.jobs
            wait_with_progress(_find_running_job, max((job.timeout for job in jobs.values()), default=0), POLL_SECONDS)
        write_file(self._paths.hold, b"")
        if active is None:
            return
        began = time.monotonic()

        def find_obstacle() -> str:
            health = self._fetch_health()
            return "" if health is None or health.is_held else "draining and stopping the program"

        wait_with_progress(find_obstacle, active.drain_seconds + STOP_TIMEOUT_S, POLL_SECONDS)
        # This has an effect only if the agent is not working.
        units = ProgramUnits(active, self._paths)
        units.stop()
        wait_with_progress(lambda: _find_running_unit(units, active), STOP_TIMEOUT_S, POLL_SECONDS)
        units.kill()
        for name, one in active.program.containers.items():
            if one.unit and "resorting to SIGKILL" in read_journal([one.unit], time.monotonic() - began + 1):
                report_progress(f"killed the container {name}, which did not stop within {one.stop_timeout} s")

    def _await_successor(self, standbys: list[str]) -> None:
        """Wait until an updated standby takes over; otherwise resume the old version here and raise InstallFailed."""

        def find_obstacle() -> str:
            states = {peer: self._fetch_health(peer) for peer in standbys}
            for peer, health in states.items():
                if health and health.state == FAILED:
                    raise InstallFailed("handover", f"The updated program failed on {peer}: {health.reason}.")
            is_served = any(health and health.state == READY for health in states.values())
            return "" if is_served else "waiting for an updated standby to take over"

        is_served, seconds = False, self._settings.program.start_timeout + LEASE_MARGIN_S
        try:
            is_served = not wait_with_progress(find_obstacle, seconds, POLL_SECONDS)
        finally:
            if not is_served:
                set_marker(self._paths.hold, exists=False)
        if not is_served:
            raise InstallFailed("handover", f"None of the updated standbys took over: {', '.join(standbys)}.")

    def _await_health(self, *, with_holder: bool) -> None:
        waiting_since = time.monotonic()

        def find_obstacle() -> str:
            nonlocal waiting_since
            health = self._fetch_health()
            if health is None:
                return "the agent does not answer"
            if not health.is_waiting:
                waiting_since = time.monotonic()
            elif time.monotonic() - waiting_since > self._settings.needs_timeout:
                raise InstallFailed("needs", f"The program was not started: {health.reason}.")
            if health.state == FAILED:
                raise self._build_start_error(health.reason, self._settings.program.units)
            if with_holder and health.state == STANDBY and health.lease_holder in self._settings.peers:
                holder = self._fetch_health(str(health.lease_holder))
                return "" if holder and holder.state == READY else f"waiting for {health.lease_holder} to be ready"
            return "" if health.is_healthy else health.reason

        attempts = 1 + len(self._settings.peers) * self._settings.is_single_instance
        seconds = self._settings.needs_timeout + attempts * (self._settings.program.start_timeout + LEASE_MARGIN_S)
        if obstacle := wait_with_progress(find_obstacle, seconds, POLL_SECONDS):
            raise self._build_start_error(obstacle, [AGENT_UNIT, *self._settings.program.units])

    def _build_start_error(self, reason: str, units: list[str]) -> InstallFailed:
        seconds = time.time() - self._paths.active.stat().st_mtime + 1
        output = summarize_output(read_journal(units, seconds), self._settings.secrets.values())
        return InstallFailed("start", f"The program did not start: {reason}. {output}")


def _find_running_job() -> str:
    scopes = run_tool("systemctl", "list-units", "--plain", "--no-legend", "--state=active", "govcloud-job-*.scope")
    return f"waiting for {scopes.split()[0]} to end" if scopes.strip() else ""


def _find_running_unit(units: ProgramUnits, settings: Settings) -> str:
    states = units.read_states() or {}
    return next((f"stopping {unit}" for unit in settings.program.units if states.get(unit) not in STOPPED_STATES), "")
