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
COPYING = re.compile(r"pg_(rewind|basebackup|verifybackup)|postgres: .*startup|postgres\0--single")
SEGMENT_BYTES = 16 << 20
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


def list_suspended_units(proc: Path = Path("/proc")) -> set[str]:
    """Return the services in which a signal has stopped any process, such as PostgreSQL below a running Patroni."""
    stopped = (path for path in proc.glob("[0-9]*") if "\nState:\tT" in read_text(path / "status"))
    return {unit for path in stopped for unit in re.findall(r"/([^/\n]+\.service)", read_text(path / "cgroup"))}


def describe_unit(row: dict[str, str], suspended: set[str]) -> dict[str, Any]:
    return {
        "active": row["ActiveState"],
        "sub": row["SubState"],
        "file": row["UnitFileState"],
        "suspended": row["Id"] in suspended,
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


def measure_work(commands: dict[str, str], root: Path = Path("/")) -> dict[str, int]:
    """Return byte counters that grow while a server recovers from a crash, is rewound or is copied.

    `commands` has the command line of each process by pid. Work that remains is counted as a negative number.
    """
    copying = {pid: read_text(root / f"proc/{pid}/io") for pid, line in commands.items() if COPYING.search(line[:100])}
    work = {pid: sum(map(int, re.findall(r"[rw]char: (\d+)", text))) for pid, text in copying.items()}
    # Before a rewind, Patroni archives the stopped server's remaining WAL, with a new process for each file.
    if not any(root.glob("var/lib/postgresql/*/main/postmaster.pid")):
        waiting = root.glob("var/lib/postgresql/*/main/pg_wal/archive_status/*.ready")
        work["archive"] = -SEGMENT_BYTES * len(list(waiting))
    unwritten = re.findall(r"^(?:Dirty|Writeback): +(\d+)", read_text(root / "proc/meminfo"), re.MULTILINE)
    flushing = (pid for pid, line in commands.items() if line.startswith("sync\0"))
    return work | dict.fromkeys(flushing, -1024 * sum(map(int, unwritten)))


def describe_database(units: dict[str, dict[str, str]], kept_down: str) -> dict[str, Any]:
    patroni, catchup = units[PATRONI], units.get(CATCHUP, {})
    commands = {path.name: read_text(path / "cmdline") for path in Path("/proc").glob("[0-9]*")}
    is_waiting = "patroni_boot.py" in commands.get(patroni["MainPID"], "")
    errors = [line for line in read_log(PATRONI, 200) if REPLAY_ERROR.search(line)]
    is_copying = any("pg_basebackup" in line[:100] for line in commands.values())
    return {
        "running": (patroni["MainPID"] != "0" and not is_waiting)
        or any(line.startswith("postgres: ") for line in commands.values()),
        "kept_down": Path(kept_down).exists() or patroni["UnitFileState"] == "disabled",
        "boot_wait": (read_last_line(PATRONI).removeprefix("waiting: ") or "starting") if is_waiting else "",
        "boot_wait_s": time.monotonic() - int(patroni["ActiveEnterTimestampMonotonic"]) / 1e6 if is_waiting else 0.0,
        "replay_error": "".join(errors[-1:])[-LINE_LENGTH:],
        "reseeding": catchup.get("ActiveState") == "activating"
        and (Path("/run/govcloud-catchup-stopped").exists() or is_copying),
        "reseed_error": read_last_line(CATCHUP) if catchup.get("Result", "success") != "success" else "",
        "copied": measure_work(commands),
    }


def main(request: dict[str, Any]) -> None:
    """Print the host's state as JSON.

    `request` names the systemd `units`, the data `paths`, and the `kept_down` drop-in file that blocks Patroni.
    """
    wanted = request["units"]
    units = show_units(list(dict.fromkeys([*wanted, *list_own_units(), CATCHUP])))
    suspended = list_suspended_units()
    report = {
        "units": {
            name: describe_unit(row, suspended)
            for name, row in units.items()
            if name in wanted or row.get("Type") != "oneshot"
        },
        **describe_disks(request["paths"]),
        "certificate_end": read_certificate_end(),
        "etcd_has_data": has_etcd_data(),
        "database": describe_database(units, request["kept_down"]) if PATRONI in units else None,
    }
    sys.stdout.write(json.dumps(report))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
