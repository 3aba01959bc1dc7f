"""Runs system commands with a timeout and reports their failures."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text

TAIL = 800
_INHERITED = re.compile(
    r"PATH|HOME|LANG|TZ|TMPDIR|APT_CONFIG|\w+_CA_BUNDLE|(?i:\w+_proxy)|(LC_|XDG_|PIP_|UV_|SSL_CERT_|PYTHON)\w+"
)
QUICK_S = 30.0


def inherited() -> dict[str, str]:
    """Return the environment variables passed on to builds and daemons, which exclude passphrases and credentials."""
    return {name: value for name, value in os.environ.items() if _INHERITED.fullmatch(name)}


def run(
    *argv: str | Path,
    stdin: str = "",
    seconds: float = QUICK_S,
    environ: Mapping[str, str] | None = None,
) -> str:
    """Run a command and return its stdout; raise OutsideFailed if it fails, cannot be started or times out."""
    words = [str(word) for word in argv]
    try:
        done = subprocess.run(
            words,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=seconds,
            check=False,
            env={**inherited(), **(environ or {})},
        )
    except subprocess.TimeoutExpired as late:
        raise OutsideFailed(
            Text(f"{words[0]} timed out after {seconds:.0f} s", f"{words[0]} 超时（{seconds:.0f} 秒）"),
            code="lab-command-timeout",
            where=" ".join(words),
        ) from late
    except OSError as missing:
        raise OutsideFailed(
            Text(f"cannot run {words[0]}: {missing.strerror}", f"无法运行 {words[0]}：{missing.strerror}"),
            code="lab-command-not-runnable",
            where=" ".join(words),
        ) from missing
    if done.returncode:
        said = (done.stderr or done.stdout).strip()[-TAIL:]
        raise OutsideFailed(
            Text(f"failed with exit code {done.returncode}: {said}", f"执行失败，退出码 {done.returncode}：{said}"),
            code="lab-command-failed",
            where=" ".join(words),
        )
    return done.stdout
