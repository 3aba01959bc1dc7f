"""Powers servers off with the site's `power_off` command when Nova cannot confirm that they are off."""

import os
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from dr_drills.failover.hosts.interfaces import PowerControl
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from topology.model import PowerOff

POLL_INTERVAL_S = 1.0


class FallbackPowerControl:
    """Controls server power through the cloud API, and falls back to the site's `power_off` command in the topology."""

    def __init__(self, cloud: PowerControl, commands: Mapping[str, PowerOff]) -> None:
        self._cloud, self._commands = cloud, commands

    def off(self, host: str) -> bool:
        """Return whether a host's server is off, according to Nova or else the site's power query command.

        Raises OutsideFailed if neither responds.
        """
        return self._try_cloud_then_command(host, self._cloud.off, _is_off)

    def shut_off(self, host: str) -> bool:
        """Power a host's server off, through Nova or else the site's command, and return whether it is now off.

        Raises OutsideFailed if neither responds.
        """
        return self._try_cloud_then_command(host, self._cloud.shut_off, _power_off)

    def start(self, host: str) -> None:
        """Start a host's server through its cloud. Only site staff can undo a `power_off` command."""
        self._cloud.start(host)

    def _try_cloud_then_command(
        self, host: str, cloud: Callable[[str], bool], fallback: Callable[[str, PowerOff, float], bool]
    ) -> bool:
        command = self._commands.get(host)
        if command is None:
            return cloud(host)
        with suppress(GovcloudError):
            if cloud(host):
                return True
        return fallback(host, command, time.monotonic() + command.limit)


def _is_off(host: str, commands: PowerOff, until: float) -> bool:
    return _run_command(host, commands.query, until) == 0


def _power_off(host: str, commands: PowerOff, until: float) -> bool:
    """Run the site's power-off command, then poll until the server is off; return False if time runs out."""
    requested = False
    while not _is_off(host, commands, until):
        if not requested:
            _run_command(host, commands.command, until)
            requested = True
        elif time.monotonic() + POLL_INTERVAL_S > until:
            return False
        else:
            time.sleep(POLL_INTERVAL_S)
    return True


def _run_command(host: str, argv: Sequence[str], until: float) -> int:
    """Return the exit code of a command. Raises NoAnswer when it cannot be run or does not end in time."""
    name = argv[0]
    try:
        process = subprocess.Popen(
            [*argv, host],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # Its own process group can be killed as a whole and does not get Ctrl-C.
        )
    except OSError as error:
        raise NoAnswer(
            Text(f"{host}: cannot run {name}: {error.strerror}", f"{host}：无法执行 {name}：{error.strerror}"),
            code="power-command-unrunnable",
        ) from error
    try:
        return process.wait(max(0.0, until - time.monotonic()))
    except subprocess.TimeoutExpired:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(POLL_INTERVAL_S)
        raise NoAnswer(
            Text(f"{host}: {name} timed out", f"{host}：{name} 执行超时"), code="power-command-timeout"
        ) from None
