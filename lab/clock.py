"""Skews the clock of one systemd unit with libfaketime, because all lab hosts share the kernel's clock."""

from __future__ import annotations

import shutil
import sysconfig
import time
from pathlib import Path
from typing import Protocol

from govcloud.errors import OutsideFailed
from govcloud.text import Text

FAKETIME = Path(f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}/faketime/libfaketime.so.1")
PRELOADED = "usr/local/lib/govcloud-drill-clock.so"
AHEAD_S = 3600
WORDS = (f"LD_PRELOAD=/{PRELOADED}", f"FAKETIME=+{AHEAD_S}", "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_DISABLE_SHM=1")
DROP_IN = "/run/systemd/system/{unit}.service.d/govcloud-drill-clock.conf"
PUT = """
mkdir -p "$(dirname "$1")"
printf '[Service]\\nEnvironment=%s\\n' "$2" > "$1"
systemctl daemon-reload
"""
TAKE = """
rm -f "$1"
rmdir --ignore-fail-on-non-empty "$(dirname "$1")" 2> /dev/null || true
systemctl daemon-reload
"""


class Inside(Protocol):
    """A function that runs a command as root in a lab host and returns its output; it raises OutsideFailed."""

    def __call__(self, *words: str) -> str: ...


def put_ahead(root: Path, inside: Inside, unit: str) -> None:
    """Make the unit's clock run CLOCK_SKEW_S ahead from its next start; `root` is the host's root filesystem.

    Raises OutsideFailed if libfaketime has no effect in the host.
    """
    shutil.copyfile(FAKETIME, root / PRELOADED)
    told = float(inside("env", *WORDS, "date", "+%s"))
    if told < time.time() + AHEAD_S / 2:
        raise OutsideFailed(
            Text(
                "cannot skew the clock: libfaketime has no effect in this host",
                "无法偏移时钟：libfaketime 在该主机中不生效",
            ),
            code="lab-clock-skew-failed",
            where=str(root),
            fix=Text("use an image of the same Debian release as this machine", "请使用与本机 Debian 版本相同的镜像"),
        )
    inside("bash", "-c", PUT, "put", DROP_IN.format(unit=unit), " ".join(WORDS))


def put_right(root: Path, inside: Inside, unit: str) -> None:
    """Remove the clock skew from the unit's next start on. Idempotent."""
    inside("bash", "-c", TAKE, "take", DROP_IN.format(unit=unit))
    (root / PRELOADED).unlink(missing_ok=True)
