"""Powers servers off by their site's own command, where its cloud does not say that they are."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from dr_drills.failover.actions.tools import Power
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from topology.model import PowerOff

PAUSE_S = 1.0


class OwnPower:
    """Implements Power by `cloud`, then by the commands that the topology names for a host's site."""

    def __init__(self, cloud: Power, commands: Mapping[str, PowerOff]) -> None:
        self._cloud, self._commands = cloud, commands

    def off(self, host: str) -> bool:
        """Return whether a host's server is off. Raises OutsideFailed when nobody says."""
        return self._either(host, self._cloud.off, _is_off)

    def shut_off(self, host: str) -> bool:
        """Power a host's server off and return whether it is. Raises OutsideFailed when nobody says."""
        return self._either(host, self._cloud.shut_off, _power_off)

    def start(self, host: str) -> None:
        """Start a host's server by its cloud: what the site's own command powered off, its people power on."""
        self._cloud.start(host)

    def _either(self, host: str, cloud: Callable[[str], bool], own: Callable[[str, PowerOff, float], bool]) -> bool:
        command = self._commands.get(host)
        if command is None:
            return cloud(host)
        with suppress(GovcloudError):
            if cloud(host):
                return True
        return own(host, command, time.monotonic() + command.limit)


def _is_off(host: str, own: PowerOff, until: float) -> bool:
    return _ran(host, own.query, until) == 0


def _power_off(host: str, own: PowerOff, until: float) -> bool:
    """Only the query proves anything: the command may end before the server is off."""
    asked = False
    while not _is_off(host, own, until):
        if not asked:
            _ran(host, own.command, until)
            asked = True
        elif time.monotonic() + PAUSE_S > until:
            return False
        else:
            time.sleep(PAUSE_S)
    return True


def _ran(host: str, words: Sequence[str], until: float) -> int:
    """Return the exit code of a command. Raises NoAnswer when it cannot be run or does not end in time."""
    name = words[0]
    try:
        process = subprocess.Popen(
            [*words, host],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # it ends with all that it has started, and not by Ctrl-C
        )
    except OSError as error:
        raise NoAnswer(
            Text(f"{host}: {name} cannot be run: {error.strerror}", f"{host}：无法执行 {name}：{error.strerror}")
        ) from error
    try:
        return process.wait(max(0.0, until - time.monotonic()))
    except subprocess.TimeoutExpired:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(PAUSE_S)
        raise NoAnswer(Text(f"{host}: {name} did not end in time", f"{host}：{name} 未按时结束")) from None
