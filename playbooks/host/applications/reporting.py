"""Reports progress and failures to the controller, without secrets."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Iterable
from urllib.parse import quote, quote_plus

SHOWN_LINES, SHOWN_CHARACTERS, LINE_CHARACTERS = 12, 1100, 300
_STACK_FRAME = re.compile(r"\s+(?:from|at|File) |\s+\.\.\. \d+ more|/\S+\.rb:\d+:in `[^']*'$")


class InstallFailed(Exception):
    """An application could not be installed or started. The controller picks the suggested fix by `code`."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"[application-{code}] {message}")
        self.code = code


def report_progress(text: str) -> None:
    print(f"progress: {text}", flush=True)


def wait_with_progress(find_obstacle: Callable[[], str], seconds: float, interval: float = 1.0) -> str:
    """Poll `find_obstacle` until it returns "", and print each reason for waiting as a progress line.

    Returns "" on success, or the last reason if the wait times out after `seconds`.
    """
    started, shown = time.monotonic(), ""
    while (obstacle := find_obstacle()) and (elapsed := time.monotonic() - started) < seconds:
        text = f"{obstacle} ({elapsed // 10 * 10:.0f} s)"
        if text != shown:
            report_progress(shown := text)
        time.sleep(interval)
    return obstacle


def redact_secrets(text: str, secrets: Iterable[str]) -> str:
    """Replace each secret, also where it is URL-encoded, quoted as in JSON or Python, or split into lines."""
    forms: set[str] = set()
    for secret in secrets:
        forms |= {secret, quote(secret, safe=""), quote(secret), quote_plus(secret)}
        forms |= {json.dumps(secret)[1:-1], repr(secret)[1:-1]}
        forms |= {line.strip() for line in secret.splitlines() if len(line.strip()) >= 4}
    for form in sorted(filter(None, forms), key=len, reverse=True):
        text = text.replace(form, "[secret]")
    return text


def _shorten_line(line: str) -> str:
    """Leave out the middle of a long line, because a chain of errors ends with its cause."""
    half = LINE_CHARACTERS // 2 - 3
    return line if len(line) <= LINE_CHARACTERS else f"{line[:half]} ... {line[-half:]}"


def summarize_output(output: str, secrets: Iterable[str]) -> str:
    """Return the last distinct lines of a program's output as one line, without secrets and stack frames."""
    # Redaction comes first, because a secret that has been cut short would no longer be recognised.
    lines = [line for line in redact_secrets(output, secrets).splitlines() if line.strip()]
    messages = [line for line in lines if not _STACK_FRAME.match(line)] or lines
    newest_first = list(dict.fromkeys(_shorten_line(line.strip()) for line in reversed(messages)))[:SHOWN_LINES]
    while sum(map(len, newest_first)) > SHOWN_CHARACTERS:
        newest_first.pop()
    text = "".join(filter(str.isprintable, " | ".join(reversed(newest_first))))
    return f"Last output: {text}" if text else "There was no output."
