"""Runs a program on a host as a call, so that its input and output can have any size."""

from __future__ import annotations

import os
import select
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass

from playbooks.host.calls import Call, Channel, Failed

MAX_ERROR_BYTES = 1 << 16


@dataclass(frozen=True)
class RunProgram(Call[None]):
    """The call's input and output are the program's. If it fails, the cause is its exit code.

    It is ended if it writes nothing for `stall_s` seconds.
    """

    argv: Sequence[str]
    stall_s: float | None = None
    is_recovery = True

    def run(self, channel: Channel, /) -> None:
        with (
            tempfile.TemporaryFile() as errors,
            subprocess.Popen(self.argv, stdout=subprocess.PIPE, stderr=errors) as process,
        ):
            assert process.stdout
            try:
                while chunk := self._read(process.stdout.fileno()):
                    channel.write(chunk)
                process.wait()
            finally:
                process.terminate()  # runuser passes this signal on, unlike SIGKILL
            errors.seek(0)
            if process.returncode:
                why = errors.read(MAX_ERROR_BYTES).decode(errors="replace").strip()
                raise Failed(why or f"exit code {process.returncode}", str(process.returncode))

    def _read(self, descriptor: int) -> bytes:
        if not select.select([descriptor], [], [], self.stall_s)[0]:
            raise Failed(f"the program wrote nothing for {self.stall_s:g} s")
        return os.read(descriptor, 1 << 20)
