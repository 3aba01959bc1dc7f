"""Tests that a timer runs with the account and environment of the operator who wrote it."""

import os
import pwd
import re
import shlex

import pytest
from typer.testing import CliRunner

from cli import app
from commands.timers import SECRET_FILES, build_maintenance_units
from tests.topology.estate_town import REGISTRY, write_estate_town
from topology.load import load_cloud


def schedule(topology):
    ended = CliRunner().invoke(app, ["timers", str(topology), "--output", str(topology.parent / "timers")])
    assert ended.exit_code == 0, ended.output
    return next(topology.parent.glob("timers/govcloud-secrets-*.service")).read_text(
        encoding="utf-8"
    ).splitlines(), ended.output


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


@pytest.mark.parametrize("is_timer", [True, False])
def test_only_the_readiness_timer_publishes_its_result(topology, monkeypatch, is_timer):
    """Otherwise a run by hand would hide that the timer has stopped."""
    published = []
    monkeypatch.setattr("operations.readiness.publish.publish_readiness", lambda *given: published.append(given[-1]))
    units = build_maintenance_units(load_cloud(topology), topology, None, None)
    (service,) = (text for name, text in units.items() if "readiness" in name and name.endswith(".service"))
    timer_argv = shlex.split(service.partition("ExecStart=")[2].splitlines()[0])[1:]

    ended = CliRunner().invoke(app, timer_argv if is_timer else ["status", str(topology), "--readiness"])

    assert ended.exit_code == 1, ended.output
    assert [report.exit_code for report in published] == [1] * is_timer


def test_units_of_server_copies_come_and_go_with_protect(tmp_path, monkeypatch):
    """Root enables the service itself. Its stop waits for the process that ends pauses, which `mixed` would kill."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    folder, enabled = tmp_path / "timers", {"govcloud-protect-oldtown.service", "govcloud-test-boot-oldtown.timer"}

    def write(*changes):
        ended = CliRunner().invoke(app, ["timers", str(write_estate_town(tmp_path, *changes)), "--output", str(folder)])
        found = re.findall(r"systemctl (enable|disable) --now (.*)", ended.output)
        return {verb: {name for name in names.split() if "protect" in name or "boot" in name} for verb, names in found}

    assert write() == write() == {"enable": enabled}
    service = (folder / "govcloud-protect-oldtown.service").read_text()
    assert {"Restart=always", "KillMode=control-group", "WantedBy=multi-user.target"} <= set(service.splitlines())
    assert f" protect run {tmp_path}/oldtown.yaml --forever\n" in service
    assert (
        f" protect test {tmp_path}/oldtown.yaml --due\n" in (folder / "govcloud-test-boot-oldtown.service").read_text()
    )

    assert write({f"{REGISTRY}.protect": None}) == {"enable": set(), "disable": enabled}
    assert not [file for file in folder.iterdir() if "protect" in file.name or "boot" in file.name]
