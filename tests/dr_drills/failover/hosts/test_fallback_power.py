"""Tests the site's power-off command, which is used when Nova does not respond and is confirmed by a query command."""

import time
from dataclasses import dataclass
from pathlib import Path

import pytest

from dr_drills.failover.hosts.fallback_power import FallbackPowerControl
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.fakes import FakePower
from topology.model import PowerOff

HOST = "db-1"


@dataclass
class UnreachableCloud(FakePower):
    """A cloud whose API does not respond."""

    def off(self, host: str) -> bool:
        raise NoAnswer(Text(f"{host}: no answer", f"{host}：没有应答"))

    shut_off = off


def write_program(folder: Path, name: str, text: str) -> str:
    """Write a shell script that logs its arguments, one per line, and return its path."""
    path = folder / name
    path.write_text(f'#!/bin/sh\nfor word; do echo "$word"; done >>{folder}/{name}.ran\n{text}\n', encoding="utf-8")
    path.chmod(0o700)
    return str(path)


def build_commands(folder: Path, command: str, query: str, limit: str = "2s") -> PowerOff:
    commands = {
        "command": [write_program(folder, "cut", command), "--off; $(x)"],
        "query": [write_program(folder, "ask", query)],
    }
    return PowerOff.model_validate({**commands, "limit": limit})


def read_arguments(folder: Path, name: str) -> list[str]:
    path = folder / f"{name}.ran"
    return path.read_text(encoding="utf-8").splitlines() if path.exists() else []


def test_site_command_powers_off_when_nova_is_unreachable(tmp_path: Path) -> None:
    """The host name is the last argument, no shell is involved, and the query confirms the result."""
    power = FallbackPowerControl(
        UnreachableCloud(), {HOST: build_commands(tmp_path, f"touch {tmp_path}/dark", f"test -e {tmp_path}/dark")}
    )

    assert not power.off(HOST)
    assert power.shut_off(HOST)
    assert power.off(HOST)
    assert read_arguments(tmp_path, "cut") == ["--off; $(x)", HOST]
    assert set(read_arguments(tmp_path, "ask")) == {HOST}


def test_successful_command_alone_does_not_prove_power_off(tmp_path: Path) -> None:
    """The server counts as running as long as the query says so."""
    assert not FallbackPowerControl(
        UnreachableCloud(), {HOST: build_commands(tmp_path, "exit 0", "exit 1", "1s")}
    ).shut_off(HOST)


def test_site_command_is_not_used_when_nova_works(tmp_path: Path) -> None:
    """Nova both stops and starts the server."""
    cloud = FakePower()
    power = FallbackPowerControl(cloud, {HOST: build_commands(tmp_path, "", "")})

    assert power.shut_off(HOST)
    power.start(HOST)
    assert not cloud.is_off
    assert read_arguments(tmp_path, "cut") == read_arguments(tmp_path, "ask") == []


def test_hanging_command_is_killed_with_its_children(tmp_path: Path) -> None:
    """A takeover does not wait beyond the limit."""
    began = time.monotonic()
    with raises_code(OutsideFailed, "power-command-timeout"):
        FallbackPowerControl(UnreachableCloud(), {HOST: build_commands(tmp_path, "", "sleep 60 & sleep 60", "1s")}).off(
            HOST
        )
    assert time.monotonic() - began < 10


def test_missing_command_is_named_in_the_error(tmp_path: Path) -> None:
    """A host without a command gets Nova's error instead."""
    commands = build_commands(tmp_path, "", "")
    (tmp_path / "ask").unlink()

    with raises_code(OutsideFailed, "power-command-unrunnable", match="ask: No such file"):
        FallbackPowerControl(UnreachableCloud(), {HOST: commands}).shut_off(HOST)
    with pytest.raises(OutsideFailed, match="db-2: no answer"):
        FallbackPowerControl(UnreachableCloud(), {HOST: commands}).shut_off("db-2")
