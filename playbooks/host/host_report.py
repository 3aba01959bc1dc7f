"""Reports a host's units, disks, certificate, etcd member and database to `govcloud recover`. Changes nothing."""

from __future__ import annotations

import errno
import fcntl
import json
import os
import re
import select
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from playbooks.host.calls import Call, Channel

PROPERTIES = "Id,LoadState,ActiveState,SubState,UnitFileState,Type,Result,MainPID,ActiveEnterTimestampMonotonic"
PATRONI, CATCHUP = "patroni.service", "govcloud-catchup.service"
REPLAY_ERROR = re.compile(
    r"pg_rewind: (error|fatal)|Failed to rewind|has already been removed|not in this server's history|forked off"
    r"|is not a child of this server's history"
)
COPYING = re.compile(
    r"pg_(rewind|waldump|basebackup|verifybackup)|postgres: .*startup|postgres\0--single|^(cp|diff)\0.*/postgresql/"
)
SEGMENT_BYTES = 16 << 20
LINE_LENGTH = 200
DAY_S = 86400
STALL_S = 6.0
"""How long a write or a connection may take. The hosts' stall watch has the same limit."""
VOLUME_ERRORS = frozenset({errno.EIO, errno.EUCLEAN, errno.EBADMSG, errno.ENXIO, errno.ENODEV})
PROBE_LOCK = Path("/run/govcloud-volume-probe.lock")
METRICS, METRICS_MAX_AGE_S = Path("/var/lib/prometheus/node-exporter"), 15.0
POSTGRESQL_SOCKET, SSL_REQUEST = "/var/run/postgresql/.s.PGSQL.5432", bytes.fromhex("0000000804d2162f")


@dataclass(frozen=True)
class UnitState:
    """A systemd unit: its ActiveState, SubState and UnitFileState, and its last log line unless it is running."""

    active: str = "active"
    sub: str = "running"
    file: str = "enabled"
    suspended: bool = False
    log: str = ""

    @property
    def is_stopped(self) -> bool:
        return self.active in {"inactive", "failed"}


@dataclass(frozen=True)
class DatabaseHostState:
    """The state of PostgreSQL and Patroni on a host, beyond what its systemd units show.

    `kept_down` means that a failover plan stopped and disabled Patroni. `boot_wait` is why the safety check at boot has
    delayed Patroni, and `boot_wait_s` for how long. `replay_error` is a recent log line about a replication failure,
    and `reseed_error` why the last re-seed was refused. `copied` has the bytes moved so far by each process that
    rewinds, copies or replays. `hang` is `postgresql-hung`, `replication-hung` or empty.
    """

    running: bool = True
    kept_down: bool = False
    boot_wait: str = ""
    boot_wait_s: float = 0.0
    replay_error: str = ""
    reseeding: bool = False
    reseed_error: str = ""
    copied: Mapping[str, int] = field(default_factory=dict)
    hang: str = ""


@dataclass(frozen=True)
class HostReport:
    """The state of a host's services, disks, certificate and database, collected over SSH.

    `free_bytes` and `volume_faults`, the ids of findings such as `disk-stalled`, are by mount point.
    `certificate_days` is the time until the certificate expires, negative once it has. `routes` has the content of
    a proxy's route files, by name.
    """

    units: Mapping[str, UnitState]
    free_bytes: Mapping[str, int] = field(default_factory=dict)
    volume_faults: Mapping[str, str] = field(default_factory=dict)
    certificate_days: float | None = None
    etcd_has_data: bool | None = None
    database: DatabaseHostState | None = None
    routes: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class InspectHost(Call[HostReport]):
    """Asks about the systemd `units`, the disks of `paths`, and the volume of the service's `data` directory.

    `kept_down` is the drop-in file that blocks Patroni. `now` is the controller's time, as the host's may be wrong.
    """

    units: Sequence[str]
    paths: Sequence[str]
    data: str
    kept_down: str
    now: float
    is_recovery = True

    def run(self, _: Channel, /) -> HostReport:
        units = show_units(list(dict.fromkeys([*self.units, *list_own_units(), CATCHUP])))
        suspended = list_suspended_units()
        free, faults = describe_disks(self.paths, self.data)
        has_volume = not faults  # Even a read can block on a faulty volume.
        shown = {name: row for name, row in units.items() if name in self.units or row.get("Type") != "oneshot"}
        return HostReport(
            units={name: describe_unit(row, suspended) for name, row in shown.items()},
            free_bytes=free,
            volume_faults=faults,
            certificate_days=None if (end := read_certificate_end()) is None else (end - self.now) / DAY_S,
            etcd_has_data=has_etcd_data() if has_volume else None,
            database=describe_database(units, self.kept_down, has_volume=has_volume) if PATRONI in units else None,
            routes={path.name: read_text(path).strip() for path in Path("/etc/govcloud").glob("route*")},
        )


def run(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", timeout=20, check=False).stdout


def read_text(path: str | Path) -> str:
    """Return a file's content; empty if it is gone, as the files of a process may be at any moment."""
    try:
        return Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def read_log(unit: str, lines: int = 1) -> list[str]:
    """Return the last lines that a unit's own processes logged since the boot, or the audit agent for them."""
    matches = (f"_SYSTEMD_UNIT={unit}", "+", f"OBJECT_SYSTEMD_UNIT={unit}", "_UID=0")
    return run("journalctl", "-bq", "-o", "cat", f"-n{lines}", *matches).splitlines()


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


def describe_unit(row: dict[str, str], suspended: set[str]) -> UnitState:
    log = read_last_line(row["Id"]) if row["ActiveState"] in {"failed", "activating"} else ""
    return UnitState(row["ActiveState"], row["SubState"], row["UnitFileState"], row["Id"] in suspended, log)


def find_mount(path: str) -> tuple[str, str]:
    """Return the mount point and device number of a path without touching it, which could block or fail."""
    devices = {row[4]: row[2] for row in map(str.split, read_text("/proc/self/mountinfo").splitlines())}
    mount = next((str(up) for up in (Path(path), *Path(path).parents) if str(up) in devices), "/")
    return mount, devices.get(mount, "")


def count_completed_writes(device: str) -> str:
    rows = map(str.split, read_text("/proc/diskstats").splitlines())
    return next((row[7] for row in rows if ":".join(row[:2]) == device), "")


def write_block(folder: str) -> str:
    """Write and flush one block in a file without a name; return `disk-failing` or ""."""
    try:
        with PROBE_LOCK.open("w") as lock:
            # A stalled write cannot be killed but a wait for this lock can, so repeated probes do not pile up.
            fcntl.flock(lock, fcntl.LOCK_EX)
            with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
                file.write(bytes(4096))
                os.fdatasync(file.fileno())
    except OSError as error:
        return "disk-failing" if error.errno in VOLUME_ERRORS else ""
    return ""


def probe_volume(folder: str, device: str) -> str:
    """Return the fault of the volume that holds `folder`, or "" if it works or is merely slow."""
    reader, writer = os.pipe()
    # A thread in a stalled write would keep this process, and with it the SSH command, from ending.
    if not (child := os.fork()):
        try:
            os.closerange(0, writer)  # The call ends only when no process has its output open.
            os.write(writer, write_block(folder).encode())
        finally:
            os._exit(0)
    os.close(writer)
    counts = set()
    with os.fdopen(reader) as answer:
        for seconds in (STALL_S / 6, STALL_S * 5 / 6):
            if select.select([answer], [], [], seconds)[0]:
                return answer.read()
            counts.add(count_completed_writes(device))
    os.kill(child, signal.SIGKILL)
    return "disk-stalled" if len(counts) == 1 or "volume-stalled" in list_watched_stalls() else ""


def describe_disks(paths: Sequence[str], data: str) -> tuple[dict[str, int], dict[str, str]]:
    """Return the free space and the faults by mount point. Only the directory `data`, if any, gets a test write."""
    free, faults = {}, {}
    mount, device = find_mount(data)
    if data and (fault := probe_volume(data, device)):
        faults[mount] = fault
    for mount in sorted({find_mount(path)[0] for path in paths} - faults.keys()):
        try:
            found = os.statvfs(mount)
        except OSError:
            faults[mount] = "disk-failing"
            continue
        free[mount] = found.f_bavail * found.f_frsize
        if found.f_flag & os.ST_RDONLY:
            faults[mount] = "disk-read-only"
    return free, faults


def list_watched_stalls() -> list[str]:
    """Return the causes that the host's stall watches report. The file of a watch that has stopped is ignored."""
    causes = []
    for text in map(read_text, METRICS.glob("govcloud_stall_*.prom")):
        written = re.search(r"^govcloud_stall_watch_timestamp_seconds\S* (\d+)", text, re.MULTILINE)
        if written and time.time() - int(written[1]) < METRICS_MAX_AGE_S:
            causes += re.findall(r'cause="([\w-]+)"', text)
    return causes


def find_database_hang() -> str:
    """Return how PostgreSQL hangs, or "". Without a stall watch, only a postmaster that does not answer is found."""
    if watched := [cause for cause in list_watched_stalls() if cause.endswith("-hung")]:
        return watched[0]
    with socket.socket(socket.AF_UNIX) as connection, suppress(OSError):
        connection.settimeout(STALL_S)
        try:
            connection.connect(POSTGRESQL_SOCKET)
            connection.sendall(SSL_REQUEST)
            connection.recv(1)
        except (TimeoutError, BlockingIOError):  # The latter means that the listen queue is full.
            return "postgresql-hung"
    return ""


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


def describe_database(units: dict[str, dict[str, str]], kept_down: str, *, has_volume: bool) -> DatabaseHostState:
    patroni, catchup = units[PATRONI], units.get(CATCHUP, {})
    commands = {path.name: read_text(path / "cmdline") for path in Path("/proc").glob("[0-9]*")}
    is_waiting = "patroni_boot.py" in commands.get(patroni["MainPID"], "")
    errors = [line for line in read_log(PATRONI, 200) if REPLAY_ERROR.search(line)]
    is_copying = any("pg_basebackup" in line[:100] for line in commands.values())
    return DatabaseHostState(
        running=(patroni["MainPID"] != "0" and not is_waiting)
        or any(line.startswith("postgres: ") for line in commands.values()),
        kept_down=Path(kept_down).exists() or patroni["UnitFileState"] == "disabled",
        boot_wait=(read_last_line(PATRONI).removeprefix("waiting: ") or "starting") if is_waiting else "",
        boot_wait_s=time.monotonic() - int(patroni["ActiveEnterTimestampMonotonic"]) / 1e6 if is_waiting else 0.0,
        replay_error="".join(errors[-1:])[-LINE_LENGTH:],
        reseeding=catchup.get("ActiveState") == "activating"
        and (Path("/run/govcloud-catchup-stopped").exists() or is_copying),
        reseed_error=read_last_line(CATCHUP) if catchup.get("Result", "success") != "success" else "",
        copied=measure_work(commands) if has_volume else {},
        hang=find_database_hang() if has_volume else "",
    )
