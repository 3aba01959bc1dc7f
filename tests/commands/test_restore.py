"""Tests of the `govcloud restore` options that are rejected before any host is contacted."""

import json

import pytest

from cli import app
from commands.registration import run_cli


@pytest.mark.parametrize(
    ("argv", "code", "options"),
    [
        (["--table", "t"], "option-dependency-missing", "--table --at"),
        (["--at", "1m ago", "--table", ""], "option-value-empty", "--table"),
        (["--at", "1m ago", "--rehearse"], "options-conflict", "--at --rehearse"),
        (["--rebuild", "--at", "1m ago", "--table", "t"], "options-conflict", "--rebuild --table"),
        (["--approval", "file"], "option-dependency-missing", "--approval --put-back --rebuild"),
    ],
)
def test_restore_with_conflicting_options_is_wrong_usage(argv, code, options, capsys) -> None:
    """An unset shell variable must not turn a table restore into a restore of the whole cluster."""
    assert run_cli(app, ["restore", "nowhere.yaml", "--json", *argv]) == 2
    error = json.loads(capsys.readouterr().out)["error"]
    assert error["code"] == code
    assert all(option in error["what"] for option in options.split())
