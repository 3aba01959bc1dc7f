"""A temporary MySQL server beside the live one, into which a backup or a dump is loaded. It has no network."""

from __future__ import annotations

import shutil
import struct
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import pymysql

from playbooks.host.mysql.backup import Repository, Snapshot, require_room
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.server import Server, build_command, feed_client, run_program, stream_output
from playbooks.host.mysql.settings import DATA, DIVERGED, PROGRAM, SOCKET, WORK, Settings, ToolFailed
from playbooks.host.systemd import systemctl

UNIT = "govcloud-mysql-scratch.service"
FOLDER = WORK / "scratch"
SCRATCH_DATA, SCRATCH_SOCKET = FOLDER / "data", FOLDER / "mysql.sock"
KEEP_S = 4 * 3600
OPTIONS = (
    "--skip-networking", "--loose-mysqlx=OFF", "--skip-log-bin", "--skip-replica-start", "--event-scheduler=OFF",
    "--gtid-mode=ON", "--enforce-gtid-consistency", "--partial-revokes=ON", "--performance-schema=OFF",
    "--secure-file-priv=NULL", "--innodb-flush-log-at-trx-commit=0", "--skip-innodb-doublewrite",
    "--max-allowed-packet=1G", "--character-set-server=utf8mb4", "--collation-server=utf8mb4_0900_ai_ci",
)  # fmt: skip
EVENT_HEADER, GTID_EVENT, TIMESTAMPS_OFFSET, HAS_ORIGINAL = struct.Struct("<IBIIIH"), 33, 42, 1 << 55


def remove_scratch() -> None:
    with suppress(subprocess.CalledProcessError):  # it is not running
        systemctl("stop", "--quiet", UNIT)
    shutil.rmtree(FOLDER, ignore_errors=True)


def create_folder() -> None:
    remove_scratch()
    FOLDER.mkdir(mode=0o700)
    shutil.chown(FOLDER, "mysql", "mysql")


def start_scratch(settings: Settings) -> None:
    """Start the server on SCRATCH_DATA. It cannot see the live server's files, and its data goes when it stops."""
    properties = (
        *("User=mysql", "Nice=10", "OOMScoreAdjust=500", "NoNewPrivileges=yes", "PrivateTmp=yes", "KillSignal=SIGKILL"),
        f"InaccessiblePaths={DATA} {SOCKET.parent} -{DIVERGED} /etc/govcloud",
        f"ExecStopPost=/bin/rm -rf {FOLDER}",
    )
    own = (f"--basedir={PROGRAM}", f"--datadir={SCRATCH_DATA}", f"--socket={SCRATCH_SOCKET}", f"--tmpdir={FOLDER}")
    argv = build_command("mysqld", *own, f"--lower-case-table-names={settings.lower_case_table_names}", *OPTIONS)
    run_program(
        ["systemd-run", f"--unit={UNIT}", "--collect", *(f"--property={one}" for one in properties), *argv], "scratch"
    )
    while FOLDER.exists():
        with suppress(pymysql.Error), Server(SCRATCH_SOCKET) as server:
            server.run("SELECT 1")
            return
        time.sleep(0.3)
    raise ToolFailed("scratch", f"the temporary server did not start; see journalctl -u {UNIT}")


def expire_scratch() -> None:
    """Remove a temporary server that nobody has used for KEEP_S, such as that of a command that was killed."""
    with suppress(FileNotFoundError), suppress(pymysql.Error), Server(SCRATCH_SOCKET, 30) as server:
        if time.time() - FOLDER.stat().st_mtime > KEEP_S and len(server.run("SHOW PROCESSLIST")) == 1:
            remove_scratch()


def restore_snapshots(settings: Settings, base: Snapshot, logs: Snapshot, at: float, gtids: str = "") -> None:
    """Start the temporary server with the data of the Unix time `at`, or with exactly the transactions `gtids`."""
    create_folder()
    require_room(base.size + sum(path.stat().st_size for path in DATA.glob("binlog.*")))
    repository, folder = Repository(settings), FOLDER / "logs"
    repository.run("restore", "--no-lock", base.id, f"--target={SCRATCH_DATA}")
    repository.run("restore", "--no-lock", logs.id, f"--target={folder}")
    run_program(["chown", "--recursive", "mysql:", str(FOLDER)], "scratch")
    start_scratch(settings)
    files, limit = sorted(folder.iterdir(), key=lambda path: int(path.suffix[1:])), [f"--include-gtids={gtids}"]
    if not gtids:
        files, position = find_stop_position(files, at)
        limit = [f"--stop-position={position}"]
    with Server(SCRATCH_SOCKET) as server:
        present = subtract_gtids(server.read_value("SELECT @@gtid_executed"), "")
    argv = build_command("mysqlbinlog", f"--exclude-gtids={present}", *limit, *map(str, files))
    feed_client(SCRATCH_SOCKET, "root", "", stream_output(argv, "replay"), "replay")
    shutil.rmtree(folder)


def find_stop_position(files: Sequence[Path], at: float) -> tuple[list[Path], int]:
    """Return the binary logs up to the first transaction that committed after `at`, and its offset in the last one.

    mysqlbinlog's own --stop-datetime counts whole seconds, and goes by the start of a statement.
    """
    for index, path in enumerate(files):
        with path.open("rb") as file:
            position = file.seek(4)
            while header := file.read(EVENT_HEADER.size):
                _, kind, _, size, _, _ = EVENT_HEADER.unpack(header)
                if kind == GTID_EVENT:
                    stamps = file.read(size - EVENT_HEADER.size)[TIMESTAMPS_OFFSET:]
                    here = int.from_bytes(stamps[:7], "little")
                    if (int.from_bytes(stamps[7:14], "little") if here & HAS_ORIGINAL else here) > at * 1e6:
                        return list(files[: index + 1]), position
                position = file.seek(position + size)
    return list(files), files[-1].stat().st_size
