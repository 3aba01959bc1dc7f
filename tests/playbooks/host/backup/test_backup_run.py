"""When backups are requested, delayed and stopped, with shell commands in place of pgBackRest."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from playbooks.host.backup import backup_budget, backup_run
from playbooks.host.backup.backup_budget import Backup, Repository, Usage
from playbooks.host.backup.backup_state import due_record_name, read_state
from playbooks.host.backup.restore_process import count_bytes, start

MB = 1 << 20


class FakeRepository(Repository):
    """A repository with a budget of 10 MB, whose full backups exist only as their sizes in MB."""

    def __init__(self, home: Path) -> None:
        self.home, self.days, self.fulls = home, {"db": 0}, [3.0]

    def measure(self) -> Usage:
        return Usage(int(sum(self.fulls) * MB) + count_bytes(self.home), 10 * MB)

    def list_backups(self, stanza: str) -> list[Backup]:
        full = {"type": "full", "label": stanza, "error": False, "timestamp": {"stop": 0}}
        return [full | {"info": {"repository": {"delta": int(size * MB)}}} for size in self.fulls]

    def find_redundant(self, *_: object, **__: object) -> list[str]:
        return []

    def _expire(self, *_: object, **__: object) -> bool:
        del self.fulls[0]
        return True


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeRepository:
    repository = FakeRepository(tmp_path / "repository")
    monkeypatch.setattr("playbooks.host.backup.backup_state.STATE", tmp_path)
    monkeypatch.setattr(backup_budget, "run", lambda argv: pytest.fail(f"unexpected command: {argv}"))
    for module in (backup_budget, backup_run):
        monkeypatch.setattr(module, "Repository", lambda: repository)
    for name in ("WATCH_SECONDS", "BUDGET_SECONDS", "LOCK_POLL_SECONDS", "FAILOVER_SECONDS"):
        monkeypatch.setattr(backup_run, name, 0.02)
    return repository


def script_attempts(monkeypatch: pytest.MonkeyPatch, *scripts: str) -> list[subprocess.Popen[str]]:
    """Run one script for each backup attempt, and return the list that collects their processes."""
    processes: list[subprocess.Popen[str]] = []

    def start_next(_: object, **options: object) -> subprocess.Popen[str]:
        processes.append(start(["sh", "-c", scripts[len(processes)]], **options))
        return processes[-1]

    monkeypatch.setattr(backup_run, "start", start_next)
    return processes


@pytest.mark.usefixtures("repository")
@pytest.mark.parametrize(
    ("refusal", "code", "attempts"),
    [
        ("exit 50", 0, 3),
        ("echo 'WARN: unable to check pg1: [LockAcquireError]'; exit 56", 0, 3),
        ("echo 'WARN: unable to check pg1: [DbConnectError]'; exit 56", 56, 1),
    ],
)
def test_backup_waits_only_for_another_backups_lock(monkeypatch, refusal: str, code: int, attempts: int) -> None:
    """A lock on the database host has the same exit code as a cluster without a primary."""
    processes = script_attempts(monkeypatch, refusal, refusal, "true")

    assert backup_run.main("db", "full", "0") == code
    assert len(processes) == attempts


@pytest.mark.usefixtures("repository")
def test_aborted_backup_that_does_not_exit_is_stopped_and_reported(monkeypatch, capsys) -> None:
    """The lines are those of pgBackRest 2.45 after one of its four workers was killed."""
    error = "[039]: client state is 'data-get' but expected 'idle'"
    end = "P00   INFO: backup command end: aborted with exception [039]"
    processes = script_attempts(monkeypatch, f'echo "P00  ERROR: {error}"; sleep 0.1; echo "{end}"; exec sleep 10')

    assert backup_run.main("db", "full", "0") == 39

    assert processes[0].returncode == -signal.SIGKILL
    assert read_state(due_record_name("db", "full")) == {"attempts": 1, "failures": 1}
    assert error in capsys.readouterr().out


@pytest.mark.usefixtures("repository")
def test_completed_backup_is_left_to_expire_old_backups(monkeypatch) -> None:
    """The same process runs the expire command after it has logged the end of the backup."""
    processes = script_attempts(monkeypatch, "echo 'INFO: backup command end: completed successfully'; sleep 0.2")

    assert backup_run.main("db", "full", "0") == 0
    assert processes[0].returncode == 0


def test_backup_that_outgrows_the_budget_is_stopped_and_gets_space(repository: FakeRepository, monkeypatch) -> None:
    """Without that space, an underestimated backup would be stopped at the same point on every retry."""
    repository.fulls = [4, 3]
    unfinished = repository.home / "backup/db/20260101-013000F_20260102-023000D"
    unfinished.mkdir(parents=True)
    processes = script_attempts(monkeypatch, f"head -c {4 * MB} /dev/urandom >{unfinished}/bundle; exec sleep 60")

    assert backup_run.main("db", "diff", "0") == backup_run.OVER_BUDGET

    assert processes[0].returncode == -signal.SIGKILL
    assert not unfinished.exists()
    assert read_state(due_record_name("db", "diff")) == {"attempts": 1, "failures": 1}
    assert repository.fulls == [3]


@pytest.mark.parametrize(
    ("fulls", "wal_mb", "days", "requested"),
    [
        pytest.param([2], 5.5, 0, True, id="WAL fills the budget"),
        pytest.param([2], 4, 0, False, id="enough space"),
        pytest.param([2], 6.5, 0, False, id="no longer fits"),
        pytest.param([2], 5.5, 35, False, id="declared window keeps the WAL"),
        pytest.param([2, 2], 3.5, 0, False, id="older backup can expire"),
        pytest.param([4], 1.5, 0, False, id="little WAL to free"),
    ],
)
def test_early_full_backup_is_requested_only_if_it_frees_wal(
    repository: FakeRepository, fulls: list[float], wal_mb: float, days: int, *, requested: bool
) -> None:
    """WAL can expire only with the full backup that precedes it."""
    repository.fulls, repository.days = list(fulls), {"db": days}
    (archive := repository.home / "archive/db").mkdir(parents=True)
    (archive / "segments").write_bytes(os.urandom(int(wal_mb * MB)))

    backup_budget.main()

    assert (read_state(due_record_name("db", "full")) is not None) == requested
