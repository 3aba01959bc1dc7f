"""Runs the commands of application probes over SSH, with one connection for each command."""

from __future__ import annotations

import os
import selectors
import shlex
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import IO

from govcloud.text import Text
from health.probes.credentials import memory_file
from health.probes.http_client import MAX_RESPONSE_BYTES
from health.probes.step_sender import CommandFailed, RunOnHost
from inventories.jumps import ssh_environment
from inventories.loading import LoadedInventory
from playbooks.controller.readiness import ssh_command

TIMED_OUT = Text("the command timed out", "命令执行超时")
EXIT_CODE_REASONS = {
    124: TIMED_OUT,
    255: Text("the SSH connection to the host failed", "到该主机的 SSH 连接失败"),
}


def create_host_runner(inventory: LoadedInventory) -> RunOnHost:
    """Return a function that runs a command as root on a host of the inventory."""

    def run_on_host(host: str, argv: Sequence[str], stdin: str, seconds: float) -> str:
        target = inventory.ssh_targets[host]
        line = shlex.join(target.add_sudo(*argv))
        return run_with_limits(ssh_command(inventory.registry.by_name[host].address, target, line), stdin, seconds)

    return run_on_host


def run_with_limits(argv: Sequence[str], stdin: str, seconds: float) -> str:
    """Run a program and return its stdout. Raises CommandFailed if it fails, or exceeds the time or output limit."""
    deadline = time.monotonic() + seconds
    with (
        memory_file(stdin) as path,
        Path(path).open("rb") as source,
        subprocess.Popen(
            argv, env=ssh_environment(), stdin=source, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        ) as process,
    ):
        try:
            assert process.stdout is not None
            output = _read_output(process.stdout, deadline)
            code = process.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            raise CommandFailed(TIMED_OUT) from None
        finally:
            process.kill()
    if code:
        other = Text(f"the command exited with code {code}", f"命令以退出码 {code} 结束")
        raise CommandFailed(EXIT_CODE_REASONS.get(code, other))
    return output.decode(errors="replace")


def _read_output(stream: IO[bytes], deadline: float) -> bytes:
    output = bytearray()
    with selectors.DefaultSelector() as selector:
        selector.register(stream, selectors.EVENT_READ)
        while (remaining_s := deadline - time.monotonic()) > 0 and selector.select(remaining_s):
            if not (part := os.read(stream.fileno(), 1 << 16)):
                return bytes(output)
            output += part
            if len(output) > MAX_RESPONSE_BYTES:
                limit = MAX_RESPONSE_BYTES >> 20
                raise CommandFailed(Text(f"the output is larger than {limit} MiB", f"输出超过 {limit} MiB"))
    raise CommandFailed(TIMED_OUT)
