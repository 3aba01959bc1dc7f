"""Stops and starts a server through Nova. Nova has no timer, so this fault does not expire without the controller."""

from typing import Protocol

from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.errors import build_not_effective_error, build_server_not_running_error, build_unhealed_error
from govcloud.errors import GovcloudError
from govcloud.polling import poll
from govcloud.text import Text

SERVER_FAULT = "stop-server"
RUNNING, SHUT_OFF = "ACTIVE", "SHUTOFF"
POWER_CHANGE_TIMEOUT_S = 180.0
"""Longer than Nova's default of 60 s for a clean shutdown, after which it powers the server off."""
POLL_INTERVAL_S = 1.0


class ServerPower(Protocol):
    """Reads and changes the power state of Nova servers. The implementation is `NovaPower`."""

    def read_status(self, host: str) -> str: ...
    def shut_off(self, host: str) -> bool: ...
    def start(self, host: str) -> None: ...


def require_running(power: ServerPower, host: str) -> None:
    """Raise GateRefused if a server is not running, because undoing the fault would then start it unexpectedly."""
    if (status := power.read_status(host)) != RUNNING:
        raise build_server_not_running_error(host, status)


def is_running(power: ServerPower, host: str) -> bool:
    """Return whether Nova confirms that a server is running."""
    try:
        return power.read_status(host) == RUNNING
    except GovcloudError:
        return False


def stop_server(power: ServerPower, fault: ActiveFault) -> None:
    """Shut a server down and wait until Nova reports it off. Raises OutsideFailed."""
    if not any(power.shut_off(fault.name) for _ in poll(POWER_CHANGE_TIMEOUT_S, POLL_INTERVAL_S)):
        raise build_not_effective_error(fault, {fault.name: _describe_status(power.read_status(fault.name))})


def start_server(power: ServerPower, fault: ActiveFault) -> None:
    """Start a server, after a shutdown in progress has finished. Raises OutsideFailed, OutcomeUnknown."""
    status = ""
    for _ in poll(POWER_CHANGE_TIMEOUT_S, POLL_INTERVAL_S):
        if (status := power.read_status(fault.name)) == RUNNING:
            return
        if status == SHUT_OFF:
            power.start(fault.name)
    raise build_unhealed_error(fault, {fault.name: _describe_status(status)})


def _describe_status(status: str) -> Text:
    return Text(f"Nova reports {status}", f"Nova 报告 {status}")
