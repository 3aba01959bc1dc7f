"""Whose turn it is: copies before leaders, a primary after a switchover, nobody while the service is not well."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path
from threading import Event

import pytest

from dr_drills.failover.observe.progress import ProgressWatch
from govcloud.errors import GateRefused, OutsideFailed
from health.probes.etcd import read_etcd
from health.probes.patroni import read_patroni
from health.probes.repository import read_repository
from health.status.readings import Readings
from health.status.report import RULES, evaluate_health
from operations.maintenance import restart_order
from operations.maintenance.deployed_cloud import DeployedCloud
from operations.maintenance.restart_order import (
    RestartCoordinator,
    ServiceRestartState,
    choose_next_server,
    extract_restart_state,
    find_only_unhealthy_server,
)
from tests.dr_drills import city
from tests.dr_drills.city import PRIMARY, REMOTE, STANDBY, patroni, swapped, well
from topology.derived.links import link_names

DATABASES = (PRIMARY, STANDBY, REMOTE)
STOPPED = swapped(read_patroni, {STANDBY: patroni(STANDBY, state="stopped")})
MOVED = ServiceRestartState(weight={STANDBY: 2, REMOTE: 1}, primary=STANDBY, has_standby=True)


def now(readings: Readings, service: str = "citizen-db") -> ServiceRestartState:
    return extract_restart_state(
        evaluate_health(city.everyone(), readings, link_names(city.cloud())), city.everyone(), service
    )


def test_primary_of_a_well_database_goes_last() -> None:
    """First the synchronous copy, then the DR site's leader."""
    seen, left, order = now(well()), list(DATABASES), []
    while left:
        order.append(choose_next_server(left, seen))
        left.remove(order[-1])

    assert (seen.problems, seen.primary, seen.has_standby) == ((), PRIMARY, True)
    assert order == [STANDBY, REMOTE, PRIMARY]


def test_leader_of_a_store_goes_last() -> None:
    """An election less."""
    members = [place.host for place in city.everyone().etcd_clusters()["quorum"]]

    assert choose_next_server(members, now(well(), "quorum")) != "quorum-donghai-1"
    assert now(well(), "quorum").primary == ""


def test_what_is_wrong_elsewhere_does_not_count() -> None:
    """A database waits for its own servers and its store, not for a repository."""
    broken = swapped(read_repository, {"packages-anxi-1": city.SHUT})

    assert now(broken).problems == ()
    assert now(swapped(read_patroni, {STANDBY: patroni(STANDBY, patroni="3.0.2")})).problems == ()
    assert {rule.id for rule in RULES} > restart_order.NON_BLOCKING_RULES
    assert {row.where for row in now(STOPPED).problems} == {STANDBY}
    assert now(swapped(read_etcd, {"quorum-anxi-1": city.SHUT})).problems


def test_server_that_is_down_already_may_go_first() -> None:
    """Unless it is not among those that are to go, somebody leans on it, or a second one is not well."""
    assert find_only_unhealthy_server(DATABASES, now(STOPPED)) == STANDBY
    assert find_only_unhealthy_server((PRIMARY, REMOTE), now(STOPPED)) == ""
    assert find_only_unhealthy_server(DATABASES, now(city.dark("anxi"))) == ""
    assert find_only_unhealthy_server(DATABASES, now(well())) == ""


class Scripted(RestartCoordinator):
    """Looks at what a test says, one after the other, the last again and again."""

    def __init__(self, *seen: ServiceRestartState) -> None:
        super().__init__(DeployedCloud(Path("city.yaml"), lambda _: None), lambda *_: None, 0.05)
        self.progress = ProgressWatch()
        self.seen, self.handed = list(seen), list[str]()

    def _is_configured(self, service: str) -> bool:
        return True

    def observe_service(self, service: str) -> ServiceRestartState:
        return self.seen.pop(0) if len(self.seen) > 1 else self.seen[0]

    def _request_switchover(self, service: str, primary: str) -> bool:
        self.handed.append(primary)
        return True

    def _watch_progress(self, service: str) -> nullcontext[ProgressWatch]:
        return nullcontext(self.progress)


@pytest.fixture(autouse=True)
def hurried(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let every limit of time be over soon."""
    monkeypatch.setattr(restart_order, "HEALTHY_TIMEOUT_S", 0.05)


def test_primary_hands_over_before_it_goes() -> None:
    """It is waited for until it follows in step."""
    unsettled = now(STOPPED)
    made = Scripted(now(well()), unsettled, unsettled, MOVED)

    assert made("citizen-db", (PRIMARY,), Event()) == PRIMARY
    assert made.handed == [PRIMARY]


def test_primary_that_keeps_leading_does_not_stop() -> None:
    """A few switchovers are tried, then it is told."""
    made = Scripted(now(well()))
    with pytest.raises(OutsideFailed, match="still leads"):
        made("citizen-db", (PRIMARY,), Event())
    assert made.handed == [PRIMARY] * restart_order.MAX_SWITCHOVER_ATTEMPTS


def test_only_server_of_a_database_goes_without_a_switchover() -> None:
    """There is nobody to lead instead."""
    alone = ServiceRestartState(weight={PRIMARY: 2}, primary=PRIMARY)

    assert Scripted(alone)("citizen-db", (PRIMARY,), Event()) == PRIMARY


@pytest.mark.parametrize(("left", "failure"), [(DATABASES, GateRefused), ((PRIMARY,), OutsideFailed)])
def test_service_that_is_not_well_keeps_its_servers(left: Sequence[str], failure: type[Exception]) -> None:
    """Before the first stop that is a refusal, afterwards somebody who did not come back."""
    dark = now(city.dark("anxi"))
    made = Scripted(dark) if len(left) > 1 else Scripted(now(well()), dark)
    if len(left) == 1:
        assert made("citizen-db", DATABASES, Event()) == STANDBY
    with pytest.raises(failure, match="citizen-db"):
        made("citizen-db", left, Event())


def test_service_is_waited_for_after_its_last_server() -> None:
    """Nobody is left, and nothing is said before all are in step; a Ctrl-C ends the wait."""
    assert Scripted(now(STOPPED), now(well()))("citizen-db", (), Event()) == ""

    stop = Event()
    stop.set()
    assert Scripted(now(STOPPED))("citizen-db", DATABASES, stop) == ""
