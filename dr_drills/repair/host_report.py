"""Prints a host's units, disks, certificate, etcd member and database as JSON. Runs on the host and changes nothing."""

from __future__ import annotations

import json
import os
import re
import ssl
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

PROPERTIES = "Id,LoadState,ActiveState,SubState,UnitFileState,Type,Result,MainPID,ActiveEnterTimestampMonotonic"
PATRONI, CATCHUP = "patroni.service", "govcloud-catchup.service"
REPLAY_ERROR = re.compile(
    r"pg_rewind: (error|fatal)|Failed to rewind|has already been removed|not in this server's history|forked off"
    r"|is not a child of this server's history"
)
COPYING = re.compile(r"pg_(rewind|basebackup|verifybackup)|postgres: .*startup")
LINE_LENGTH = 200


def run(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", timeout=20, check=False).stdout


def read_text(path: str | Path) -> str:
    """Return a file's content; empty if it is gone, as the files of a process may be at any moment."""
    try:
        return Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def read_log(unit: str, lines: int = 1) -> list[str]:
    """Return the last lines that a unit's own processes logged since the boot."""
    return run("journalctl", "-bq", "-o", "cat", f"-n{lines}", f"_SYSTEMD_UNIT={unit}").splitlines()


def read_last_line(unit: str) -> str:
    return "".join(read_log(unit)[-1:])[:LINE_LENGTH]


def show_units(names: list[str]) -> dict[str, dict[str, str]]:
    blocks = run("systemctl", "show", f"--property={PROPERTIES}", "--", *names).strip().split("\n\n")
    rows = [dict(line.split("=", 1) for line in block.splitlines()) for block in blocks]
    return {row["Id"]: row for row in rows if row["LoadState"] != "not-found"}


def list_own_units() -> list[str]:
    """Return the enabled govcloud-* systemd services and timers, including instances of templated timers."""
    links = Path("/etc/systemd/system").glob("*.target.wants/govcloud-*")
    return sorted({link.name for link in links if link.suffix in {".service", ".timer"}})


def describe_unit(row: dict[str, str]) -> dict[str, Any]:
    status = read_text(f"/proc/{row.get('MainPID', 0)}/status")
    return {
        "active": row["ActiveState"],
        "sub": row["SubState"],
        "file": row["UnitFileState"],
        "suspended": "\nState:\tT" in status,
        "log": read_last_line(row["Id"]) if row["ActiveState"] in {"failed", "activating"} else "",
    }


def describe_disks(paths: list[str]) -> dict[str, Any]:
    mounts = {str(next(up for up in (Path(path), *Path(path).parents) if up.is_mount())) for path in paths}
    found = {mount: os.statvfs(mount) for mount in sorted(mounts)}
    return {
        "free_bytes": {mount: one.f_bavail * one.f_frsize for mount, one in found.items()},
        "read_only": [mount for mount, one in found.items() if one.f_flag & os.ST_RDONLY],
    }


def read_certificate_end() -> float | None:
    with suppress(ValueError, OSError):
        line = run("openssl", "x509", "-noout", "-enddate", "-in", "/etc/govcloud/tls/host.crt")
        return ssl.cert_time_to_seconds(line.partition("=")[2].strip())
    return None


def has_etcd_data() -> bool | None:
    settings = read_text("/etc/govcloud/etcd.json")
    return Path(json.loads(settings)["data_dir"], "member/wal").is_dir() if settings else None


def describe_database(units: dict[str, dict[str, str]], kept_down: str) -> dict[str, Any]:
    patroni, catchup = units[PATRONI], units.get(CATCHUP, {})
    commands = {path.name: read_text(path / "cmdline") for path in Path("/proc").glob("[0-9]*")}
    is_waiting = "patroni_boot.py" in commands.get(patroni["MainPID"], "")
    errors = [line for line in read_log(PATRONI, 200) if REPLAY_ERROR.search(line)]
    counters = {pid: read_text(f"/proc/{pid}/io") for pid, line in commands.items() if COPYING.search(line[:100])}
    return {
        "running": (patroni["MainPID"] != "0" and not is_waiting)
        or any(line.startswith("postgres: ") for line in commands.values()),
        "kept_down": Path(kept_down).exists() or patroni["UnitFileState"] == "disabled",
        "boot_wait": (read_last_line(PATRONI).removeprefix("waiting: ") or "starting") if is_waiting else "",
        "boot_wait_s": time.monotonic() - int(patroni["ActiveEnterTimestampMonotonic"]) / 1e6 if is_waiting else 0.0,
        "replay_error": "".join(errors[-1:])[-LINE_LENGTH:],
        "reseeding": catchup.get("ActiveState") == "activating"
        and (Path("/run/govcloud-catchup-stopped").exists() or any("pg_basebackup" in commands[p] for p in counters)),
        "reseed_error": read_last_line(CATCHUP) if catchup.get("Result", "success") != "success" else "",
        "copied": {pid: sum(map(int, re.findall(r"[rw]char: (\d+)", text))) for pid, text in counters.items()},
    }


def main(request: dict[str, Any]) -> None:
    """Print the host's state as JSON.

    `request` names the systemd `units`, the data `paths`, and the `kept_down` drop-in file that blocks Patroni.
    """
    wanted = request["units"]
    units = show_units(list(dict.fromkeys([*wanted, *list_own_units(), CATCHUP])))
    report = {
        "units": {
            name: describe_unit(row) for name, row in units.items() if name in wanted or row.get("Type") != "oneshot"
        },
        **describe_disks(request["paths"]),
        "certificate_end": read_certificate_end(),
        "etcd_has_data": has_etcd_data(),
        "database": describe_database(units, request["kept_down"]) if PATRONI in units else None,
    }
    sys.stdout.write(json.dumps(report))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
