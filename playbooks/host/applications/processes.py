"""Runs commands with a time limit that also ends every process they started."""

from __future__ import annotations

import os
import pwd
import selectors
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from playbooks.host.applications.reporting import InstallFailed

TIMED_OUT = 124
KEPT_BYTES = 256 << 10
TICK_SECONDS = 0.1
TOOL_TIMEOUT_S = 300
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}
Watch = Callable[[float, bytes], None]
"""A progress callback, called repeatedly with a command's elapsed seconds and its latest output."""


@dataclass(frozen=True)
class CommandResult:
    """The exit code of a finished command, and the tail of its stdout and stderr if they were captured."""

    code: int
    output: str
    is_timed_out: bool = False


def run_limited(
    argv: Sequence[str], seconds: float, environment: Mapping[str, str], watch: Watch | None = None
) -> CommandResult:
    """Run a command in its own process group, and kill the group when the command ends or `seconds` have passed.

    With `watch` the output is collected. Without it, the command writes to this process's stdout and stderr.
    """
    streams = (subprocess.PIPE, subprocess.STDOUT) if watch else (None, None)
    started, output, is_timed_out = time.monotonic(), b"", False
    with (
        subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=streams[0],
            stderr=streams[1],
            env=environment,
            cwd="/",
            start_new_session=True,
        ) as child,
        selectors.DefaultSelector() as selector,
    ):
        try:
            if child.stdout:
                selector.register(child.stdout, selectors.EVENT_READ)
            while child.poll() is None and not (is_timed_out := time.monotonic() - started >= seconds):
                output = _read_available(selector, output, TICK_SECONDS)
                if watch:
                    watch(time.monotonic() - started, output)
            # One read drains the pipe. Waiting for its end would wait for background processes too.
            output = _read_available(selector, output, 0)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
    code = child.returncode if child.returncode >= 0 else 128 - child.returncode
    return CommandResult(TIMED_OUT if is_timed_out else code, output.decode(errors="replace"), is_timed_out)


def _read_available(selector: selectors.BaseSelector, output: bytes, seconds: float) -> bytes:
    for key, _ in selector.select(seconds):
        data = os.read(key.fd, KEPT_BYTES)
        if not data:
            selector.unregister(key.fileobj)
        output += data
    # The cut is at the end of a line, because the rest of a secret that was cut in two could not be redacted.
    return output if len(output) <= KEPT_BYTES else output[-KEPT_BYTES // 2 :].partition(b"\n")[2]


def run_confined(
    name: str, command: Sequence[str], user: str, seconds: float, watch: Watch | None = None, slice_name: str = ""
) -> CommandResult:
    """Run an application's hook, job or command as `user` in the systemd scope `govcloud-NAME`, with a time limit.

    Any processes that the command leaves behind are killed.

    systemd enforces the time limit too, so it holds even if this process is killed.
    """
    account, scope = pwd.getpwnam(user), f"govcloud-{name}.scope"
    argv = [
        *("systemd-run", "--scope", "--quiet", "--collect", f"--unit={scope}"),
        *(f"--property=RuntimeMaxSec={seconds + 1:.0f}", "--property=KillSignal=SIGKILL"),
        *([f"--slice={slice_name}"] if slice_name else []),
        *("--", "setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}", "--init-groups", "--", *command),
    ]
    try:
        return run_limited(argv, seconds, ENVIRONMENT | {"HOME": account.pw_dir, "USER": user, "LOGNAME": user}, watch)
    finally:
        stop_scope(name)


def stop_scope(name: str) -> None:
    """Kill the processes of a scope that `run_confined` made, if it still exists."""
    run_tool("systemctl", "stop", f"govcloud-{name}.scope", check=False)


def run_tool(*argv: str, stdin: str = "", check: bool = True, seconds: float = TOOL_TIMEOUT_S) -> str:
    """Run a system tool and return its stdout. With `check`, raises InstallFailed if it fails."""
    process = subprocess.run(
        argv,
        input=stdin,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=seconds,
        env=ENVIRONMENT | {"TZ": "UTC"},
        check=False,
    )
    if check and process.returncode:
        raise InstallFailed("tool", f"`{' '.join(argv)}` failed: {(process.stderr or process.stdout).strip()[-600:]}")
    return process.stdout
