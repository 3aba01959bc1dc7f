"""Options of `govcloud restore` that are refused before any host is asked."""

from __future__ import annotations

import pytest

from cli import app
from commands.registration import run_cli


@pytest.mark.parametrize(
    ("words", "why"),
    [
        (["--table", "t"], "--table needs --at"),
        (["--at", "1m ago", "--table", ""], "--table is empty"),
        (["--at", "1m ago", "--rehearse"], "do not go together"),
        (["--rebuild", "--at", "1m ago", "--table", "t"], "--rebuild and --table do not go together"),
        (["--approval", "file"], "--approval needs --put-back or --rebuild"),
        (["--schedule", "daily UTC"], "needs --rehearse"),
    ],
)
def test_restore_with_unfitting_options_is_wrong_usage(words, why, capsys) -> None:
    """An unset shell variable must not turn one table into the whole cluster."""
    assert run_cli(app, ["restore", "nowhere.yaml", "--lang", "en", *words]) == 2
    assert why in capsys.readouterr().err
