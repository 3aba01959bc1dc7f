"""Tests of creating, finding and removing the resources of a test failover."""

from contextlib import suppress
from itertools import count

import pytest

from govcloud.errors import OutsideFailed
from stacks.isolated_network import resources
from stacks.isolated_network.resources import (
    find_lease,
    is_overdue_test_network,
    list_isolated_resources,
    remove_isolated_resources,
)
from stacks.rollout.owners import parse_owner
from tests.stacks.isolated_network.fake_site import (
    CLOUD,
    DEPARTMENT_PROJECT,
    FakeSite,
    build_spec,
    build_test,
    refuse,
)

RUN = build_spec().run


@pytest.fixture(autouse=True)
def _poll_without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "POLL_INTERVAL_S", 0)


def remove(site: FakeSite) -> int:
    return remove_isolated_resources(site, CLOUD, RUN, lambda _: None)


def test_removal_leaves_nothing_after_a_kill_at_any_request() -> None:
    """The marks alone are enough, however far the build got."""
    for limit in count(1):
        site, requests = FakeSite(), count()

        def kill(_method: str, _path: str, requests=requests, limit=limit) -> None:
            if next(requests) == limit:
                raise KeyboardInterrupt

        site.before, built = kill, None
        with suppress(KeyboardInterrupt):
            built = build_test(site, build_spec())
        site.before = lambda *_: None
        assert site.count() > 0
        remove(site)
        assert site.count() == 0, limit
        if built:
            break
    assert limit > 20


def test_removal_spares_other_runs_clouds_and_departments() -> None:
    """A department cannot make govcloud delete, or wait for, a resource by copying the mark."""
    site = FakeSite()
    build_test(site, build_spec("test-failover-2"))
    build_test(site, build_spec(cloud="village"))
    site.add("networks", description=build_spec().mark, project_id=DEPARTMENT_PROJECT)
    site.add("networks", description="govcloud town.away.foundation")
    before = site.count()
    build_test(site, build_spec())
    assert remove(site) == 12
    assert site.count() == before


@pytest.mark.parametrize("collection", ["servers", "floatingips", "ports", "volumes", "security-groups", "networks"])
def test_removal_that_fails_halfway_reports_it_and_can_be_repeated(collection: str) -> None:
    """The other kinds are still deleted as far as possible."""
    site = FakeSite()
    build_test(site, build_spec())

    def fail(method: str, path: str) -> None:
        if method == "DELETE" and path.startswith(f"/{collection}/"):
            raise refuse("the backend is down")

    site.before = fail
    with pytest.raises(OutsideFailed) as caught:
        remove(site)
    assert caught.value.code == "test-failover-removal-incomplete"
    assert "the backend is down" in caught.value.what.en
    assert bool(site.rows["servers"]) == (collection == "servers")
    site.before = lambda *_: None
    assert remove(site) > 0
    assert site.count() == 0


def test_accepted_deletion_that_has_no_effect_is_not_a_success(monkeypatch: pytest.MonkeyPatch) -> None:
    """Only a listing without the resource confirms its removal."""
    monkeypatch.setattr(resources, "STALL_TIMEOUT_S", 0.01)
    site = FakeSite()
    build_test(site, build_spec())
    next(iter(site.rows["servers"].values()))["OS-EXT-STS:task_state"] = "deleting"
    with pytest.raises(OutsideFailed) as caught:
        remove(site)
    assert caught.value.code == "test-failover-removal-incomplete"


@pytest.mark.parametrize(("minutes", "is_overdue"), [(5, False), (-5, True)])
def test_lease_is_read_back_from_the_network(minutes: int, is_overdue) -> None:
    """`drift` reports the network once the lease has ended, and no stack takes it for its own."""
    site = FakeSite()
    description = site.rows["networks"][build_test(site, build_spec(), "kept", minutes).network_id]["description"]
    lease = find_lease(list_isolated_resources(site, CLOUD), RUN)
    assert lease
    assert (lease.state, lease.operator) == ("kept", "wang fang")
    assert is_overdue_test_network(description, CLOUD) is is_overdue
    assert not is_overdue_test_network(description, "village")
    assert parse_owner(description) == ""


def test_server_in_error_state_fails_the_build() -> None:
    """This is how a site without a free hypervisor shows."""
    site = FakeSite()
    site.server_status = "ERROR"
    with pytest.raises(OutsideFailed) as caught:
        build_test(site, build_spec())
    assert caught.value.code == "test-failover-server-failed"
