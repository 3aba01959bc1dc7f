"""systemd is asked for the units' states whenever they can have changed, and not every second."""

import pytest

from playbooks.host.applications import program_units
from playbooks.host.applications.program_units import INVOCATIONS, ProgramUnits
from playbooks.host.applications.settings import HostPaths
from tests.playbooks.host.applications.hosts import build_settings


@pytest.mark.parametrize("change", ["stop", "restart", "kill", "time"])
def test_active_states_are_reused_until_something_changes(tmp_path, monkeypatch, change):
    """The link of a unit is removed when the unit stops, and has a new target after each start."""
    settings, paths, calls = build_settings(needs={}), HostPaths(tmp_path), []
    (unit,) = settings.program.units
    link = paths.locate(INVOCATIONS + unit)
    link.parent.mkdir(parents=True)
    link.symlink_to("first")
    monkeypatch.setattr(program_units, "_run_systemctl", lambda *argv: calls.append(argv) or "ActiveState=active")
    monkeypatch.setattr(program_units, "REUSE_SECONDS", 600)
    units = ProgramUnits(settings, paths)
    assert (units.read_states(), units.read_states(), len(calls)) == ({unit: "active"}, {unit: "active"}, 1)

    if change in {"stop", "restart"}:
        link.unlink()
    if change == "restart":
        link.symlink_to("second")
    if change == "kill":
        units.kill()
    if change == "time":
        monkeypatch.setattr(program_units, "REUSE_SECONDS", 0)
    units.read_states()

    assert len(calls) == 2
