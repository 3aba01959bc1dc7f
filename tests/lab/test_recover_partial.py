"""`recover` on real hosts that answer but cannot write, and on a standby that has missed a promotion."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.database_pair import DR_HOST, DatabasePair, open_database_pair
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB
from tests.lab.test_recover_hosts import list_causes, list_repairs

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1500)]


@pytest.fixture
def pair(small_city: DeployedCity) -> Iterator[DatabasePair]:
    with open_database_pair(small_city) as opened:
        yield opened


def test_stalled_primary_is_replaced_if_its_host_does_not_hand_over(pair: DatabasePair) -> None:
    """Clients write again while the volume is still stalled."""
    pair.run(pair.primary, "systemctl stop 'govcloud-stall-watch*'")
    pair.injector.inject("disk-stall", "host", pair.primary)

    before = pair.recover("--plan-only", 1)
    after = pair.recover("--yes", 1)

    assert ("disk-stalled", pair.primary) in list_causes(before)
    assert (before["services"]["records"]["situation"], before["clients"]["permits"]["served"]) == (
        "not-writable",
        "no",
    )
    assert list_repairs(after) == {("move-primary", pair.primary)}
    assert (pair.read_key("leader"), after["clients"]["permits"]["served"]) == (pair.standby, "yes")


def test_host_with_a_failed_volume_is_rebooted(pair: DatabasePair) -> None:
    """A file system that has shut down works again only after it is mounted again."""
    pair.injector.inject("disk-fail", "host", pair.primary)

    document = pair.recover("--yes", 0)

    assert ("disk-failing", pair.primary) in list_causes(document)
    assert ("reboot-server", pair.primary) in list_repairs(document)


def test_newest_server_is_brought_back_instead_of_losing_its_writes(pair: DatabasePair) -> None:
    """No plan runs, although a forced failover is possible."""
    pair.miss_promotion()

    document = pair.recover("--yes", 0)

    assert (list_repairs(document), document["runs"]) == ({("start-server", pair.standby)}, [])
    assert pair.list_rows(pair.primary) == ["newer", "older"]


def test_approved_forced_failover_saves_the_writes_that_it_loses(pair: DatabasePair, tmp_path: Path) -> None:
    """The operator chooses the stale standby. The newer server is started after the plan, and saves a copy."""
    city, people = pair.city, create_approvers(tmp_path, pair.city.path, ("li.na", "chen.jing"))
    operator = OnCallOperator(city.govcloud, city.path, people, ("--to", pair.primary.split("-")[1]))
    pair.miss_promotion()

    plan = operator.wait_for_recovery_plan()
    assert (plan["plan"], plan["second_person"], plan["dr_ahead"]) == ("forced-failover", True, {"records": "yes"})
    assert plan["may_lose"]["seconds"] > 0
    document = operator.recover(0, signed=True)

    assert pair.list_rows(pair.primary) == pair.list_rows(pair.standby) == ["older"]
    assert pair.list_saved_rows(pair.standby) == ["newer", "older"]
    assert ("commits-saved", pair.standby) in {(one["id"], one["where"]) for one in document["warnings"]}


def test_newer_dr_replica_is_promoted_instead_of_the_stale_standby(pair: DatabasePair, tmp_path: Path) -> None:
    """No site is fenced, the row stays live, and it is still there after the failback."""
    city = pair.city
    operator = OnCallOperator(city.govcloud, city.path, create_approvers(tmp_path, city.path, ("li.na", "chen.jing")))
    pair.miss_promotion()

    plan = operator.wait_for_recovery_plan()
    assert (plan["plan"], plan["to"]) == ("forced-failover", "away")
    served = operator.recover(1, signed=True)

    assert (served["services"]["records"]["leader"], served["clients"]["records"]["served"]) == ("away", "yes")
    assert "site-fenced" not in {one["id"] for one in served["remaining"]}
    assert pair.list_rows(DR_HOST) == ["newer", "older"]
    operator.recover(0)
    assert pair.list_rows(pair.primary) == pair.list_rows(pair.standby) == ["newer", "older"]
