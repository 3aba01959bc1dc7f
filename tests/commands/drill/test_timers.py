"""Tests of the systemd units for scheduled drills: command line, environment and printed hints."""

import io
import json
import subprocess
from pathlib import Path

import pytest

from commands import timers
from govcloud.console import Console
from govcloud.errors import TopologyInvalid
from tests.commands.drilltown import NAME, console
from tests.dr_drills import city
from topology.load import load_cloud

LOSING = "  quarterly: {scenario: both-active-lost, level: full, schedule: 'Sun 02:00', window: 2h}\n"


@pytest.fixture(autouse=True)
def clean_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clear the test runner's path variables; the topology fixture sets GOVCLOUD_HOME afterwards."""
    for name in timers.PATH_VARIABLES:
        monkeypatch.delenv(name, raising=False)


def stderr_of(json_console: Console) -> str:
    assert isinstance(json_console.err, io.StringIO)
    return json_console.err.getvalue()


def units_of(topology: Path) -> dict[str, str]:
    """Return the units written for a topology, by drill name and unit type."""
    folder = topology.parent / "timers"
    timers.write_timers(console(), topology, folder)
    mark = f"govcloud-drill-{NAME}-"
    return {path.name.removeprefix(mark): path.read_text(encoding="utf-8") for path in folder.glob(f"{mark}*")}


def test_drill_schedule_writes_a_persistent_timer(topology: Path) -> None:
    """Each scheduled drill gets a service and a timer; the service refuses to run outside its window."""
    written = units_of(topology)

    assert set(written) == {"weekly.service", "weekly.timer"}
    assert "Persistent=true" in written["weekly.timer"]
    assert "OnCalendar=Sat 02:00" in written["weekly.timer"]
    assert "--site donghai --window '7200/Sat 02:00 Asia/Shanghai'" in written["weekly.service"]


def test_drill_service_uses_an_absolute_executable_path(topology: Path) -> None:
    """Systemd does not have the operator's PATH."""
    (line,) = [row for row in units_of(topology)["weekly.service"].splitlines() if row.startswith("ExecStart=")]
    program = Path(line.removeprefix("ExecStart=").split()[0])

    assert program.is_absolute()
    result = subprocess.run([program, "--help"], env={}, capture_output=True, text=True, timeout=30, check=True)
    assert "drill" in result.stdout


def test_drill_service_inherits_paths_but_no_secrets(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The timer finds the same state and clouds; a passphrase in the environment is mentioned but not written."""
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", "clouds 100%.yaml")
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "canary-7f3a")
    json_console = console()
    timers.write_timers(json_console, topology, topology.parent / "timers")
    service = units_of(topology)["weekly.service"]

    assert f"Environment=GOVCLOUD_HOME={topology.parent}/home\n" in service
    assert f"Environment='OS_CLIENT_CONFIG_FILE={Path.cwd()}/clouds 100%%.yaml'\n" in service
    assert "canary-7f3a" not in service + stderr_of(json_console)
    assert "GOVCLOUD_PASSPHRASE_FILE" in stderr_of(json_console)


def test_drill_with_data_loss_reads_approval_from_private_folder(topology: Path) -> None:
    """Other drills get neither option, and only the owner can read the folder."""
    topology.write_text(topology.read_text(encoding="utf-8") + LOSING, encoding="utf-8")
    folder = topology.parent / "home" / "stacks" / NAME / "approvals"
    json_console = console()
    timers.write_timers(json_console, topology, topology.parent / "timers")
    written = units_of(topology)

    assert f"--approval {folder} --allow-data-loss" in written["quarterly.service"]
    assert "--allow-data-loss" not in written["weekly.service"]
    assert folder.stat().st_mode & 0o777 == 0o700
    assert isinstance(json_console.out, io.StringIO)
    assert json.loads(json_console.out.getvalue())["approved"] == ["quarterly"]
    assert str(folder) in stderr_of(json_console)


def test_drill_schedule_prints_a_valid_systemctl_command(topology: Path) -> None:
    """The printed command is run against an empty root directory."""
    root, json_console = topology.parent / "root", console()
    (root / "etc/systemd/system").mkdir(parents=True)
    timers.write_timers(json_console, topology, topology.parent / "my timers")
    line = (
        stderr_of(json_console)
        .partition("as root: ")[2]
        .replace(" /etc", f" {root}/etc")
        .replace("--now", f"--root={root}")
    )
    subprocess.run(["bash", "-c", line], timeout=30, check=True)

    assert (root / f"etc/systemd/system/timers.target.wants/govcloud-drill-{NAME}-weekly.timer").is_symlink()


def test_drill_schedule_of_the_example_writes_a_timer_per_drill(topology: Path) -> None:
    """Every scheduled entry under `drills` can be run unchanged."""
    folder, quanzhou = topology.parent / "timers", load_cloud(city.QUANZHOU)

    timers.write_timers(console(), city.QUANZHOU, folder)
    scheduled = [name for name, drill in quanzhou.drills.items() if drill.schedule]
    assert len(list(folder.glob("govcloud-drill-*.timer"))) == len(scheduled) == 7


@pytest.mark.slow
def test_drill_units_of_the_example_pass_systemd_verify(topology: Path) -> None:
    """Systemd accepts the units and rejects one with a deliberate error."""
    folder = topology.parent / "timers"
    timers.write_timers(console(), city.QUANZHOU, folder)
    wrong = topology.parent / "wrong.timer"
    wrong.write_text("[Timer]\nOnCalendar=Sat 25:00\nUnit=govcloud-drill-quanzhou-monthly-switchover.service\n")

    assert systemd_verify(folder, *folder.iterdir()) == ""
    assert "25:00" in systemd_verify(folder, wrong)


def systemd_verify(folder: Path, *units: Path) -> str:
    """Return systemd's complaints about the units, except those about things missing on this machine."""
    argv = ["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *map(str, units)]
    environ = {"PATH": "/usr/bin:/bin", "SYSTEMD_UNIT_PATH": f"{folder}:"}
    ended = subprocess.run(argv, env=environ, capture_output=True, text=True, timeout=60, check=False)
    return ended.stdout + ended.stderr


def test_drill_schedule_with_unknown_scenario_suggests_a_name(topology: Path) -> None:
    """The topology is rejected before any unit is written."""
    text = topology.read_text(encoding="utf-8").replace("scenario: both-active-lost", "scenario: both-activ-lost")
    topology.write_text(text, encoding="utf-8")
    line = next(number for number, row in enumerate(text.splitlines(), 1) if "both-activ-lost" in row)
    with pytest.raises(TopologyInvalid) as refused:
        timers.write_timers(console(), topology, topology.parent / "timers")

    (finding,) = refused.value.findings
    assert (finding.place.file, finding.place.line) == (str(topology), line)
    assert "both-active-lost" in finding.fix.en
    assert not (topology.parent / "timers").exists()


def test_units_of_a_drill_that_is_no_longer_scheduled_are_deleted(topology: Path) -> None:
    """The units of another cloud with a similar name stay, and the operator is told which timer to disable."""
    folder, json_console = topology.parent / "timers", console()
    other = folder / f"govcloud-drill-{NAME}-two-weekly.timer"
    text = units_of(topology)["weekly.timer"]
    other.write_text(text.replace(f"of {NAME}", f"of {NAME}-two"), encoding="utf-8")
    topology.write_text(topology.read_text(encoding="utf-8").replace("  weekly:", "  night:"), encoding="utf-8")
    timers.write_timers(json_console, topology, folder)

    assert set(units_of(topology)) == {"night.service", "night.timer", "two-weekly.timer"}
    assert f"disable --now govcloud-drill-{NAME}-weekly.timer\n" in stderr_of(json_console)
