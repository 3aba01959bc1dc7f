"""Keeps the program stopped while a restore swaps its data.

The hold is a lock that this process has, so it ends with the process, which ends when the controller is gone.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from playbooks.host.applications.health import FAILED, Health, fetch_health
from playbooks.host.applications.program_units import ProgramUnits
from playbooks.host.applications.settings import HostPaths, load_settings
from playbooks.host.backup.restore_supervision import ControllerChannel
from playbooks.host.files import hold_lock

STOP_TIMEOUT_S = 150
POLL_SECONDS = 0.2


def hold_program(paths: HostPaths, channel: ControllerChannel) -> None:
    """Send whether the program has stopped. After the controller's answer, let it start and send whether it works."""
    if not paths.active.exists():  # the program has never been installed
        channel.send(True)
        channel.receive()
        channel.send(True)
        return
    settings = load_settings(paths.active)
    units = ProgramUnits(settings, paths)

    def wait_for(is_done: Callable[[Health | None], bool], seconds: float) -> Health | None:
        deadline = time.monotonic() + seconds
        while True:
            health = fetch_health(settings.instance.address, settings.instance.health_port)
            if is_done(health) or time.monotonic() > deadline:
                return health
            time.sleep(POLL_SECONDS)

    with hold_lock(paths.restore_lock):
        health = wait_for(lambda one: one is None or one.is_held, settings.drain_seconds + STOP_TIMEOUT_S)
        if health is None:  # a program that runs everywhere outlives its agent
            units.stop()
            wait_for(lambda _: not units.has_processes(), STOP_TIMEOUT_S)
        channel.send((health is None or health.is_held) and not units.has_processes())
        channel.receive()
    health = wait_for(lambda one: one is None or one.is_healthy or one.state == FAILED, settings.program.start_timeout)
    channel.send(bool(health and health.is_healthy))
