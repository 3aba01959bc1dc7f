"""What counts as a real failure, as too long an outage, and as an API that a drill must not use."""

from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, cast

import pytest

from dr_drills.drills.drill import MaskedPowerControl
from dr_drills.drills.resolution import PlannedFault
from dr_drills.drills.stop_conditions import (
    MAX_CLIENT_SILENCE_S,
    MAX_REWIND_S,
    MIN_FAILED_S,
    ClientOutageLimit,
    DatabaseProbe,
    RealFailureDetector,
    build_liveness_probes,
)
from dr_drills.drills.watchdog import StopCondition
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills import city
from tests.dr_drills.drills.simulated_cloud import FAST, SimulatedCloud
from tests.dr_drills.error_codes import raises_code


def get_code(condition: StopCondition) -> str:
    return reason.code if (reason := condition()) else ""


class FlakyHosts:
    """Two hosts whose probes fail while they are in `down`, on a clock that advances with each poll."""

    def __init__(self) -> None:
        self.down, self.now_s = set[str](), 0.0
        self.detector = RealFailureDetector({name: partial(self.probe, name) for name in "ab"}, lambda: self.now_s)

    def probe(self, name: str) -> None:
        if name in self.down:
            raise NoAnswer(Text("no answer", "没有应答"))

    def poll(self, down: str, seconds: float) -> str:
        self.down = set(down)
        for _ in range(int(seconds)):
            self.now_s += 1
            code = get_code(self.detector)
        return code


def test_only_a_lasting_failure_counts_as_real() -> None:
    """Short gaps do not add up, and if nothing answers, the controller is blind instead."""
    hosts = FlakyHosts()

    assert [hosts.poll("a", MIN_FAILED_S), hosts.poll("", 1), hosts.poll("a", MIN_FAILED_S)] == ["", "", ""]
    assert hosts.poll("a", 1) == "drill-real-failure"
    assert hosts.poll("ab", 1) == "drill-probes-blind"


@pytest.mark.parametrize(
    ("grace_s", "states", "is_down"),
    [
        (MAX_REWIND_S, {0: "stopped", MAX_REWIND_S - 1: "stopped"}, False),
        (MAX_REWIND_S, {0: "stopped", 30: "running", MAX_REWIND_S: "stopped"}, False),
        (MAX_REWIND_S, {0: "stopped", MAX_REWIND_S: "stopped"}, True),
        (MAX_REWIND_S, {0: "stopped", 1: "start failed"}, True),
        (0, {0: "stopped"}, True),
    ],
)
def test_replica_may_stop_only_for_a_rewind(grace_s: float, states: dict[float, str], *, is_down: bool) -> None:
    """`states` is what Patroni reports at each time. A drill without a failover causes no rewind."""
    probe = DatabaseProbe(iter(states.values()).__next__, grace_s, iter(states).__next__)

    with raises_code(NoAnswer, "database-stopped") if is_down else nullcontext():
        for _ in states:
            probe()


@pytest.mark.parametrize(("kind", "name"), [("site", "donghai"), ("host", "citizen-db-donghai-1"), ("link", "any")])
def test_hosts_outside_the_fault_are_watched(kind: str, name: str) -> None:
    """A cut link takes no host away, and a crashed host leaves the rest of its site watched."""
    fleet, resolved = city.everyone(), replace(FAST, faults=(PlannedFault("cut", kind, name, 0.0, None),))
    probes = build_liveness_probes(fleet, cast("Any", None), resolved)
    platform = [host for host in fleet.hosts if host.kind != "application"]

    assert {one.name for one in platform if one.name not in probes} == {
        one.name for one in platform if name in {one.name, one.site}
    }
    assert "citizen-db-anxi-1 (PostgreSQL)" in probes


def test_outage_counts_from_the_last_served_request(tmp_path: Path) -> None:
    """A client that is served never stops the drill, and one that is down does so after its limit."""
    cloud = SimulatedCloud(tmp_path)
    limit = ClientOutageLimit(cloud, lambda: {"writer": 20.0}, cloud.monotonic)
    cloud.sleep(30.0)
    assert get_code(limit) == ""
    for site in "ab":
        cloud.inject("cut", "site", site)
    cloud.sleep(19.0)
    assert get_code(limit) == ""
    cloud.sleep(2.0)
    assert get_code(limit) == "drill-stop-limit-reached"


def test_client_without_results_stops_the_drill(tmp_path: Path) -> None:
    """Silence is not health, however long the allowed outage is."""
    cloud = SimulatedCloud(tmp_path)
    limit = ClientOutageLimit(cloud, lambda: {"writer": 3600.0}, cloud.monotonic)
    cloud.sleep(1.0)
    cloud.now += MAX_CLIENT_SILENCE_S + 1

    assert get_code(limit) == "drill-probes-blind"


class EverythingOff:
    """A Nova that confirms any server as off."""

    def off(self, _host: str) -> bool:
        return True

    shut_off = start = off


@pytest.mark.parametrize("method", ["off", "shut_off", "start"])
def test_nova_of_a_cut_site_is_out_of_the_planners_reach(method: str) -> None:
    """The other sites' APIs still work."""
    power = MaskedPowerControl(cast("Any", EverythingOff()), city.everyone(), lambda site: site == "donghai")
    getattr(power, method)("citizen-db-anxi-1")

    with raises_code(NoAnswer, "site-api-masked"):
        getattr(power, method)("citizen-db-donghai-1")
