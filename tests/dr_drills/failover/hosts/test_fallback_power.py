"""A site's own command powers a server off where its cloud does not, and only its query proves that."""

from __future__ import annotations

import time
from dataclasses import dataclass
from pathlib import Path

import pytest

from dr_drills.failover.hosts.fallback_power import FallbackPowerControl
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.failover.actions.hostlike import Cloud
from topology.model import PowerOff

HOST = "db-1"


@dataclass
class Silent(Cloud):
    """A cloud whose API does not answer."""

    def off(self, host: str) -> bool:
        raise NoAnswer(Text(f"{host}: no answer", f"{host}：没有应答"))

    shut_off = off


def program(folder: Path, name: str, text: str) -> str:
    """Return the path of a program; it keeps a list of its arguments, one a line."""
    path = folder / name
    path.write_text(f'#!/bin/sh\nfor word; do echo "$word"; done >>{folder}/{name}.ran\n{text}\n', encoding="utf-8")
    path.chmod(0o700)
    return str(path)


def own(folder: Path, command: str, query: str, limit: str = "2s") -> PowerOff:
    words = {"command": [program(folder, "cut", command), "--off; $(x)"], "query": [program(folder, "ask", query)]}
    return PowerOff.model_validate({**words, "limit": limit})


def ran(folder: Path, name: str) -> list[str]:
    path = folder / f"{name}.ran"
    return path.read_text(encoding="utf-8").splitlines() if path.exists() else []


def test_own_command_powers_off_what_a_silent_cloud_does_not(tmp_path: Path) -> None:
    """The host's name comes last, no shell reads the words, and the server is off once the query says so."""
    power = FallbackPowerControl(Silent(), {HOST: own(tmp_path, f"touch {tmp_path}/dark", f"test -e {tmp_path}/dark")})

    assert not power.off(HOST)
    assert power.shut_off(HOST)
    assert power.off(HOST)
    assert ran(tmp_path, "cut") == ["--off; $(x)", HOST]
    assert set(ran(tmp_path, "ask")) == {HOST}


def test_own_command_that_ends_well_proves_nothing(tmp_path: Path) -> None:
    """Power went nowhere, says the query: the server is not off."""
    assert not FallbackPowerControl(Silent(), {HOST: own(tmp_path, "exit 0", "exit 1", "1s")}).shut_off(HOST)


def test_own_command_is_not_asked_where_the_cloud_says_off(tmp_path: Path) -> None:
    """Nova comes first; what it started is started by it again."""
    cloud = Cloud()
    power = FallbackPowerControl(cloud, {HOST: own(tmp_path, "", "")})

    assert power.shut_off(HOST)
    power.start(HOST)
    assert not cloud.is_off
    assert ran(tmp_path, "cut") == ran(tmp_path, "ask") == []


def test_own_command_that_hangs_is_ended_with_all_it_started(tmp_path: Path) -> None:
    """A take-over does not wait for it."""
    began = time.monotonic()
    with pytest.raises(OutsideFailed, match="did not end in time"):
        FallbackPowerControl(Silent(), {HOST: own(tmp_path, "", "sleep 60 & sleep 60", "1s")}).off(HOST)
    assert time.monotonic() - began < 10


def test_own_command_that_is_not_there_is_named(tmp_path: Path) -> None:
    """And a site without one says what its cloud says."""
    named = own(tmp_path, "", "")
    (tmp_path / "ask").unlink()

    with pytest.raises(OutsideFailed, match=r"ask cannot be run: No such file"):
        FallbackPowerControl(Silent(), {HOST: named}).shut_off(HOST)
    with pytest.raises(OutsideFailed, match="db-2: no answer"):
        FallbackPowerControl(Silent(), {HOST: named}).shut_off("db-2")
