"""The state machine that starts, drains and stops an application's program on this host and reports its health."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum

from playbooks.host.applications.checks import UNREACHABLE, BackgroundCheck
from playbooks.host.applications.coordinator import LeaseView
from playbooks.host.applications.health import FAILED, READY, STANDBY, STARTING, Health
from playbooks.host.applications.kill_timer import KillTimer
from playbooks.host.applications.lease import KILL_GRACE_SECONDS, Candidacy
from playbooks.host.applications.program_units import STOPPED_STATES, ProgramUnits
from playbooks.host.applications.proxy import ProxyControl
from playbooks.host.applications.settings import Settings

MAX_EXITS = 3
STABLE_SECONDS = 60.0
"""Seconds that a program must stay ready before its count of unexpected exits is reset."""
SETTLE_SECONDS = 3.0
"""How long the units of a program without a port must stay active before it counts as ready."""
MAX_RESTART_DELAY_S = 10.0
COOLDOWN_SECONDS = 30.0
"""Seconds during which a host does not compete for the single-instance lease after its program has failed."""
REQUEST_GRACE_S = 10.0
STOP_TIMEOUT_S = 100.0
MOUNT_RETRY_SECONDS = 2.0
REPEAT_KILL_SECONDS = 2.0


class Phase(Enum):
    STOPPED = "stopped"
    RUNNING = "running"
    DRAINING = "draining"
    STOPPING = "stopping"


class Hold(Enum):
    """Why the program must stay stopped. Each value is the reason that the health endpoint gives."""

    UPDATING = "the program is being installed or updated"
    UPDATE_FAILED = "the last installation or update did not finish"
    RESTORING = "a restore is replacing the application's data"
    EXITING = "the agent is stopping"


@dataclass(frozen=True)
class SupervisedHost:
    """The supervisor's interfaces to the host: systemd units, HAProxy, health checks, the lease and the clock.

    `kill_timer` is None unless the application is single-instance (`run: one`).
    """

    units: ProgramUnits
    proxy: ProxyControl
    readiness: BackgroundCheck
    needs: BackgroundCheck
    declare: Callable[[Candidacy], LeaseView]
    kill_timer: KillTimer | None
    clock: Callable[[], float]


class Supervisor:
    """The state machine that runs one application instance. `step` is called repeatedly from one thread."""

    def __init__(self, settings: Settings, host: SupervisedHost) -> None:
        self._settings, self._host, self._is_single = settings, host, settings.is_single_instance
        self._since = self._changed_at = self._active_since = host.clock()
        # A restart of the agent must not disturb a program that runs everywhere.
        self.phase = Phase.RUNNING if host.units.is_permitted() and not self._is_single else Phase.STOPPING
        self.health = Health(STARTING, "the agent is starting")
        self.lease = LeaseView()
        self._states: dict[str, str] = {}
        self._blocker: str | None = None
        self._problem: str | None = None
        self._failure = ""
        self._started: set[str] = set()
        self._exits = 0
        self._has_permitted = False
        self._start_at = self._mount_at = self._cooldown_until = 0.0

    def step(self, hold: Hold | None) -> None:
        """Run one supervision cycle: read the units' states, start or stop the program, and update `health`."""
        self._enforce_lease(hold)
        states = self._host.units.read_states()
        self._enforce_lease(hold)  # systemd may have been slow
        if states is None:
            return
        self._states, now = states, self._host.clock()
        self._blocker = None if hold else self._find_blocker(now)
        if self.phase is Phase.STOPPED:
            self._start_if_allowed(hold, now)
        if self.phase is Phase.RUNNING:
            self._keep_running(hold, now)
        if self.phase is Phase.DRAINING:
            self._drain(now)
        if self.phase is Phase.STOPPING:
            self._finish_stopping(now)
        self._publish(hold, now)

    def _enter(self, phase: Phase) -> None:
        self.phase = phase
        self._since = self._changed_at = self._active_since = self._host.clock()
        self._started, self._problem = set(), None
        self._has_permitted = phase is Phase.RUNNING or (self._has_permitted and phase is not Phase.STOPPED)
        self._host.readiness.pause()

    def _enforce_lease(self, hold: Hold | None) -> None:
        """Kill a single-instance program if this host's lease has expired.

        While the program may have processes, a kernel timer stays armed to enforce the expiry if this agent hangs.
        """
        timer, units = self._host.kill_timer, self._host.units
        if timer is None:
            return
        now = self._host.clock()
        is_idle = hold or self._blocker != "" or now < self._cooldown_until or self.lease.is_handover_due
        candidacy = Candidacy.FAILED_BEFORE if self._failure else Candidacy.AVAILABLE
        self.lease = self._host.declare(Candidacy.UNAVAILABLE if self.phase is Phase.STOPPED and is_idle else candidacy)
        if self._host.clock() >= self.lease.deadline:
            if self.phase is not Phase.STOPPED or units.has_processes():
                units.kill()
            # systemd may have been about to fork, so the kill is repeated until it reports the units as stopped.
            if self._has_permitted:
                timer.arm(self._host.clock() + REPEAT_KILL_SECONDS)
            else:
                timer.disarm()
            if self.phase in {Phase.RUNNING, Phase.DRAINING}:
                self._enter(Phase.STOPPING)
                self.health = Health(STARTING, "this host has lost the lease")
                units.stop()
        elif self.phase is Phase.STOPPED:
            timer.disarm()
        else:
            timer.arm(self.lease.deadline + KILL_GRACE_SECONDS)

    def _list_units(self, *states: str) -> list[str]:
        return [unit for unit in self._settings.program.units if self._states[unit] in states]

    def _is_active(self) -> bool:
        return self._list_units("active", "reloading") == self._settings.program.units

    def _find_blocker(self, now: float) -> str | None:
        """Return why the program cannot start, such as an unmounted folder; "" if it can, None if not yet checked."""
        if folder := self._host.units.find_unmounted_folder(self._states):
            if now >= self._mount_at:
                self._mount_at = now + MOUNT_RETRY_SECONDS
                self._host.units.mount_folders(self._states)
            return f"the folder {folder} is not mounted"
        if self._is_active():
            self._host.needs.pause()
            return ""
        if self._is_single and not self.lease.is_database_reachable:
            return f"waiting for the database {self._settings.list_needs('database')[0].name}"
        return self._host.needs.read()

    def _start_if_allowed(self, hold: Hold | None, now: float) -> None:
        if self._host.units.has_processes():
            self._enter(Phase.STOPPING)
            return
        if hold or self._blocker != "" or now < self._cooldown_until or self.lease.is_handover_due:
            return
        if self._is_single and now >= self.lease.deadline:
            return
        self._enter(Phase.RUNNING)
        self._exits = 0
        self._enforce_lease(hold)  # arms the timer before anything can start
        if self.phase is Phase.RUNNING:
            self._host.units.permit()

    def _keep_running(self, hold: Hold | None, now: float) -> None:
        if hold or self.lease.is_handover_due:
            was_ready = self.health.state == READY
            self._enter(Phase.DRAINING)
            # Clients of a single instance have no other address to go to.
            self._start_at = now + (self._settings.drain_seconds if was_ready and not self._is_single else 0)
            return
        self._restart_units(now)
        self._update_readiness(now)
        is_cut_off = (self._problem or "").startswith(UNREACHABLE)
        if (
            self._is_single
            and self._problem != ""
            and (is_cut_off or self._exits >= MAX_EXITS or self._is_overdue(now))
        ):
            self._cooldown_until, self._start_at = now + COOLDOWN_SECONDS, now
            self._enter(Phase.DRAINING)

    def _restart_units(self, now: float) -> None:
        stopped = self._list_units(*STOPPED_STATES)
        if exited := self._started.intersection(stopped):
            self._started -= exited
            self._exits += 1
            self._start_at = now + min(self._exits - 1, MAX_RESTART_DELAY_S)
            if self._exits >= MAX_EXITS:
                self._failure = f"{min(exited)} keeps exiting"
        is_given_up = self._is_single and self._exits >= MAX_EXITS
        if stopped and self._blocker == "" and now >= self._start_at and not is_given_up:
            self._host.units.permit()
            self._host.units.start(stopped)
            self._started.update(stopped)

    def _update_readiness(self, now: float) -> None:
        was_ready = self._problem == ""
        if self._blocker or not self._is_active():
            self._host.readiness.pause()
            self._active_since = now
            self._problem = self._blocker or "the program's units are starting"
        elif not self._settings.instance.port and now - self._active_since < SETTLE_SECONDS:
            self._problem = "the program's units are starting"
        else:
            self._problem = self._host.readiness.read()
        if was_ready != (self._problem == "") or (self._blocker and not self._is_single):
            self._changed_at = now
        if self._problem == "":
            self._failure = ""
            self._exits = 0 if now - self._changed_at >= STABLE_SECONDS else min(self._exits, MAX_EXITS - 1)
        elif self._is_overdue(now) and self._exits < MAX_EXITS:
            self._failure = f"not ready after {self._settings.program.start_timeout} s: {self._problem or 'no answer'}"

    def _is_overdue(self, now: float) -> bool:
        return now - self._changed_at > self._settings.program.start_timeout

    def _drain(self, now: float) -> None:
        """Keep serving until DNS stops routing to this instance, let open requests finish, then stop the program."""
        if now < self._start_at:
            return
        self._host.proxy.admit_clients(accept=False, keep_alive=False)
        if now >= self._start_at + REQUEST_GRACE_S or not self._host.proxy.count_requests():
            self._enter(Phase.STOPPING)
            self._host.units.stop()

    def _finish_stopping(self, now: float) -> None:
        units = self._host.units
        is_down = self._list_units(*STOPPED_STATES) == self._settings.program.units
        if not is_down or units.is_permitted():
            units.stop()
        if is_down or now - self._since > STOP_TIMEOUT_S:
            units.kill()  # jobs, and processes that a unit left behind
        if is_down and not units.has_processes():
            self._enter(Phase.STOPPED)
            units.clear_failures()

    def _publish(self, hold: Hold | None, now: float) -> None:
        is_held = hold is not None and self.phase is Phase.STOPPED
        self.health = replace(self._describe(hold), is_held=is_held, is_waiting=bool(self._blocker))
        # An agent that has just been restarted leaves the port as it is until it knows whether the program answers.
        is_unknown = self.phase is Phase.RUNNING and self._problem is None
        if self._settings.instance.port and not is_unknown:
            is_ready = self.health.state == READY
            is_draining = self.phase is Phase.DRAINING and now < self._start_at
            self._host.proxy.admit_clients(accept=is_ready or is_draining, keep_alive=is_ready)

    def _describe(self, hold: Hold | None) -> Health:
        if hold:
            return Health(FAILED if hold is Hold.UPDATE_FAILED else STARTING, hold.value)
        if self.phase is Phase.RUNNING and self._problem == "":
            return Health(READY)
        if self._failure:
            return Health(FAILED, self._failure)
        if self.phase is Phase.RUNNING:
            return Health(STARTING, self._problem or "the readiness check has not answered yet")
        if self.phase is not Phase.STOPPED or self._blocker != "":
            return Health(STARTING, self._blocker or "the program is stopped")
        is_held_elsewhere = self.lease.holder not in {None, self._settings.instance.host}
        return Health(STANDBY) if is_held_elsewhere else Health(STARTING, "waiting for the lease")
