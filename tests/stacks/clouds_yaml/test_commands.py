"""Tests that every command that logs in reports a mistake in clouds.yaml as invalid input."""

from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.stacks.city import write_city
from tests.stacks.engine.openstack.fake_site import FakeSite

SAMPLES = Path(__file__).parent / "samples"
COMMANDS = ("preflight", "plan", "deploy --yes", "drift", "status", "state recover")


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize(("sample", "line"), [("clouds-no-password.yaml", 3), ("clouds-invalid-yaml.yaml", 6)])
def test_command_exits_3_with_file_and_line(
    clouds: Path, site: FakeSite, capsys: pytest.CaptureFixture[str], command: str, sample: str, line: int
) -> None:
    """Nobody logs in, although the next clouds.yaml in the search path has a working entry of the same name."""
    text = (SAMPLES / sample).read_text().replace("http://127.0.0.1:5000", f"{site.url}/identity")
    clouds.write_text(text.replace("  east:", "  small-east:"))
    other = clouds.parent / "config" / "openstack" / "clouds.yaml"
    other.parent.mkdir(parents=True)
    other.write_text(
        f"clouds: {{small-east: {{auth: {{auth_url: '{site.url}/identity/v3', user_id: a, password: b}}}}}}"
    )

    exit_code = run_cli(cli.app, [*command.split(), str(write_city(clouds.parent, {"health": 1}))])

    shown = "".join(capsys.readouterr())
    assert exit_code == 3
    assert f"{clouds}:{line}: " in shown
    assert "made-up" not in shown
    assert site.logins == []
