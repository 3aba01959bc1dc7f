"""Tests of `--format` and `--output` for `validate` and `assess`: all formats give the same result."""

import json
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

import cli
from commands.assess.formats import FORMAT_BY_EXTENSION, FORMATS
from commands.options import Format
from commands.registration import run_cli
from tests.topology.town import BAD, write_town

PORTAL = "portal: {template: small, tier: standard, count: 2}"


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.chdir(tmp_path)


def count_errors(file: Path) -> int:
    """Return the number of errors that a file of any format reports."""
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
def test_output_files_agree_with_the_exit_code(tmp_path: Path, command: str, code: int) -> None:
    """One run writes every format, and each reports the same result."""
    wrong = {"validate": ("role: dr", "role: rd"), "assess": (PORTAL, PORTAL)}[command]
    path = write_town(tmp_path, wrong) if code else write_town(tmp_path, (f"    applications:\n      {PORTAL}\n", ""))
    files = [tmp_path / f"answer{ending}" for ending in FORMAT_BY_EXTENSION]

    assert run_cli(cli.app, [command, str(path), *[word for file in files for word in ("--output", str(file))]]) == code
    assert [bool(count_errors(file)) for file in files] == [bool(code)] * len(files)


@pytest.mark.parametrize("shape", FORMATS)
def test_assess_of_invalid_topology_uses_the_requested_format(
    tmp_path: Path, shape: Format, capsys: pytest.CaptureFixture[str]
) -> None:
    """A pipeline can display the errors, and the exit code reports invalid input."""
    bad = BAD / "duplicate-key.yaml"

    assert run_cli(cli.app, ["assess", str(bad), "--format", shape, "--output", "errors.sarif"]) == 3
    output = capsys.readouterr()
    assert "T012" in output.out
    assert "T012" in output.err
    assert count_errors(tmp_path / "errors.sarif") == 1


def test_format_json_equals_the_json_option(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """`--format json` and `--json` print the same document."""
    path, documents = str(write_town(tmp_path)), []
    for command in ("validate", "assess"):
        for argv in (["--json"], ["--format", "json"]):
            run_cli(cli.app, [command, path, *argv])
            documents.append(json.loads(capsys.readouterr().out))

    assert documents[0] == documents[1]
    assert documents[2] == documents[3]


def test_unknown_file_extension_is_wrong_usage(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The error lists the valid extensions before the topology is read."""
    assert run_cli(cli.app, ["validate", "nowhere.yaml", "--output", "answer.doc"]) == 2
    assert ".sarif" in capsys.readouterr().err
