"""Upgrades this host's packages to the versions in the cloud's offline package bundle; restarts affected services.

The subcommand `undo` can roll the upgrade back until the subcommand `done` confirms it.
"""

from __future__ import annotations

import argparse
import fcntl
import json
import os
import re
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from playbooks.host.files import replace_file, set_marker
from playbooks.host.packages import APT, FINISH_INTERRUPTED, FLUSH

APPLICATION_SETTINGS = Path("/etc/govcloud/application")
# Records the previous versions and the start time. It exists until the host is known to be healthy.
JOURNAL = Path("/var/lib/govcloud/patch.json")
LOCK = Path("/run/govcloud-patch.lock")
REBOOT = Path("/run/reboot-required")
SERVICES = tuple(map(Path, ("/opt/govcloud", "/etc/govcloud/etcd.json", "/etc/haproxy", "/etc/prometheus/rules")))
"""A host that runs any replicated service has one of these."""
TIMEOUT_S = 1800
UPGRADE = (*APT, "upgrade", "--with-new-pkgs")
# Sessions and the message bus do not survive a restart; they get new code at the next boot.
LEFT_RUNNING = re.compile(r"@|getty|^dbus")


class Failed(Exception):
    """A command of the package upgrade failed or timed out; the message is shown to the operator."""


def run(*argv: str) -> str:
    environ = {**os.environ, "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
    try:
        result = subprocess.run(argv, capture_output=True, text=True, timeout=TIMEOUT_S, check=False, env=environ)
    except subprocess.TimeoutExpired as late:
        raise Failed(f"{argv[0]} did not end within {TIMEOUT_S} s") from late
    if result.returncode:
        raise Failed(f"{argv[0]}: {(result.stderr or result.stdout).strip()[-600:]}")
    return result.stdout


def list_stale_units(since: float, proc: Path = Path("/proc")) -> set[str]:
    """Return the services that still map a program or library that was replaced after `since`."""
    units = set()
    for process in proc.glob("[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):
            unit = re.search(r"/system\.slice/([^/\n]+\.service)", (process / "cgroup").read_text())
            if unit and not LEFT_RUNNING.search(unit[1]) and is_stale(process, since):
                units.add(unit[1])
    return units


def is_stale(process: Path, since: float) -> bool:
    try:
        files = set(re.findall(r" r-xp .*? (/(?!memfd:).*)$", (process / "maps").read_text(), re.MULTILINE))
    except PermissionError:
        return True
    # An overlay file system does not mark a replaced file as deleted.
    return any(not file.exists() or file.stat().st_ctime >= since for file in map(Path, files))


def restart_stale_units(journal: dict[str, Any]) -> None:
    """Restart the services that still use replaced programs or libraries.

    Their names are saved in the upgrade's journal file first: a service that fails to start has no process, so it could
    not be detected again.
    """
    stale = list_stale_units(journal["began"])
    running = {unit for unit in stale if run("systemctl", "show", "--value", "-p", "SubState", unit) == "running\n"}
    journal["units"] = sorted({*journal["units"], *running})
    write_journal(journal)
    run("systemctl", "daemon-reexec")
    if journal["units"]:
        run("systemctl", "reset-failed", *journal["units"])
        # An application's agent may have stopped a single-instance program meanwhile, and only the agent may start it.
        run("systemctl", "try-restart" if APPLICATION_SETTINGS.exists() else "restart", *journal["units"])


def write_journal(journal: dict[str, Any]) -> None:
    replace_file(JOURNAL, json.dumps(journal))


def list_upgradable() -> dict[str, str]:
    """Return the installed version of each package that apt would upgrade."""
    return dict(re.findall(r"^Inst (\S+) \[(\S+)\]", run(*UPGRADE, "--simulate"), re.MULTILINE))


def pending() -> None:
    if JOURNAL.exists() or REBOOT.exists() or list_upgradable():
        print("pending")


def apply() -> None:
    """Upgrade the host's packages and restart the affected services, resuming an interrupted upgrade.

    Prints JSON with the upgraded packages, the restarted services, and whether the host needs a reboot. Prints nothing
    if the host is up to date.
    """
    journal: dict[str, Any] = {"began": time.time(), "was": {}, "units": []}
    if JOURNAL.exists():
        journal = json.loads(JOURNAL.read_text())
        with suppress(Failed):
            run(*FINISH_INTERRUPTED)
        run(*APT, "install", "--fix-broken", "--no-remove")
    old = list_upgradable()
    if not (old or JOURNAL.exists() or REBOOT.exists()):
        return
    run(*UPGRADE, "--download-only")
    journal["was"] = old | journal["was"]
    write_journal(journal)
    run(*UPGRADE)
    run(*FLUSH)
    if any(name.startswith("linux-image-") for name in journal["was"]):
        REBOOT.touch()
    restart_stale_units(journal)
    print(json.dumps({"packages": sorted(journal["was"]), "restarted": journal["units"], "reboot": REBOOT.exists()}))


def undo() -> None:
    """Roll back an unconfirmed upgrade by reinstalling the previous package versions.

    Prints the packages that stay upgraded because the package repository no longer has their previous version.
    """
    if JOURNAL.exists():
        journal = json.loads(JOURNAL.read_text())
        listed = set(re.findall(r"(\S+) \| +(\S+) \|", run("apt-cache", "madison", "apt", *journal["was"])))
        back = [f"{name}={version}" for name, version in journal["was"].items() if (name, version) in listed]
        run(*APT, "install", "--allow-downgrades", "--no-remove", *back)
        run(*FLUSH)
        restart_stale_units(journal)
        print(*(name for name, version in journal["was"].items() if (name, version) not in listed))
    done()


def done() -> None:
    if JOURNAL.exists():
        run("apt-get", "clean")
        set_marker(JOURNAL, exists=False)


def first() -> None:
    """Upgrade a new host's packages and confirm the upgrade; do nothing if a service is already installed."""
    if not any(folder.exists() for folder in SERVICES):
        apply()
        done()


def report() -> None:
    """Only refresh the host's patch metrics. The body is empty, because `main` does that after every subcommand."""


VERBS = {verb.__name__: verb for verb in (pending, apply, undo, done, first, report)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=VERBS)
    verb = VERBS[parser.parse_args().verb]
    try:
        with LOCK.open("w") as lock:
            # An earlier run continues if its SSH session was lost. The wait is bounded by its command timeouts.
            fcntl.flock(lock, fcntl.LOCK_EX)
            try:
                verb()
            finally:
                run("/usr/local/sbin/govcloud-host-metrics")
    except (Failed, OSError) as error:
        print(error, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
