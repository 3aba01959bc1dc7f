"""The renewal timer that a deployment installs, with a unit folder and a `systemctl` of the test's own."""

import os
from pathlib import Path
from unittest.mock import Mock

import pytest

from commands.deploy import renewal_timer
from commands.deploy.renewal_timer import install_renewal_timer, remove_renewal_timer
from commands.timers import SECRET_FILES
from tests.stacks.city import write_city
from topology.load import load_cloud

UNIT = "govcloud-secrets-smalltown"


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A topology on a machine with systemd. Its `systemctl` logs each call, and fails if a file has the verb's name."""
    for name in ("units", "bin"):
        (tmp_path / name).mkdir()
    (tmp_path / "bin/systemctl").write_text(f'#!/bin/sh\necho "$*" >>{tmp_path}/calls\n! test -e "{tmp_path}/$1"\n')
    (tmp_path / "bin/systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    for name in (renewal_timer.SWITCH_VARIABLE, *SECRET_FILES):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(renewal_timer, "UNITS", tmp_path / "units")
    monkeypatch.setattr(renewal_timer, "SYSTEMD_MARKER", tmp_path)
    return write_city(tmp_path, {"health": 1})


def install(path: Path) -> str:
    install_renewal_timer(console := Mock(), load_cloud(path), path)
    return "\n".join(call.args[0].en for call in console.note.mock_calls)


def test_the_timer_is_enabled_tried_and_removed(path: Path) -> None:
    """A later deployment keeps the operator's edits, and reports a service that fails."""
    service = renewal_timer.UNITS / f"{UNIT}.service"
    assert "no timer" not in install(path)
    assert f"secrets renew {path} --due --yes" in service.read_text()
    assert (path.parent / "calls").read_text() == f"daemon-reload\nenable --now {UNIT}.timer\nstart {UNIT}.service\n"
    service.write_text("edited")
    (path.parent / "start").touch()
    assert f"because {UNIT} failed" in install(path)
    assert service.read_text() == "edited"
    remove_renewal_timer(load_cloud(path))
    assert list(renewal_timer.UNITS.iterdir()) == []


@pytest.mark.parametrize(
    ("target", "value", "reason"),
    [
        ("commands.deploy.renewal_timer.SYSTEMD_MARKER", Path("/nonexistent"), "does not run systemd"),
        ("os.access", lambda *_: False, "only root"),
        ("stacks.access.read_generations", lambda _: {"east": "lab1"}, ""),
    ],
)
def test_other_machines_and_labs_get_no_timer(path: Path, monkeypatch, target: str, value: object, reason: str) -> None:
    """Except in a lab, the operator learns why."""
    monkeypatch.setattr(target, value)
    said = install(path)
    assert reason in said if reason else not said
    assert (list(renewal_timer.UNITS.iterdir()), (path.parent / "calls").exists()) == ([], False)
