"""How a restored backup is compared with the primary, and how differences are reported."""

import io
import json
import subprocess
from pathlib import Path

import pytest

from playbooks.host.backup import restore_check
from playbooks.host.backup.restore_check import (
    ScratchServer,
    build_checksum_query,
    build_mark_script,
    list_differences,
    parse_checksums,
)
from playbooks.host.backup.restore_process import run
from playbooks.host.backup.restore_reader import TableReader
from playbooks.host.calls import Failed

READER = TableReader("reader", "pg_temp", {})
SUMS: restore_check.Checksums = {"public.a": [3, "x"], "public.b": [0, "y"]}


def test_equal_checksums_have_no_differences() -> None:
    """Identical tables produce no report line."""
    assert list_differences(SUMS, dict(SUMS)) == []


@pytest.mark.parametrize(
    ("found", "line"),
    [
        ({"public.a": [3, "x"]}, "public.b is missing"),
        (SUMS | {"public.c": [1, "z"]}, "public.c is new"),
        (SUMS | {"public.a": [2, "w"]}, "public.a had 3 rows, has 2"),
        (SUMS | {"public.a": [3, "w"]}, "public.a has 3 rows, but not the same ones"),
    ],
)
def test_difference_in_one_table_is_reported(found: restore_check.Checksums, line: str) -> None:
    """A table that is missing, new, shorter or merely changed fails the test of a backup."""
    assert list_differences(SUMS, found) == [line]


def test_mark_script_releases_locks_before_checksumming() -> None:
    """Writers wait for the point alone, and the snapshot is taken before the locks are given back."""
    lines = build_mark_script(READER, ["public.a", "public.b"], "restore-check-1-1").splitlines()
    locked, made, freed = (
        next(n for n, line in enumerate(lines) if line.startswith(word))
        for word in ("LOCK TABLE public.a, public.b IN SHARE MODE", "SELECT pg_create_restore_point", "ROLLBACK TO")
    )

    assert lines[0] == "BEGIN ISOLATION LEVEL REPEATABLE READ;"
    assert locked < made < freed < "\n".join(lines[:]).count("\n")
    assert all("md5" not in line for line in lines[: freed + 1])
    assert lines[-1] == "COMMIT;"


def test_checksum_query_keeps_a_quoted_table_name() -> None:
    """A name with quotes and spaces stays one name."""
    assert build_checksum_query(READER, 'public."odd name"').count('"odd name"') == 2


def test_checksum_parser_skips_other_lines() -> None:
    """Other output of psql is not mistaken for a table."""
    assert parse_checksums('f\n["public.a", 3, "x"]\n\n["public.b", 0, "y"]\n') == SUMS


def test_failing_program_raises_its_error_output() -> None:
    """The operator sees the program's own message."""
    with pytest.raises(Failed, match="no such thing"):
        run(["sh", "-c", "echo no such thing >&2; exit 3"])


def test_run_of_an_endless_program_ends() -> None:
    """It is killed at the timeout."""
    with pytest.raises(Failed, match="did not end"):
        run(["sleep", "60"], seconds=0.05)


def answer_info(monkeypatch: pytest.MonkeyPatch, backups: list[dict[str, object]]) -> None:
    def say(words: list[str | Path], text: str = "", seconds: float = 3600) -> str:
        return json.dumps([{"name": "db", "backup": backups}])

    monkeypatch.setattr(restore_check, "run", say)


def test_missing_backup_error_names_the_backup_unit(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """A cluster without a backup is an error with a next step, not a success."""
    answer_info(monkeypatch, [])

    with pytest.raises(Failed, match="govcloud-backup-full@db"):
        ScratchServer(tmp_path / "db", "db", tmp_path).check_space()


def test_too_little_space_is_refused_before_writing(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The disk of the repository is not filled by a test."""
    answer_info(monkeypatch, [{"label": "1F", "info": {"size": 1 << 60}}])

    with pytest.raises(Failed, match="MB free"):
        ScratchServer(tmp_path / "db", "db", tmp_path).check_space()
    assert not (tmp_path / "db").exists()


def test_clear_after_a_killed_run_leaves_nothing(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """What a killed test left is stopped and removed by the next."""
    stopped: list[object] = []
    (tmp_path / "db/data").mkdir(parents=True)
    (tmp_path / "db/data/postmaster.pid").write_text("1")
    monkeypatch.setattr(subprocess, "run", lambda words, **_: stopped.append(words[-1]))

    ScratchServer(tmp_path / "db", "db", tmp_path).clear()

    assert stopped == ["stop"]
    assert not (tmp_path / "db").exists()


def test_restore_subcommand_passes_its_arguments_on(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The command line that restore.yml builds reaches the restore with the stanza, repository and folder."""
    calls: list[tuple[object, ...]] = []

    def restore(*arguments: object) -> dict[str, object]:
        calls.append(arguments)
        return {"differences": []}

    monkeypatch.setattr(restore_check, "restore", restore)
    monkeypatch.setattr("sys.argv", ["restore_check.py", "restore", "db", str(tmp_path / "repository"), str(tmp_path)])
    monkeypatch.setattr("sys.stdin", io.StringIO("{}"))

    assert restore_check.main() == 0
    assert calls == [("db", tmp_path / "repository", tmp_path, {})]
