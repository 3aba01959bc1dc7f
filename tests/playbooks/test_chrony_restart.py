"""Tests the drop-in that keeps a restarted chrony from stepping the clock."""

import shlex
import subprocess
from pathlib import Path

import yaml

from tests.inventories.recorded import ROOT

BASE = ROOT / "playbooks" / "roles" / "base"


def test_stopping_chrony_adds_the_restart_option_once(tmp_path: Path) -> None:
    """The host's own options are kept, and the file is in /run, so that a boot allows a step again."""
    lines = (BASE / "files" / "chrony-restart.conf").read_text(encoding="utf-8").splitlines()
    unit = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    read_at_start, defaults, written = unit["EnvironmentFile"].lstrip("-"), tmp_path / "defaults", tmp_path / "written"
    command = unit["ExecStopPost"].lstrip("-+").replace("$$", "$")
    command = command.replace("/etc/default/chrony", str(defaults)).replace(read_at_start, str(written))
    defaults.write_text('DAEMON_OPTS="-F 1"\n', encoding="utf-8")

    for options in ("-F 1", "-F 1 -R"):
        subprocess.run(shlex.split(command), env={"DAEMON_OPTS": options}, check=True, timeout=30)

    assert read_at_start.startswith("/run/")
    assert written.read_text(encoding="utf-8") == "DAEMON_OPTS=-F 1 -R\n"


def test_every_host_gets_the_drop_in() -> None:
    """It is among the files that the role writes before it restarts chrony."""
    files = yaml.safe_load((BASE / "vars" / "main.yml").read_text(encoding="utf-8"))["base_system_files"]

    assert ["chrony.service.d" in one["path"] for one in files if "chrony-restart.conf" in one["content"]] == [True]
