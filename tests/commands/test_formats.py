"""`--format` and `--to` of `validate` and `assess`: one answer, the same in every format."""

from __future__ import annotations

import json
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

import cli
from commands.formats import FORMAT_BY_EXTENSION, FORMATS
from commands.options import Format
from commands.registration import run_cli
from tests.topology.town import BAD, town

PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.chdir(tmp_path)


def severe(file: Path) -> int:
    """Return how many errors a file of any format tells of."""
    text = file.read_text(encoding="utf-8")
    match FORMAT_BY_EXTENSION[file.suffix]:
        case Format.SARIF:
            return sum(result["level"] == "error" for result in json.loads(text)["runs"][0]["results"])
        case Format.JUNIT:
            return len(list(ET.fromstring(text.encode()).iter("failure")))
        case Format.JSON:
            return int(not json.loads(text)["ok"])
        case _:
            return text.count("❌")


@pytest.mark.parametrize("command", ["validate", "assess"])
@pytest.mark.parametrize("code", [0, 1])
def test_files_say_what_the_exit_code_says(tmp_path: Path, command: str, code: int) -> None:
    """One run leaves every format; each is good or bad as the whole is."""
    wrong = {"validate": ("role: dr", "role: rd"), "assess": (PORTAL, PORTAL)}[command]
    path = town(tmp_path, wrong if code else (PORTAL, SAFE))
    files = [tmp_path / f"answer{ending}" for ending in FORMAT_BY_EXTENSION]

    assert run_cli(cli.app, [command, str(path), *[word for file in files for word in ("--to", str(file))]]) == code
    assert [bool(severe(file)) for file in files] == [bool(code)] * len(files)


@pytest.mark.parametrize("shape", FORMATS)
def test_assess_of_a_topology_with_errors_gives_them_in_the_format(
    tmp_path: Path, shape: Format, capsys: pytest.CaptureFixture[str]
) -> None:
    """A pipeline shows them like any other answer; the exit code says that the input is invalid."""
    bad = BAD / "duplicate-key.yaml"

    assert run_cli(cli.app, ["assess", str(bad), "--format", shape, "--to", "errors.sarif"]) == 3
    told = capsys.readouterr()
    assert "T012" in told.out
    assert "T012" in told.err
    assert severe(tmp_path / "errors.sarif") == 1


def test_format_json_is_the_document_of_the_json_option(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Two ways to ask for one thing."""
    path, told = str(town(tmp_path)), []
    for command in ("validate", "assess"):
        for words in (["--json"], ["--format", "json"]):
            run_cli(cli.app, [command, path, *words])
            told.append(json.loads(capsys.readouterr().out))

    assert told[0] == told[1]
    assert told[2] == told[3]


def test_file_whose_ending_names_no_format_is_wrong_usage(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """It is said which endings there are, before anything is looked at."""
    assert run_cli(cli.app, ["validate", "nowhere.yaml", "--to", "answer.doc"]) == 2
    assert ".sarif" in capsys.readouterr().err
