"""Skews the clock of one systemd unit with libfaketime, because all lab hosts share the kernel's clock."""

import shutil
import sysconfig
import time
from pathlib import Path
from typing import Protocol

from govcloud.errors import OutsideFailed
from govcloud.text import Text

FAKETIME = Path(f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}/faketime/libfaketime.so.1")
PRELOAD_PATH = "usr/local/lib/govcloud-drill-clock.so"
CLOCK_SKEW_S = 3600
FAKETIME_ENV = (
    f"LD_PRELOAD=/{PRELOAD_PATH}",
    f"FAKETIME=+{CLOCK_SKEW_S}",
    "FAKETIME_DONT_FAKE_MONOTONIC=1",
    "FAKETIME_DISABLE_SHM=1",
)
DROP_IN = "/run/systemd/system/{unit}.service.d/govcloud-drill-clock.conf"
ADD_DROP_IN_SCRIPT = """
mkdir -p "$(dirname "$1")"
printf '[Service]\\nEnvironment=%s\\n' "$2" > "$1"
systemctl daemon-reload
"""
REMOVE_DROP_IN_SCRIPT = """
rm -f "$1"
rmdir --ignore-fail-on-non-empty "$(dirname "$1")" 2> /dev/null || true
systemctl daemon-reload
"""


class RunInHost(Protocol):
    """A function that runs a command as root in a lab host and returns its output; it raises OutsideFailed."""

    def __call__(self, *argv: str) -> str: ...


def skew_clock(root: Path, run_in_host: RunInHost, unit: str) -> None:
    """Make the unit's clock run CLOCK_SKEW_S ahead from its next start; `root` is the host's root filesystem.

    Raises OutsideFailed if libfaketime has no effect in the host.
    """
    shutil.copyfile(FAKETIME, root / PRELOAD_PATH)
    host_time = float(run_in_host("env", *FAKETIME_ENV, "date", "+%s"))
    if host_time < time.time() + CLOCK_SKEW_S / 2:
        raise OutsideFailed(
            Text(
                "cannot skew the clock: libfaketime has no effect in this host",
                "无法偏移时钟：libfaketime 在该主机中不生效",
            ),
            code="lab-clock-skew-failed",
            where=str(root),
            fix=Text("use an image of the same Debian release as this machine", "请使用与本机 Debian 版本相同的镜像"),
        )
    run_in_host("bash", "-c", ADD_DROP_IN_SCRIPT, "put", DROP_IN.format(unit=unit), " ".join(FAKETIME_ENV))


def restore_clock(root: Path, run_in_host: RunInHost, unit: str) -> None:
    """Remove a systemd unit's clock skew; this takes effect when the unit next starts. Idempotent."""
    run_in_host("bash", "-c", REMOVE_DROP_IN_SCRIPT, "take", DROP_IN.format(unit=unit))
    (root / PRELOAD_PATH).unlink(missing_ok=True)
