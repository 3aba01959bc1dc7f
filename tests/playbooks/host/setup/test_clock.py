"""A new host's clock is set from a time server, and no other host's is. No test here sets a real clock."""

import re
import runpy
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from playbooks.host.setup import clock
from playbooks.host.setup.clock import synchronise_clock
from tests.repository.sources import ROOT
from tests.time_server import serve_time

LOOPBACK = "127.0.0.1"


@pytest.fixture(autouse=True)
def steps(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Make this machine look like a new host, and return the steps that its clock would have taken."""
    taken: list[float] = []
    monkeypatch.setattr(time, "clock_settime", lambda _, moment: taken.append(moment - time.time()))
    for name in ("CHRONY_SETTINGS", "CONTAINER_MARKER", "PROCESSES"):
        monkeypatch.setattr(clock, name, tmp_path / name)
    monkeypatch.setattr(clock, "ATTEMPTS", 1)
    return taken


def synchronise(monkeypatch: pytest.MonkeyPatch, **server: Any) -> dict[str, str]:
    with serve_time(LOOPBACK, **server) as port:
        monkeypatch.setattr(clock, "NTP_PORT", port)
        return synchronise_clock(["127.0.0.2", LOOPBACK])


@pytest.mark.parametrize("ahead", [-16.0, 8 * 3600.0, 20 * 365 * 86400.0])
def test_new_host_takes_the_time_of_the_first_server_that_answers(
    steps: list[float], monkeypatch: pytest.MonkeyPatch, ahead: float
) -> None:
    """The last case lies beyond the end of NTP's first era."""
    assert synchronise(monkeypatch, ahead=ahead) == {"server": LOOPBACK}
    assert steps == [pytest.approx(ahead, abs=1)]


@pytest.mark.parametrize("server", [{"leap": 3}, {"stratum": 0}, {"stratum": 16}])
def test_unsynchronised_server_is_ignored(steps: list[float], monkeypatch: pytest.MonkeyPatch, server: Any) -> None:
    """Its time may be as wrong as the host's."""
    assert "obstacle" in synchronise(monkeypatch, ahead=60, **server)
    assert steps == []


@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("PROCESSES/7/comm", "postgres\n"),
        ("PROCESSES/7/comm", "etcd\n"),
        ("PROCESSES/7/comm", "patroni\n"),
        ("CHRONY_SETTINGS", ""),
        ("CONTAINER_MARKER", "systemd-nspawn\n"),
    ],
)
def test_clock_of_a_host_in_service_or_a_container_is_never_stepped(
    steps: list[float], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, path: str, content: str
) -> None:
    """A time server answers, so only the host's state prevents the step."""
    (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / path).write_text(content)

    assert "obstacle" in synchronise(monkeypatch, ahead=60)
    assert steps == []


def run_action(
    ahead: float, delays: list[float], server_ahead: float | None, *, dry: bool = False
) -> tuple[Any, float]:
    """Run the action on a simulated host, and return the result and the host's final offset.

    Each call takes the next of `delays` seconds, and the host reads its clock in the middle of it.
    """
    plugin = runpy.run_path(str(ROOT / "playbooks" / "action_plugins" / "govcloud_clock.py"))["ActionModule"]
    state = SimpleNamespace(now=1000.0, ahead=ahead)
    plugin.correct_clock.__globals__["time"] = SimpleNamespace(time=lambda: state.now)

    def execute(command: str, **_: Any) -> dict[str, Any]:
        delay = delays.pop(0) if len(delays) > 1 else delays[0]
        state.now += delay
        if command.startswith("date"):
            return {"rc": 0, "stdout": f"Welcome\n{state.now - delay / 2 + state.ahead}\n"}
        if server_ahead is None:
            return {"rc": 0, "stdout": '{"obstacle": "it has no time server"}'}
        state.ahead = server_ahead
        return {"rc": 0, "stdout": '{"server": "ntp"}'}

    action = plugin.__new__(plugin)
    action._low_level_execute_command = execute
    return action.correct_clock(5, ["ntp"], dry=dry), state.ahead


@pytest.mark.parametrize(
    ("ahead", "delays", "server_ahead", "expected"),
    [
        pytest.param(0, [40], None, (False, False), id="slow host with the right time"),
        pytest.param(16, [1], 0, (True, False), id="ahead"),
        pytest.param(-9, [30, 1], 0, (True, False), id="behind, hidden by a slow login"),
        pytest.param(16, [1], None, (False, True), id="no time server"),
        pytest.param(16, [1], 60, (False, True), id="time server disagrees with the controller"),
    ],
)
def test_action_corrects_or_refuses_only_a_clock_that_is_wrong(
    ahead: float, delays: list[float], server_ahead: float | None, expected: tuple[bool, bool]
) -> None:
    """`expected` is whether the task reports a change and whether it fails."""
    result, _ = run_action(ahead, delays, server_ahead)
    assert (result.get("changed", False), result.get("failed", False)) == expected


def test_check_mode_sets_no_clock() -> None:
    """The wrong clock is still reported."""
    result, ahead = run_action(16, [1], 0, dry=True)
    assert (result["failed"], ahead) == (True, 16)


def test_repositories_leave_room_for_an_isolated_time_server_and_for_their_clients() -> None:
    """Chrony's example for an isolated server has stratum 10. A client of an orphan's peer is two strata further."""
    settings = (ROOT / "playbooks/roles/base/templates/chrony.conf.j2").read_text(encoding="utf-8")
    metrics = (ROOT / "playbooks/host/monitoring/govcloud-host-metrics.sh").read_text(encoding="utf-8")
    orphan = int(re.search(r"^local stratum (\d+) orphan$", settings, re.MULTILINE)[1])

    assert 10 + 2 < orphan == int(re.search(r"\$3 < (\d+)", metrics)[1]) <= 15 - 2
