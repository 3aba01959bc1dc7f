"""Tests of `govcloud report`, as text and as JSON."""

import json
import shutil
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from dr_drills.evidence.journal.file import HEAD
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.head_replicator import put_head
from dr_drills.evidence.journal.heads import read_head
from dr_drills.evidence.journal.local import JOURNAL
from tests.dr_drills.city import QUANZHOU
from tests.dr_drills.evidence.report.folders import good_run
from tests.dr_drills.evidence.report.runs import measured

pytestmark = pytest.mark.slow

RUN = "site-network-loss-20261122T020000Z"


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    return good_run(tmp_path / "stacks" / "quanzhou" / "drills" / RUN)


def test_show_by_run_id_prints_verdict_and_page(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The tables go to stdout, and the path of the HTML page is printed too."""
    assert run_cli(cli.app, ["report", "show", RUN]) == 0
    output = capsys.readouterr()
    assert f"{RUN}: pass" in output.out
    assert "await-lease" in output.out
    assert str(run / "report.html") in output.err


def test_show_as_json_is_the_document(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The document has the verdict and exit code of a failed run."""
    bad = good_run(run.parent / "bad", ledger={**measured()["ledger"], "lost": 1})

    assert run_cli(cli.app, ["report", "show", str(bad), "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["verdict"] == "fail"


def test_show_with_html_writes_the_page_there(run: Path, tmp_path: Path) -> None:
    """The page can be regenerated from the journal at any path."""
    assert run_cli(cli.app, ["report", "show", str(run), "--output", str(tmp_path / "page.html")]) == 0
    assert (tmp_path / "page.html").read_text(encoding="utf-8").startswith("<!doctype html>")


@pytest.mark.parametrize("name", ["none", "../drills", "*"])
def test_show_of_unknown_run_exits_3(name: str, run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Only the name of an existing run is accepted."""
    assert run_cli(cli.app, ["report", "show", name]) == 3
    assert "run not found" in capsys.readouterr().err


def test_verify_of_unmodified_run_exits_0(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The folder or the journal alone verifies against an independently stored head hash."""
    kept = str(shutil.copy(run / HEAD, run.parent / "kept.json"))
    assert run_cli(cli.app, ["report", "verify", str(run), "--head", kept]) == 0
    assert run_cli(cli.app, ["report", "verify", str(run / JOURNAL), "--head", kept]) == 0
    assert capsys.readouterr().out.count("and unmodified") == 2


def test_verify_of_modified_run_exits_1_with_the_line(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Both the text and the document name the modified line."""
    changed = (run / JOURNAL).read_bytes().replace(b"chen.jing", b"wang.fang")
    (run / JOURNAL).write_bytes(changed)

    assert run_cli(cli.app, ["report", "verify", str(run)]) == 1
    assert "line 4 was changed" in capsys.readouterr().out
    assert run_cli(cli.app, ["report", "verify", str(run), "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["findings"][0]["line"] == 4


def test_verify_without_independent_head_exits_5(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The head stored beside the journal proves nothing, so the result is unknown and a fix is suggested."""
    assert run_cli(cli.app, ["report", "verify", str(run)]) == 5
    assert "--head" in capsys.readouterr().err
    assert run_cli(cli.app, ["report", "verify", str(run), "--head", str(run / HEAD)]) == 5
    (run / HEAD).unlink()
    assert run_cli(cli.app, ["report", "verify", str(run)]) == 5


def test_verify_reads_the_head_from_a_folder(run: Path, tmp_path: Path) -> None:
    """The supervisor's copy decides; a folder without the run fails, and an invalid location is reported."""
    (tmp_path / "mail").mkdir()
    argv = ["report", "verify", str(run), "--head-from"]
    assert run_cli(cli.app, [*argv, f"file://{tmp_path}/mail"]) == 1
    head = read_head(run / HEAD)
    assert head
    assert put_head(HeadArchive(f"file://{tmp_path}/mail", "quanzhou"), head) is None
    assert run_cli(cli.app, [*argv, f"file://{tmp_path}/mail"]) == 0
    assert run_cli(cli.app, [*argv, "mail"]) == 2


def test_history_shows_times_in_the_clouds_zone(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The drill began at 02:00 UTC."""
    assert run_cli(cli.app, ["drill", "history", str(QUANZHOU)]) == 0
    assert "2026-11-22 10:00:00 UTC+08:00" in capsys.readouterr().out
