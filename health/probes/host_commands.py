"""Runs the commands of application probes on their hosts."""

import time
from collections.abc import Sequence
from threading import Timer

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.probes.http_client import MAX_RESPONSE_BYTES
from health.probes.step_sender import CommandFailed
from playbooks.controller.calls import CallFailed
from playbooks.controller.connections import HostConnections
from playbooks.host.program_call import RunProgram

TIMED_OUT = Text("the command timed out", "命令执行超时")
TIMEOUT_EXIT_CODE = "124"


def run_probe_command(hosts: HostConnections, host: str, argv: Sequence[str], stdin: str, seconds: float) -> str:
    """Return a command's output. Raises CommandFailed if it fails, or exceeds the time or output limit.

    The error does not quote the command's error output, which may hold a department's secrets.
    """
    deadline, output = time.monotonic() + seconds, bytearray()
    with hosts.start(host, RunProgram(argv), chunks=[stdin.encode()]) as running:
        (timer := Timer(seconds, running.process.kill)).start()
        try:
            for chunk in running.read_output():
                output += chunk
                if len(output) > MAX_RESPONSE_BYTES:
                    break
            else:
                return output.decode(errors="replace")
        except OutsideFailed as error:
            raise CommandFailed(TIMED_OUT if time.monotonic() >= deadline else _explain(error)) from None
        finally:
            timer.cancel()
    limit = MAX_RESPONSE_BYTES >> 20
    raise CommandFailed(Text(f"the output is larger than {limit} MiB", f"输出超过 {limit} MiB"))


def _explain(error: OutsideFailed) -> Text:
    if not isinstance(error, CallFailed):
        return Text("the SSH connection to the host failed", "到该主机的 SSH 连接失败")
    if not error.cause.lstrip("-").isdigit():
        return Text("the command did not run to its end", "命令未执行完毕")
    if error.cause == TIMEOUT_EXIT_CODE:
        return TIMED_OUT
    return Text(f"the command exited with code {error.cause}", f"命令以退出码 {error.cause} 结束")
