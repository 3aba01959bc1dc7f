"""Fake hosts that each run a real etcd, through a script that imitates the systemd unit."""

import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text

# It reads the first-start file at each start, restarts etcd on exit, and refuses to start with neither that nor data.
UNIT = """#!/bin/sh
cd "$(dirname "$0")/.."
keep() {
  while [ -e wanted ]; do
    (set -a; . ./default; if [ -e token ]; then . ./token; fi; exec "$PROGRAM") >>log 2>&1 &
    echo $! >pid; wait $!
    if [ -e wanted ]; then sleep 1; fi
  done
  rm -f pid
}
case "$*" in
  keep) keep ;;
  "stop etcd")
    rm -f wanted
    while [ -e pid ]; do kill "$(cat pid)" 2>/dev/null; sleep 0.05; done ;;
  "start etcd" | "start --no-block etcd")
    if [ ! -e data/member/wal ] && [ ! -e token ]; then echo "assertion failed" >&2; exit 1; fi
    if [ ! -e wanted ]; then : >log; touch wanted; setsid "$0" keep </dev/null >/dev/null 2>&1 & fi
    if [ "$2" = etcd ]; then until grep -q "ready to serve" log 2>/dev/null; do sleep 0.05; done; fi ;;
  "restart etcd") "$0" stop etcd && "$0" start etcd ;;
  "kill etcd") rm wanted; kill -KILL "$(cat pid)" ;;
  *) exit 2 ;;
esac
"""
RUN_TOOL = (
    "import pathlib, sys; from playbooks.host.quorum import etcd_member as tool; here = pathlib.Path(sys.argv[1]);"
    "tool.FIRST_START, tool.TLS = here / 'token', here / 'tls'; read = tool.Settings.read;"
    "tool.Settings.read = lambda: read(here / 'etcd.json'); sys.exit(tool.main(sys.argv[2:]))"
)


@dataclass
class Units:
    """A `CommandRunner` that maps each host's system paths into its directory in `folders`."""

    folders: Mapping[str, Path]

    def run(self, host: str, argv: Sequence[str], seconds: float) -> str:
        folder = self.folders[host]
        done = subprocess.run(
            self._command(folder, argv),
            env={**os.environ, "PATH": f"{folder / 'bin'}:{os.environ['PATH']}"},
            capture_output=True,
            text=True,
            timeout=seconds,
            check=False,
        )
        if done.returncode:
            raise OutsideFailed(Text(f"it failed ({done.returncode}): {done.stderr.strip()}", "执行失败"), where=host)
        return done.stdout

    def _command(self, folder: Path, argv: Sequence[str]) -> list[str]:
        if argv[0] == "/usr/bin/python3":
            return [sys.executable, "-c", RUN_TOOL, str(folder), *argv[2:]]
        hosts = {
            "/etc/default/etcd": folder / "default",
            "/var/lib/govcloud/etcd-first-start": folder / "token",
            "/var/lib/etcd/?*": f"{folder}/?*",
            "/etc/systemd/system": folder / "units",
            "/var/lib/postgresql/15/main": folder / "main",
        }
        result = list(argv)
        for there, here in hosts.items():
            result = [word.replace(there, str(here)) for word in result]
        return result


def install(folder: Path, unit: str = UNIT) -> None:
    """Install the fake `systemctl` for a host."""
    (folder / "bin").mkdir(parents=True)
    (folder / "bin" / "systemctl").write_text(unit, encoding="utf-8")
    (folder / "bin" / "systemctl").chmod(0o755)
