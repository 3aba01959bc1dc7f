"""Checks each host before it is configured: SSH login, free disk space and clock skew."""

import re
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.ansible import SshTarget, ssh_options
from inventories.jumps import ssh_environment
from playbooks.controller.failure_hints import sanitize_reason, suggest_fix

MAX_PARALLEL_PROBES = 8
CONNECT_TIMEOUT_S = 5
PROBE_TIMEOUT_S = 20.0
RETRY_INTERVAL_S = 2.0
MIN_FREE_MIB = 300
MAX_CLOCK_SKEW_S = 60
PROBE_COMMAND = "date +%s; df -Pk / /var | awk 'NR > 1 {print $4}'"
_BOOTING = re.compile(r"timed out|No route|refused|closed|reset|unreachable")
KEY_REFUSED = "Permission denied"
KEY_INSTALL_TIMEOUT_S = 20.0
"""Seconds to retry a host that rejects the SSH key: sshd starts shortly before cloud-init installs the key."""


@dataclass(frozen=True)
class SshProbeResult:
    """The exit code, stdout and stderr of an SSH probe. `started_at` and `ended_at` are seconds since the epoch."""

    code: int
    out: str
    err: str
    started_at: float
    ended_at: float


SshProbe = Callable[[str, SshTarget], SshProbeResult]
"""Runs `PROBE_COMMAND` on the host at an address."""


def check_readiness(
    hosts: Mapping[str, tuple[str, SshTarget]],
    timeouts: Mapping[str, float],
    stop: Event,
    probe: SshProbe | None = None,
) -> dict[str, GovcloudError]:
    """Probe the hosts and return the error of each one that is not ready.

    `hosts` maps each name to its address and SSH target. `timeouts` gives the seconds each may take to accept SSH.
    """
    if not hosts:
        return {}
    with ThreadPoolExecutor(MAX_PARALLEL_PROBES, "reach") as pool:
        asked = {
            host: pool.submit(_check_host, host, where, timeouts.get(host, 0.0), stop, probe or _probe_over_ssh)
            for host, where in hosts.items()
        }
        return {host: failure for host, answer in asked.items() if (failure := answer.result())}


def _check_host(
    host: str, where: tuple[str, SshTarget], timeout: float, stop: Event, probe: SshProbe
) -> GovcloudError | None:
    began = time.monotonic()
    answer = probe(*where)
    while time.monotonic() < began + _retry_timeout(answer, timeout) and not stop.wait(RETRY_INTERVAL_S):
        answer = probe(*where)
    if answer.code:
        # Behind a jump host, ssh does not know the peer's address and prints a placeholder.
        reason = sanitize_reason(_ssh_error_line(answer.err).replace("UNKNOWN port 65535", where[0]), ())
        what = Text(f"SSH login failed: {reason}", f"无法登录：{reason}")
        return OutsideFailed(what, code="host-login-failed", where=host, fix=suggest_fix(answer.err))
    return _check_probe_output(host, answer)


def _retry_timeout(answer: SshProbeResult, timeout: float) -> float:
    """Return for how many seconds in total to retry the SSH login, given the last attempt's result; 0 for no retry."""
    if answer.code == 0:
        return 0.0
    if KEY_REFUSED in answer.err:
        return min(timeout, KEY_INSTALL_TIMEOUT_S)
    return timeout if _BOOTING.search(answer.err) else 0.0


def _check_probe_output(host: str, answer: SshProbeResult) -> GovcloudError | None:
    """Return an error if the probe's output is invalid or shows too little disk space or too much clock skew."""
    try:
        clock, *free = (int(word) for word in answer.out.split())
    except ValueError:
        output = sanitize_reason(answer.out, ())
        what = Text(f"unexpected output from the readiness check: {output}", f"就绪检查的输出异常：{output}")
        return OutsideFailed(what, code="host-readiness-output-invalid", where=host, fix=suggest_fix(""))
    if free and min(free) // 1024 < MIN_FREE_MIB:
        free_mib = min(free) // 1024
        what = Text(
            f"the host's disk is full: {free_mib} MiB free, {MIN_FREE_MIB} are needed",
            f"磁盘已满：剩余 {free_mib} MiB，至少需要 {MIN_FREE_MIB} MiB",
        )
        return OutsideFailed(what, code="host-disk-full", where=host, fix=suggest_fix("disk full"))
    # The clock was read at some point during the probe, so only a time outside that interval counts as skew.
    skew = max(answer.started_at - 1 - clock, clock - answer.ended_at, 0)
    if skew > MAX_CLOCK_SKEW_S:
        direction = Text("ahead", "快") if clock > answer.ended_at else Text("behind", "慢")
        what = Text(f"the host's clock is {skew:.0f} s {direction.en}", f"主机时钟{direction.zh}了 {skew:.0f} 秒")
        return OutsideFailed(what, code="host-clock-skewed", where=host, fix=suggest_fix("clock"))
    return None


def _ssh_error_line(text: str) -> str:
    """Return the line of ssh's stderr that gives the reason: the last one that is not part of a warning banner."""
    lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("@@@")]
    return lines[-1] if lines else "no answer"


def _probe_over_ssh(address: str, target: SshTarget) -> SshProbeResult:
    began = time.time()
    try:
        done = subprocess.run(
            ssh_command(address, target),
            env=ssh_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=PROBE_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return SshProbeResult(255, "", f"timed out after {PROBE_TIMEOUT_S:g} s", began, time.time())
    out, err = (text.decode(errors="replace") for text in (done.stdout, done.stderr))
    return SshProbeResult(done.returncode, out, err, began, time.time())


def ssh_command(address: str, target: SshTarget, line: str = PROBE_COMMAND) -> Sequence[str]:
    """Return the ssh argv that runs a command on a host, directly or by its route. No local shell is involved."""
    own = ("-o", "BatchMode=yes", "-o", f"ConnectTimeout={CONNECT_TIMEOUT_S}", "-o", "ControlPath=none")
    entered = target.route.address if target.route else address
    options = (*own, *ssh_options(target, address), "-i", str(target.key), "-l", target.user)
    return ("ssh", *options, "--", entered, line)
