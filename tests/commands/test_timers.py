"""Tests that a timer runs with the account and environment of the operator who wrote it."""

import os
import pwd

import pytest
from typer.testing import CliRunner

from cli import app
from commands.timers import SECRET_FILES


def schedule(topology):
    ended = CliRunner().invoke(app, ["secrets", "schedule", str(topology), "--to", str(topology.parent / "timers")])
    assert ended.exit_code == 0, ended.output
    return next(topology.parent.glob("timers/*.service")).read_text(encoding="utf-8").splitlines(), ended.output


def test_timer_runs_as_the_account_that_wrote_it(topology, monkeypatch):
    """As root it would look for the secrets in another home directory and renew nothing."""
    monkeypatch.setattr(os, "getuid", lambda: pwd.getpwnam("nobody").pw_uid)
    monkeypatch.setenv("AWS_PROFILE", "state")
    monkeypatch.chdir(topology.parent)
    lines, _ = schedule(topology)
    assert {"User=nobody", f"WorkingDirectory=-{topology.parent}", "Environment=AWS_PROFILE=state"} <= set(lines)


@pytest.mark.parametrize("secret", SECRET_FILES)
def test_secret_in_the_environment_is_named_and_not_written(topology, monkeypatch, secret):
    """The operator is warned, because the timer would fail every night without the secret."""
    monkeypatch.delenv(secret, raising=False)
    assert SECRET_FILES[secret] not in schedule(topology)[1]
    monkeypatch.setenv(secret, "canary-7f3a")
    lines, hints = schedule(topology)
    assert SECRET_FILES[secret] in hints
    assert "canary-7f3a" not in hints + "".join(lines)
