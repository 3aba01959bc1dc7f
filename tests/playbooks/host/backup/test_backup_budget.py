"""The budget of a real repository and the backups that run within it."""

from collections.abc import Iterator

import pytest

from playbooks.host.backup import backup_budget
from playbooks.host.backup.backup_archive import find_last_segment_before_gap, list_last_batch
from playbooks.host.backup.backup_report import list_due_backups
from playbooks.host.backup.backup_run import OVER_BUDGET
from playbooks.host.backup.backup_state import due_record_name, write_state
from playbooks.host.backup.restore_process import count_bytes
from tests.playbooks.host.backup.backup_site import BackupSite, backup_site
from topology.derived import backup_space

AMPLE = 1 << 40


@pytest.fixture
def site() -> Iterator[BackupSite]:
    with backup_site() as site:
        site.run("mkdir", site.folder / "state")
        yield site


def call(site: BackupSite, script: str, budget: int = AMPLE):
    """Run the host's programs with a budget in bytes."""
    return site.python(f"""
from playbooks.host.backup import backup_budget, backup_run, backup_state
backup_state.STATE = Path("{site.folder}/state")
backup_budget.compute_budget = lambda *_: {budget}
backup_run.FAILOVER_SECONDS = 0
{script}
""")


def back_up(site: BackupSite, kind: str, budget: int = AMPLE) -> int:
    return call(site, f"result = backup_run.main('db', '{kind}', '0')", budget)


def list_kinds(site: BackupSite) -> list[str]:
    return [backup["type"] for backup in site.backups()]


@pytest.mark.parametrize(("available", "budget"), [(1000, 750), (500, 400), (60, 50)])
def test_budget_leaves_space_for_uploads(available: int, budget: int) -> None:
    """On an empty volume, beside many objects, and on one that objects have filled. validate assumes the same share."""
    assert backup_budget.compute_budget(1000, available) == budget
    assert backup_budget.BUDGET_PERCENT == backup_space.BUDGET_PERCENT


def test_failed_backup_is_repeated_with_growing_pauses(tmp_path, monkeypatch) -> None:
    """Nothing is due without a request."""
    monkeypatch.setattr("playbooks.host.backup.backup_state.STATE", tmp_path)
    pauses = [dict(list_due_backups("db"))]
    for attempts in (1, 2, 500):
        write_state(due_record_name("db", "full"), {"attempts": attempts})
        pauses.append(dict(list_due_backups("db")))

    assert pauses == [{}, {"full": 100}, {"full": 200}, {"full": 3600}]


def test_batch_with_a_hole_ends_before_it(tmp_path) -> None:
    """Segments that overtook a missing one cannot be replayed."""
    names = [f"00000001{number >> 8:08X}{number & 255:08X}" for number in (1, 255, 256, 258)]
    for name in names:
        (tmp_path / "15-1" / name[:16]).mkdir(parents=True, exist_ok=True)
        (tmp_path / "15-1" / name[:16] / f"{name}-abc.zst").touch()

    assert find_last_segment_before_gap(list_last_batch([tmp_path], names[-1])) == names[2]


@pytest.mark.slow
def test_failed_full_backup_is_made_by_the_next_run(site: BackupSite) -> None:
    """A differential backup does not replace it, and a failover in the middle only restarts it."""
    site.pgbackrest("backup", "--type=full")
    site.pgbackrest("stop")
    assert back_up(site, "full") != 0
    site.pgbackrest("start")
    promote = f"""
starts, start = [], backup_run.start
def start_and_promote(words, **options):
    starts.append(words)
    next(Path("{site.repository}/archive/db").glob("*-1")).joinpath("00000009.history").touch()
    return start(["sleep", "600"] if len(starts) == 1 else words, **options)
backup_run.start = start_and_promote
result = [backup_run.main("db", "diff", "0"), len(starts)]
"""

    assert call(site, promote) == [0, 2]

    assert list_kinds(site)[-2:] == ["full", "full"]
    assert not list(site.folder.glob("state/*.due"))
    next(site.repository.rglob("00000009.history")).unlink()


@pytest.mark.slow
def test_old_differentials_expire_unless_they_follow_a_gap(site: BackupSite) -> None:
    """The times after a gap in the archive can only be restored from the next backup."""
    site.pgbackrest("backup", "--type=full")
    site.pgbackrest("backup", "--type=diff")
    site.sql("SELECT txid_current()")
    lost = site.sql("SELECT pg_walfile_name(pg_switch_wal())")
    site.pgbackrest("backup", "--type=diff")
    site.pgbackrest("backup", "--type=diff")
    next(site.repository.rglob(f"{lost}-*")).unlink()
    *_, first, after_gap, last = (backup["label"] for backup in site.backups())

    assert back_up(site, "diff") == 0

    labels = [backup["label"] for backup in site.backups()]
    assert first not in labels
    assert labels[-3:-1] == [after_gap, last]


@pytest.mark.slow
def test_repository_over_budget_frees_itself_and_then_refuses(site: BackupSite) -> None:
    """It keeps a declared window and its newest full backup, still serves restores, and resumes when it has space."""
    for _ in range(2):
        site.pgbackrest("backup", "--type=full")
    used, settings = count_bytes(site.repository), site.settings.read_text()
    site.settings.write_text(f"{settings}repo1-retention-full-type=time\nrepo1-retention-full=35\n")
    call(site, "backup_budget.main()", 1)
    assert list_kinds(site).count("full") == 2
    site.settings.write_text(settings)

    assert back_up(site, "full", 1) != 0

    assert list_kinds(site).count("full") == 1
    assert count_bytes(site.repository) < used * 0.8
    with pytest.raises(AssertionError, match="stop file"):
        site.pgbackrest("archive-push", str(next(site.data.glob("pg_wal/0*"))))
    site.pgbackrest("restore", f"--pg1-path={site.folder}/copy")
    assert back_up(site, "full") == 0


def add_incompressible_rows(site: BackupSite) -> None:
    """Add about 2 MB, after compression, to the next backup and to the WAL."""
    site.sql("CREATE TABLE noise AS SELECT sha512(int4send(n)) FROM generate_series(1, 30000) n")


@pytest.mark.slow
def test_differential_is_estimated_only_from_one_since_the_last_full_backup(site: BackupSite) -> None:
    """A large differential of an earlier full backup must not expire that backup for a nearly empty one."""
    site.pgbackrest("backup", "--type=full")
    add_incompressible_rows(site)
    site.pgbackrest("backup", "--type=diff")
    spare = site.backups()[-1]["info"]["repository"]["delta"] // 2
    assert back_up(site, "diff", count_bytes(site.repository) + spare) == OVER_BUDGET
    site.pgbackrest("backup", "--type=full")

    assert back_up(site, "diff", int((count_bytes(site.repository) + spare) / backup_budget.HIGH_WATER)) == 0

    assert list_kinds(site) == ["full", "diff", "full", "diff"]
