"""A temporary MySQL server beside the live one, into which a backup or a dump is loaded. It has no network."""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import pymysql

from playbooks.host.files import hold_lock, try_lock
from playbooks.host.mysql.backup import Repository, Snapshot, choose_snapshots, require_room
from playbooks.host.mysql.binary_logs import ReplayPlan, download_logs, truncate_logs
from playbooks.host.mysql.gtids import count_gtids
from playbooks.host.mysql.other_engines import build_engine_option, restore_other_engines
from playbooks.host.mysql.progress import track_download, track_phase
from playbooks.host.mysql.server import Server, build_command, quote, run_program
from playbooks.host.mysql.settings import DATA, DIVERGED, PROGRAM, RUNTIME, SOCKET, WORK, Settings, ToolFailed

UNIT = "govcloud-mysql-scratch.service"
FOLDER = WORK / "scratch"
SCRATCH_DATA, SCRATCH_SOCKET = FOLDER / "data", FOLDER / "mysql.sock"
RELAY_LOG = FOLDER / "logs/replay"
INCOMPLETE = FOLDER / "incomplete"
IN_USE, CLAIMED = RUNTIME / "restore-test.lock", RUNTIME / "restore-waiting.lock"
"""Every action that works with the server holds the first lock. A restore test stops when the second is taken."""
KEEP_S = 4 * 3600
CLAIM_WAIT_S = 30
OPTIONS = (
    "--skip-networking", "--loose-mysqlx=OFF", "--skip-log-bin", "--skip-replica-start", "--event-scheduler=OFF",
    "--gtid-mode=ON", "--enforce-gtid-consistency", "--partial-revokes=ON", "--server-id=99",
    "--secure-file-priv=NULL", "--innodb-flush-log-at-trx-commit=0", "--skip-innodb-doublewrite",
    "--replica-parallel-workers=0", "--performance-schema-digests-size=0", "--performance-schema-error-size=0",
    "--max-allowed-packet=1G", "--character-set-server=utf8mb4", "--collation-server=utf8mb4_0900_ai_ci",
    "--restrict-fk-on-non-standard-key=OFF",
)  # fmt: skip
READ_LINKED = """SELECT constraint_schema, unique_constraint_schema FROM information_schema.referential_constraints
    WHERE BINARY constraint_schema <> BINARY unique_constraint_schema"""
READ_REPLAY = """SELECT service_state, last_error_message FROM performance_schema.replication_applier_status_by_worker
    WHERE channel_name = ''"""


def remove_scratch() -> None:
    with suppress(ToolFailed):  # it is not running
        run_program(["systemctl", "stop", UNIT], "scratch")
    shutil.rmtree(FOLDER, ignore_errors=True)


def create_folder() -> None:
    remove_scratch()
    FOLDER.mkdir(mode=0o700)
    shutil.chown(FOLDER, "mysql", "mysql")
    INCOMPLETE.touch()


@contextmanager
def claim_scratch() -> Iterator[None]:
    """Reserve the temporary server, after stopping a restore test. Raises ToolFailed if another restore keeps it."""
    deadline = time.monotonic() + CLAIM_WAIT_S
    while time.monotonic() < deadline:
        with try_lock(CLAIMED) as is_held:
            if is_held:
                with hold_lock(IN_USE):
                    yield
                return
        time.sleep(0.2)
    raise ToolFailed("busy", "another restore or load is running")


def is_claimed() -> bool:
    with try_lock(CLAIMED) as is_free:
        return not is_free


def start_scratch(settings: Settings, *options: str) -> None:
    """Start the server on SCRATCH_DATA. It cannot see the live server's files, and its data goes when it stops."""
    properties = (
        *("User=mysql", "Nice=10", "OOMScoreAdjust=500", "NoNewPrivileges=yes", "PrivateTmp=yes", "KillSignal=SIGKILL"),
        f"InaccessiblePaths={DATA} {SOCKET.parent} -{DIVERGED} /etc/govcloud",
        f"ExecStopPost=/bin/rm -rf {FOLDER}",
    )
    own = (f"--basedir={PROGRAM}", f"--datadir={SCRATCH_DATA}", f"--socket={SCRATCH_SOCKET}", f"--tmpdir={FOLDER}")
    argv = build_command(
        "mysqld", *own, f"--lower-case-table-names={settings.lower_case_table_names}", *OPTIONS, *options
    )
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
    """Remove what a killed command had begun to restore, and a temporary server that has been idle for KEEP_S."""
    with try_lock(IN_USE) as is_free, suppress(FileNotFoundError):
        if is_free and (INCOMPLETE.exists() or (time.time() - FOLDER.stat().st_mtime > KEEP_S and not _has_clients())):
            remove_scratch()


def _has_clients() -> bool:
    with suppress(pymysql.Error), Server(SCRATCH_SOCKET, 30) as server:
        return len(server.run("SHOW PROCESSLIST")) > 1
    return False


def restore_time(settings: Settings, snapshots: Sequence[Snapshot], at: float, others: Collection[str] = ()) -> str:
    """Start the temporary server with the data of the Unix time `at`, and return the name of the copy that it used.

    It lacks those of the databases `others` on which the rest cannot depend.
    """
    label, plan = prepare_replay(settings, snapshots, at, lambda _group, _number, committed: committed <= at, others)
    with Server(SCRATCH_SOCKET) as server:
        # The rows that a foreign key's cascade changes are not logged.
        linked = {name for pair in server.run(READ_LINKED) for name in pair}
        if server.run("XA RECOVER"):  # it could lock their tables
            plan.unnamed.clear()
        if skipped := [quote(name) for name in plan.unnamed - linked]:
            server.run(f"CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB = ({', '.join(skipped)}) FOR CHANNEL ''")
        replay_logs(plan.last, plan.transactions)
        for name in skipped:  # after --keep, their outdated rows would pass for restored ones
            server.run(f"DROP DATABASE IF EXISTS {name}")
    shutil.rmtree(RELAY_LOG.parent)
    return label


@contextmanager
def fill_scratch() -> Iterator[None]:
    """Claim the temporary server for a block that creates it. It stays only if the block succeeds."""
    with claim_scratch():
        try:
            yield
        except BaseException:
            remove_scratch()
            raise
        INCOMPLETE.unlink()


def prepare_replay(
    settings: Settings,
    snapshots: Sequence[Snapshot],
    at: float,
    is_wanted: Callable[[str, int, float], bool],
    others: Collection[str] = (),
) -> tuple[str, ReplayPlan]:
    """Start the temporary server on a copy from before `at`. Return its name, and the wanted part of the logs."""
    if (chosen := choose_snapshots(snapshots, at)) is None:
        raise ToolFailed("time", "no backup covers this time")
    create_folder()
    require_room(chosen[0].size)
    repository, files, download = Repository(settings), list[Path](), RELAY_LOG.with_name("download")
    with track_download(chosen[0].size):
        repository.run("restore", "--no-lock", chosen[0].id, f"--target={SCRATCH_DATA}")
    for logs in chosen[1:]:  # they may overlap, because the server skips a transaction that it has
        for path in download_logs(repository, logs, chosen[0], download):
            files.append(path.rename(RELAY_LOG.with_suffix(f".{len(files) + 1:06}")))
    plan = truncate_logs(files, is_wanted, others)
    for path in files[len(plan.files) :]:
        path.unlink()
    RELAY_LOG.with_suffix(".index").write_text("".join(f"{path}\n" for path in plan.files), encoding="utf-8")
    run_program(["chown", "--recursive", "mysql:", str(FOLDER)], "scratch")
    start_scratch(settings, f"--relay-log={RELAY_LOG}", build_engine_option(SCRATCH_DATA))
    with Server(SCRATCH_SOCKET) as server:
        server.run("ALTER INSTANCE DISABLE INNODB REDO_LOG")  # this server never restarts
        restore_other_engines(server, SCRATCH_DATA)
        server.run(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4 FOR CHANNEL ''",
            str(files[0]),
        )
    return chosen[0].id[:8], plan


def replay_logs(last: str, transactions: int) -> None:
    """Apply the logs up to a GTID as if a source had sent them, which is many times faster than mysqlbinlog's SQL."""
    is_applied = "SELECT GTID_SUBSET(%s, @@gtid_executed)"
    with Server(SCRATCH_SOCKET) as server, track_phase("replay", transactions) as phase:
        if server.read_value(is_applied, last):
            return
        before = count_gtids(server.read_value("SELECT @@gtid_executed"))
        server.run("START REPLICA SQL_THREAD UNTIL SQL_AFTER_GTIDS = %s FOR CHANNEL ''", last)
        while server.read_value("SELECT WAIT_FOR_EXECUTED_GTID_SET(%s, 1)", last):
            phase.done = count_gtids(server.read_value("SELECT @@gtid_executed")) - before
            ((state, error),) = server.run(READ_REPLAY)
            if state != "ON" and not server.read_value(is_applied, last):
                raise ToolFailed("replay", f"the binary logs cannot be applied: {error[:300]}")
        server.run("STOP REPLICA FOR CHANNEL ''")
