"""The application agent (`govcloud-application.service`): supervises the program and answers health checks."""

from __future__ import annotations

import fcntl
import os
import signal
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

from playbooks.host.applications.checks import (
    BackgroundCheck,
    PrimaryWatch,
    find_missing_need,
    find_readiness_problem,
    find_unreachable_primary,
)
from playbooks.host.applications.coordinator import Coordinator, LeaseView
from playbooks.host.applications.databases import open_records
from playbooks.host.applications.fence import take_agent_lock
from playbooks.host.applications.health import Health, HealthServer
from playbooks.host.applications.jobs import JobTimer
from playbooks.host.applications.kill_timer import KillTimer, read_boot_clock
from playbooks.host.applications.lease import LeasePolicy
from playbooks.host.applications.program_units import ProgramUnits
from playbooks.host.applications.proxy import ProxyControl
from playbooks.host.applications.settings import HostPaths, Settings
from playbooks.host.applications.supervisor import Hold, Phase, SupervisedHost, Supervisor
from playbooks.host.applications.unit_files import job_timer_name
from playbooks.host.files import try_lock
from playbooks.host.systemd import notify_ready, notify_watchdog

STEADY_STEP_S, CHANGING_STEP_S = 1.0, 0.4
RELEASE_TIMEOUT_S = 4
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def run_agent(settings: Settings, paths: HostPaths) -> None:
    """Supervise the application's program on this host until SIGTERM.

    For a single-instance application (`run: one`), the agent then stops the program and releases the lease.
    """
    take_agent_lock(paths)
    stop, signals = threading.Event(), set[int]()
    signal.signal(signal.SIGTERM, lambda number, _: signals.add(number))
    coordinator = _create_coordinator(settings)
    supervisor = Supervisor(settings, _build_supervised_host(settings, paths, coordinator, stop))
    version, jobs = settings.version, settings.program.jobs

    def describe() -> Health:
        timers = {name: JobTimer(job.schedule, _read_install_time(paths, name)) for name, job in jobs.items()}
        results = coordinator.describe_jobs(timers) if coordinator else {}
        health = replace(supervisor.health, version=version, lease_database=settings.lease_database)
        return replace(health, lease_holder=supervisor.lease.holder, jobs=results)

    _start_thread(HealthServer(settings.instance.address, settings.instance.health_port, describe).serve_forever)
    coordination = _start_thread(partial(coordinator.run, stop)) if coordinator else None
    notify_ready()
    while not signals or (settings.is_single_instance and supervisor.phase is not Phase.STOPPED):
        before = supervisor.health
        supervisor.step(Hold.EXITING if signals else read_hold(paths))
        if (supervisor.health.state, supervisor.health.reason) != (before.state, before.reason):
            print(": ".join(filter(None, (supervisor.health.state, supervisor.health.reason))), flush=True)
        notify_watchdog()
        is_steady = supervisor.health.is_healthy or supervisor.health.is_held
        pause, remaining = (
            STEADY_STEP_S if is_steady else CHANGING_STEP_S,
            supervisor.lease.deadline - read_boot_clock(),
        )
        time.sleep(min(pause, remaining) if remaining > 0 else pause)
    if coordination and settings.is_single_instance:
        supervisor.step(Hold.EXITING)
        stop.set()
        coordination.join(RELEASE_TIMEOUT_S)


def _read_install_time(paths: HostPaths, job: str) -> float:
    try:
        return (paths.units / job_timer_name(job)).stat().st_mtime
    except FileNotFoundError:  # an update is adding or removing the job
        return time.time()


def _create_coordinator(settings: Settings) -> Coordinator | None:
    if not settings.is_single_instance and not settings.program.jobs:
        return None
    instance, boot_id = settings.instance, BOOT_ID.read_text().strip()
    policy = LeasePolicy(instance.host, boot_id, is_dr=instance.is_dr, dr_databases=settings.dr_databases)
    store = open_records(settings)
    return Coordinator(store, policy if settings.is_single_instance else None, read_boot_clock)


def _build_supervised_host(
    settings: Settings, paths: HostPaths, coordinator: Coordinator | None, stop: threading.Event
) -> SupervisedHost:
    """Start the background checks, and return the supervisor's interfaces to systemd, HAProxy and the lease."""
    proxy = ProxyControl(paths.proxy_socket)
    primaries = PrimaryWatch(partial(find_unreachable_primary, settings, proxy))
    find_problem = partial(find_readiness_problem, settings.instance, settings.program_address)
    readiness = BackgroundCheck(lambda: primaries.find_problem() or find_problem())
    needs = BackgroundCheck(partial(find_missing_need, settings, proxy))
    for check in (readiness, needs):
        _start_thread(partial(check.run, stop))
    return SupervisedHost(
        units=ProgramUnits(settings, paths),
        proxy=proxy,
        readiness=readiness,
        needs=needs,
        declare=coordinator.declare if coordinator else lambda _: LeaseView(),
        kill_timer=KillTimer() if settings.is_single_instance else None,
        clock=read_boot_clock,
    )


def _start_thread(run: Callable[[], None]) -> threading.Thread:
    def run_or_exit() -> None:
        try:
            run()
        except Exception:  # noqa: BLE001 - without one of its threads the agent would report stale results for ever
            traceback.print_exc()
            os._exit(1)

    thread = threading.Thread(target=run_or_exit, daemon=True)
    thread.start()
    return thread


def read_hold(paths: HostPaths) -> Hold | None:
    """Return why the program must stay stopped (a restore, or an update that runs or has failed), or None."""
    with try_lock(paths.restore_lock) as is_free:
        if not is_free:
            return Hold.RESTORING
    if not paths.hold.exists():
        return None
    with paths.installer_lock.open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return Hold.UPDATING
        return Hold.UPDATE_FAILED if paths.hold.exists() else None
