import time
from dataclasses import replace

import pytest

from inventories.protected_servers import read_copy_error
from operations.protection import schedule
from operations.protection.schedule import CopyScheduler
from tests.operations.protection.two_sites import TwoSites
from topology.derived.whole_servers import compute_link_budget

pytestmark = pytest.mark.slow


def test_failing_server_keeps_its_cause_and_does_not_stop_the_others(sites: TwoSites) -> None:
    sites.protect(consistency="crash")
    single, home = sites.add_server(1), sites.fleet.deployed.home
    scheduler = CopyScheduler(sites.fleet, [sites.server, single], 1, print)

    assert [bool(outcome.manifest) for outcome in scheduler.run_once("copy")] == [False, True]
    assert (read_copy_error(home, sites.server).code, read_copy_error(home, single)) == ("server-needs-pause", None)

    sites.guest["status"] = "SHUTOFF"
    assert all(outcome.manifest for outcome in CopyScheduler(sites.fleet, [sites.server], 1, print).run_once("copy"))
    assert read_copy_error(home, sites.server) is None


def test_unattended_run_verifies_once_and_skips_what_is_not_due(sites: TwoSites, monkeypatch) -> None:
    sites.protect(volumes=1, every="1h")
    monkeypatch.setattr(schedule, "CHECK_INTERVAL_S", 0)

    def run(count: int) -> list[tuple[str, bool]]:
        done, deadline = [], time.monotonic() + 120
        scheduler = CopyScheduler(sites.fleet, [sites.server], 2, print)
        outcomes = scheduler.run_forever(lambda: len(done) == count or time.monotonic() > deadline)
        done.extend((outcome.work, bool(outcome.manifest)) for outcome in outcomes)
        return done

    assert run(2) == [("copy", True), ("verify", True)]
    assert run(1) == [("copy", False)]
    assert [point.get_result("verified") for point in sites.list_points()] == ["pass"]


@pytest.mark.parametrize(("count", "mbps"), [(1, None), (3, None), (20, None), (3, 8)])
def test_concurrent_copies_stay_within_the_bandwidth(sites: TwoSites, monkeypatch, count: int, mbps: int) -> None:
    sites.protect(bandwidth_mbps=mbps)
    limits = []
    monkeypatch.setattr(schedule, "replicate_server", lambda _fleet, _server, limit, *_, **__: limits.append(limit))
    servers = [replace(sites.server, id=str(number)) for number in range(count)]

    list(CopyScheduler(sites.fleet, servers, 8, print).run_once("copy"))

    budget = 1_000_000 if mbps else compute_link_budget(sites.cloud, "east", "remote")
    assert 0.99 * budget < sum(limits[:8]) <= budget
