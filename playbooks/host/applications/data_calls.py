"""The calls with which the controller holds an application during a restore, and loads files into its storage."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

from playbooks.host.applications.file_import import ImportResult, import_entries, read_tar_stream
from playbooks.host.applications.folders import open_bucket
from playbooks.host.applications.health import FAILED, Health, fetch_health
from playbooks.host.applications.program_units import ProgramUnits
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import HostPaths, load_settings
from playbooks.host.calls import Call, Channel, Failed, PausingCall, Progress
from playbooks.host.files import hold_lock

STOP_TIMEOUT_S = 150
POLL_SECONDS = 0.2
NOT_STORED = "not-stored"
"""The cause of a failure that another host would meet too."""


@dataclass(frozen=True)
class HoldProgram(PausingCall[bool, bool]):
    """Pauses with whether the program has stopped. It then lets the program start, and replies whether it works.

    The hold is a lock that this process has, so it ends with the process, which ends when the controller is gone.
    """

    def run(self, channel: Channel, /) -> bool:
        return hold_program(HostPaths(), lambda is_stopped: self.pause(channel, is_stopped))


def hold_program(paths: HostPaths, pause: Callable[[bool], None]) -> bool:
    if not paths.active.exists():  # the program has never been installed
        pause(True)
        return True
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
        pause((health is None or health.is_held) and not units.has_processes())
    health = wait_for(lambda one: one is None or one.is_healthy or one.state == FAILED, settings.program.start_timeout)
    return bool(health and health.is_healthy)


@dataclass(frozen=True)
class LoadFiles(Call[ImportResult]):
    """Stores the tar archive that is the call's input in the folder or bucket `need`."""

    need: str

    def run(self, channel: Channel, /) -> ImportResult:
        def report(result: ImportResult) -> None:
            files = result.loaded + result.same + result.conflicts + result.unsupported
            channel.report(Progress("files", detail=f"{files:,} ({result.bytes >> 20:,} MiB)"))

        settings = load_settings(HostPaths().active)
        need = next(need for need in settings.needs if need.key == self.need)
        try:
            return import_entries(open_bucket(settings, need), read_tar_stream(sys.stdin.buffer), report)
        except InstallFailed as error:
            raise Failed(str(error).partition("] ")[2], NOT_STORED) from error
