"""Checks each host before it is configured: SSH login, free disk space and clock skew."""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.ansible import Door, ssh_options
from inventories.jumps import environment
from playbooks.controller.advice import bounded, next_step

AT_ONCE = 8
CONNECT_SECONDS = 5
ENTRY_SECONDS = 20.0
PAUSE_SECONDS = 2.0
LEAST_FREE_MIB = 300
MOST_SKEW_SECONDS = 60
LOOK = "date +%s; df -Pk / /var | awk 'NR > 1 {print $4}'"
_BOOTING = re.compile(r"timed out|No route|refused|closed|reset|unreachable")
_REFUSED = "Permission denied"
LOGIN_SECONDS = 20.0
"""How long a host may reject the key, because sshd starts a few seconds before cloud-init installs it."""


@dataclass(frozen=True)
class Answer:
    """The exit code, stdout and stderr of an SSH probe. `started_at` and `ended_at` are seconds since the epoch."""

    code: int
    out: str
    err: str
    began: float
    ended: float


Enter = Callable[[str, Door], Answer]
"""Runs `PROBE_COMMAND` on the host at an address."""


def reach(
    hosts: Mapping[str, tuple[str, Door]], patience: Mapping[str, float], stop: Event, enter: Enter | None = None
) -> dict[str, GovcloudError]:
    """Probe the hosts and return the error of each one that is not ready.

    `hosts` maps each name to its address and SSH target. `timeouts` gives the seconds each may take to accept SSH.
    """
    if not hosts:
        return {}
    with ThreadPoolExecutor(AT_ONCE, "reach") as pool:
        asked = {
            host: pool.submit(_judge, host, where, patience.get(host, 0.0), stop, enter or _ssh)
            for host, where in hosts.items()
        }
        return {host: failure for host, answer in asked.items() if (failure := answer.result())}


def _judge(host: str, where: tuple[str, Door], patience: float, stop: Event, enter: Enter) -> GovcloudError | None:
    began = time.monotonic()
    answer = enter(*where)
    while time.monotonic() < began + _wait(answer, patience) and not stop.wait(PAUSE_SECONDS):
        answer = enter(*where)
    if answer.code:
        # Behind a jump host, ssh does not know the peer's address and prints a placeholder.
        reason = bounded(_last(answer.err).replace("UNKNOWN port 65535", where[0]), ())
        what = Text(f"SSH login failed: {reason}", f"无法登录：{reason}")
        return OutsideFailed(what, code="host-login-failed", where=host, fix=next_step(answer.err))
    return _unfit(host, answer)


def _wait(answer: Answer, patience: float) -> float:
    """Return for how many seconds in total to retry a host that gave this result."""
    if answer.code == 0:
        return 0.0
    if _REFUSED in answer.err:
        return min(patience, LOGIN_SECONDS)
    return patience if _BOOTING.search(answer.err) else 0.0


def _unfit(host: str, answer: Answer) -> GovcloudError | None:
    """Return an error if the probe's output is invalid or shows too little disk space or too much clock skew."""
    try:
        clock, *free = (int(word) for word in answer.out.split())
    except ValueError:
        said = bounded(answer.out, ())
        what = Text(f"unexpected output from the readiness check: {said}", f"就绪检查的输出异常：{said}")
        return OutsideFailed(what, code="host-readiness-output-invalid", where=host, fix=next_step(""))
    if free and min(free) // 1024 < LEAST_FREE_MIB:
        room = min(free) // 1024
        what = Text(
            f"its disk is full: {room} MiB free, {LEAST_FREE_MIB} are needed",
            f"磁盘已满：剩余 {room} MiB，至少需要 {LEAST_FREE_MIB} MiB",
        )
        return OutsideFailed(what, code="host-disk-full", where=host, fix=next_step("disk full"))
    # The clock was read at some point during the probe, so only a time outside that interval counts as skew.
    skew = max(answer.began - 1 - clock, clock - answer.ended, 0)
    if skew > MOST_SKEW_SECONDS:
        way = Text("ahead", "快") if clock > answer.ended else Text("behind", "慢")
        what = Text(f"its clock is {skew:.0f} s {way.en}", f"其时钟{way.zh}了 {skew:.0f} 秒")
        return OutsideFailed(what, code="host-clock-skewed", where=host, fix=next_step("clock"))
    return None


def _last(text: str) -> str:
    """Return the line of ssh's stderr that gives the reason: the last one that is not part of a warning banner."""
    lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("@@@")]
    return lines[-1] if lines else "no answer"


def _ssh(address: str, door: Door) -> Answer:
    began = time.time()
    try:
        done = subprocess.run(
            command(address, door),
            env=environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=ENTRY_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return Answer(255, "", f"timed out after {ENTRY_SECONDS:g} s", began, time.time())
    out, err = (text.decode(errors="replace") for text in (done.stdout, done.stderr))
    return Answer(done.returncode, out, err, began, time.time())


def command(address: str, door: Door, line: str = LOOK) -> Sequence[str]:
    """Return the ssh argv that runs a command on a host, directly or by its route. No local shell is involved."""
    own = ("-o", "BatchMode=yes", "-o", f"ConnectTimeout={CONNECT_SECONDS}", "-o", "ControlPath=none")
    entered = door.way.address if door.way else address
    options = (*own, *ssh_options(door, address), "-i", str(door.key), "-l", door.user)
    return ("ssh", *options, "--", entered, line)
