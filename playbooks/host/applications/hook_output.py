"""Shows the output of a running hook, without secrets: all of it in a log, and its latest line as progress.

A program that buffers its output, such as Python without `-u`, shows nothing until it flushes.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from playbooks.host.applications.files import write_file
from playbooks.host.applications.reporting import redact_secrets, report_progress

UPDATE_SECONDS = 1.0
_TERMINAL_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


class HookWatch:
    """The `Watch` of one run of a hook. `timeout` is only shown."""

    def __init__(self, name: str, timeout: int, log: Path, secrets: Collection[str]) -> None:
        self._name, self._timeout, self._log, self._secrets = name, timeout, log, secrets
        self._next_update = 0.0
        self._output: bytes | None = None
        self._line = self._shown = ""

    def __call__(self, seconds: float, output: bytes) -> None:
        if seconds < self._next_update:
            return
        self._next_update = seconds + UPDATE_SECONDS
        # An unfinished line could end with the first half of a secret, which would not be recognised.
        finished = output[: max(output.rfind(b"\n"), output.rfind(b"\r")) + 1]
        if finished != self._output:
            self._output = finished
            lines = self.save(finished.decode(errors="replace")).strip().splitlines()
            self._line = " ".join(lines[-1].split()) if lines else ""
        text = f"running the {self._name} hook ({seconds // 10 * 10:.0f} s of at most {self._timeout} s)"
        text += f": {self._line}" if self._line else ""
        if text != self._shown:
            self._shown = text
            report_progress(text)

    def save(self, output: str) -> str:
        """Replace the log with this output, and return it as it was written."""
        # Colours can be in the middle of a secret.
        text = redact_secrets(_TERMINAL_CODE.sub("", output), self._secrets)
        with suppress(OSError):  # a full disk is no reason to kill a migration halfway
            write_file(self._log, text.encode())
        return text
