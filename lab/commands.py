"""Runs system commands with a timeout and reports their failures."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text

OUTPUT_TAIL_CHARS = 800
_INHERITED = re.compile(
    r"PATH|HOME|LANG|TZ|TMPDIR|APT_CONFIG|\w+_CA_BUNDLE|(?i:\w+_proxy)|(LC_|XDG_|PIP_|UV_|SSL_CERT_|PYTHON)\w+"
)
COMMAND_TIMEOUT_S = 30.0


def inherited_environment() -> dict[str, str]:
    """Return the environment variables passed on to builds and daemons, which exclude passphrases and credentials."""
    return {name: value for name, value in os.environ.items() if _INHERITED.fullmatch(name)}


def run_command(
    *argv: str | Path,
    stdin: str = "",
    seconds: float = COMMAND_TIMEOUT_S,
    environ: Mapping[str, str] | None = None,
) -> str:
    """Run a command and return its stdout; raise OutsideFailed if it fails, cannot be started or times out."""
    command = [str(word) for word in argv]
    try:
        result = subprocess.run(
            command,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=seconds,
            check=False,
            env={**inherited_environment(), **(environ or {})},
        )
    except subprocess.TimeoutExpired as late:
        raise OutsideFailed(
            Text(f"{command[0]} timed out after {seconds:.0f} s", f"{command[0]} 超时（{seconds:.0f} 秒）"),
            code="lab-command-timeout",
            where=" ".join(command),
        ) from late
    except OSError as missing:
        raise OutsideFailed(
            Text(f"cannot run {command[0]}: {missing.strerror}", f"无法运行 {command[0]}：{missing.strerror}"),
            code="lab-command-not-runnable",
            where=" ".join(command),
        ) from missing
    if result.returncode:
        output = (result.stderr or result.stdout).strip()[-OUTPUT_TAIL_CHARS:]
        raise OutsideFailed(
            Text(
                f"failed with exit code {result.returncode}: {output}",
                f"执行失败，退出码 {result.returncode}：{output}",
            ),
            code="lab-command-failed",
            where=" ".join(command),
        )
    return result.stdout
