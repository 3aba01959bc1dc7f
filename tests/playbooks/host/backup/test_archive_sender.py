"""The WAL queues between archive_command and the repositories."""

import subprocess
from pathlib import Path

import pytest

from health.probes.exporter import parse_host_metrics
from playbooks.host.backup import archive_sender
from playbooks.host.backup.archive_sender import (
    CONFLICT,
    WalLossCounters,
    format_queue_metrics,
    list_queued,
    parse_size,
    send_oldest_batch,
    trim_queue,
)
from tests.playbooks.host.backup.backup_site import backup_site

NAMES = ["00000002.history", "000000020000000000000001", "000000020000000000000002"]


@pytest.fixture
def queue(tmp_path: Path) -> Path:
    (tmp_path / "repositories").write_text("near far\n")
    script = Path(archive_sender.__file__).with_name("pgbackrest-archive.sh")
    for name in (*NAMES, NAMES[-1]):
        (tmp_path / name).write_bytes(b"x" * 8192)
        subprocess.run(["sh", script, name, "queue", "repositories"], cwd=tmp_path, check=True, timeout=30)
    return tmp_path / "queue"


@pytest.fixture
def losses(tmp_path: Path) -> WalLossCounters:
    return WalLossCounters(tmp_path / "losses.json")


def read_losses(queue: Path) -> set[tuple[str, str]]:
    """Return what status learns from a sender that was restarted."""
    page = "node_time_seconds 1\n" + WalLossCounters(queue.with_name("losses.json")).format_metrics("far")
    return set(parse_host_metrics(page, 1).lost_wal)


def test_unreachable_repository_blocks_only_its_own_queue(queue: Path, losses: WalLossCounters) -> None:
    """The other one gets everything, in order; status sees which one waits."""
    sent = []

    assert not send_oldest_batch(queue / "far", queue, lambda files: dict.fromkeys(files, 103), losses)
    for _ in range(2):
        assert send_oldest_batch(
            queue / "near", queue, lambda files: sent.append([f.name for f in files]) or dict.fromkeys(files, 0), losses
        )

    assert sent == [NAMES[:1], NAMES[1:]]
    assert [file.name for file in list_queued(queue / "far")] == NAMES
    now = queue.stat().st_mtime + 400
    page = (
        f"node_time_seconds {now}\n"
        + format_queue_metrics(queue / "near", now)
        + format_queue_metrics(queue / "far", now)
    )
    assert parse_host_metrics(page, now).queued == pytest.approx({"near": 0, "far": 400}, abs=60)


def test_conflicting_file_is_kept_and_counted(queue: Path, losses: WalLossCounters) -> None:
    """Two histories may have used the same name."""
    assert send_oldest_batch(queue / "far", queue, lambda files: dict.fromkeys(files, CONFLICT), losses)

    assert sorted(file.name for file in (queue / "far").iterdir()) == [*NAMES[1:], f"conflict-{NAMES[0]}"]
    assert read_losses(queue) == {("far", "conflict")}


@pytest.mark.parametrize(
    ("name", "is_lost"),
    [
        ("00000005000000000000000E", True),
        ("00000005000000000000000F", False),
        ("000000050000000000000010", False),
        ("000000060000000000000043", True),
        ("000000070000000000000044", True),
        ("000000070000000000000045.partial", False),
        ("00000006.history", True),
    ],
)
def test_conflict_is_a_loss_only_if_a_restore_reads_the_file(
    tmp_path: Path, losses: WalLossCounters, name: str, *, is_lost: bool
) -> None:
    """After a failback, the new primary archives its own version of the segment in which the old primary was lost."""
    folder, wal = tmp_path / "far", tmp_path / "data/pg_wal"
    folder.mkdir()
    wal.mkdir(parents=True)
    (folder / name).touch()
    (wal / "00000006.history").write_text("5\t0/F1294E0\tno recovery target specified\n")
    (wal / "00000007.history").write_text("5\t0/F1294E0\tno recovery target specified\n\n6\t0/440000A0\tpromoted\n")

    assert send_oldest_batch(folder, wal.parent, lambda files: dict.fromkeys(files, CONFLICT), losses)

    assert [file.name for file in folder.iterdir()] == [f"conflict-{name}"] * is_lost
    assert read_losses(folder) == ({("far", "conflict")} if is_lost else set())


@pytest.mark.parametrize(
    ("limit", "left", "lost"), [("16GiB", NAMES, set()), ("16KB", NAMES[::2], {("far", "dropped")})]
)
def test_full_queue_drops_its_oldest_segments(
    queue: Path, losses: WalLossCounters, limit: str, left: list[str], lost
) -> None:
    """History files stay: later restores need them."""
    trim_queue(queue / "far", parse_size(limit), 1 << 40, losses)

    assert [file.name for file in list_queued(queue / "far")] == left
    assert read_losses(queue) == lost


@pytest.mark.slow
def test_batch_reaches_a_real_repository_file_by_file() -> None:
    """Nothing leaves the queue while the repository refuses, and a conflict does not hold up the other files."""
    with backup_site() as site:
        queue = site.folder / "queue"
        site.run("mkdir", queue)
        site.sql(f"ALTER SYSTEM SET archive_command = 'cp %p {queue}'")
        site.sql("SELECT pg_reload_conf()")
        site.sql(*["SELECT pg_sleep(0.2), txid_current()", "SELECT pg_switch_wal()"] * 3)
        site.stop()
        first, *others = sorted(queue.iterdir())
        site.pgbackrest("archive-push", str(first))
        with first.open("ab") as file:
            file.truncate(1 << 20)
        send = f"""
from playbooks.host.backup import archive_sender as sender
sender.WORK = Path("{site.folder}/work")
data, losses = Path("{site.data}"), sender.WalLossCounters(Path("{site.folder}/losses.json"))
push = lambda files: sender.push_batch(files, data, 2, ["--stanza=db"])
result = sender.send_oldest_batch(Path("{queue}"), data, push, losses)
"""
        site.repository.chmod(0)
        assert site.python(send, as_root=True) is False
        assert sorted(queue.iterdir()) == [first, *others]
        site.repository.chmod(0o750)

        assert site.python(send, as_root=True) is True

        assert [file.name for file in queue.iterdir()] == [f"conflict-{first.name}"]
        assert {file.name for file in others} < {file.name[:24] for file in site.repository.rglob("*.zst")}
