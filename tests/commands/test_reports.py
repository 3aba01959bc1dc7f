"""`govcloud report`: what a person and a script are told of a drill."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from dr_drills.evidence.journal.file import HEAD, JOURNAL
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.head_replicator import put_head
from dr_drills.evidence.journal.heads import read_head
from tests.dr_drills.evidence.report.folders import good_run
from tests.dr_drills.evidence.report.runs import measured

pytestmark = pytest.mark.slow

RUN = "site-network-loss-20261122T020000Z"


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    return good_run(tmp_path / "stacks" / "quanzhou" / "drills" / RUN)


def test_show_of_a_run_by_its_id_tells_verdict_and_page(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The id is enough; the tables are on stdout, the way to the page beside them."""
    assert run_cli(cli.app, ["report", "show", RUN]) == 0
    told = capsys.readouterr()
    assert f"{RUN}: pass" in told.out
    assert "await-lease" in told.out
    assert str(run / "report.html") in told.err


def test_show_as_json_is_the_document(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """One document with the verdict of a failed run, and its exit code."""
    bad = good_run(run.parent / "bad", ledger={**measured()["ledger"], "lost": 1})

    assert run_cli(cli.app, ["report", "show", str(bad), "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["verdict"] == "fail"


def test_show_with_html_writes_the_page_there(run: Path, tmp_path: Path) -> None:
    """The page can be made again from the journal, anywhere."""
    assert run_cli(cli.app, ["report", "show", str(run), "--html", str(tmp_path / "page.html")]) == 0
    assert (tmp_path / "page.html").read_text(encoding="utf-8").startswith("<!doctype html>")


@pytest.mark.parametrize("name", ["none", "../drills", "*"])
def test_show_of_an_unknown_run_ends_with_3(name: str, run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Only a name that is a run's finds one."""
    assert run_cli(cli.app, ["report", "show", name]) == 3
    assert "no such run" in capsys.readouterr().err


def test_verify_of_an_untouched_run_ends_with_0(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The folder and the journal alone, with a head that somebody else has kept."""
    kept = str(shutil.copy(run / HEAD, run.parent / "kept.json"))
    assert run_cli(cli.app, ["report", "verify", str(run), "--head", kept]) == 0
    assert run_cli(cli.app, ["report", "verify", str(run / JOURNAL), "--head", kept]) == 0
    assert capsys.readouterr().out.count("whole and unchanged") == 2


def test_verify_of_a_changed_run_ends_with_1_and_its_line(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Which line it is, on the terminal and in the document."""
    changed = (run / JOURNAL).read_bytes().replace(b"chen.jing", b"wang.fang")
    (run / JOURNAL).write_bytes(changed)

    assert run_cli(cli.app, ["report", "verify", str(run)]) == 1
    assert "line 4 was changed" in capsys.readouterr().out
    assert run_cli(cli.app, ["report", "verify", str(run), "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["findings"][0]["line"] == 4


def test_verify_without_a_head_from_elsewhere_ends_with_5(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Unknown is not whole, and the head beside the journal is nobody else's; the way to know is told."""
    assert run_cli(cli.app, ["report", "verify", str(run)]) == 5
    assert "--head" in capsys.readouterr().err
    assert run_cli(cli.app, ["report", "verify", str(run), "--head", str(run / HEAD)]) == 5
    (run / HEAD).unlink()
    assert run_cli(cli.app, ["report", "verify", str(run)]) == 5


def test_verify_with_heads_of_a_folder_asks_it(run: Path, tmp_path: Path) -> None:
    """What the supervising party has decides; a place that never heard of the run says no, and one that is none is told."""
    (tmp_path / "mail").mkdir()
    words = ["report", "verify", str(run), "--head-from"]
    assert run_cli(cli.app, [*words, f"file://{tmp_path}/mail"]) == 1
    head = read_head(run / HEAD)
    assert head
    assert put_head(HeadArchive(f"file://{tmp_path}/mail", "quanzhou"), head) is None
    assert run_cli(cli.app, [*words, f"file://{tmp_path}/mail"]) == 0
    assert run_cli(cli.app, [*words, "mail"]) == 2
