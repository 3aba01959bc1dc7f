"""Which MySQL members count as up to date."""

from types import SimpleNamespace

import pytest

from dr_drills.failover.observe.cluster_state import PollSnapshot
from dr_drills.failover.observe.mysql import build_group_state
from health.probes.mysql import read_member
from health.readings import Readings
from playbooks.host.mysql.group import OFFLINE, ONLINE, RECOVERING, MemberStatus

SITES = ("north", "south", "away")
HOSTS = [SimpleNamespace(name=one, site=one, active=one != "away", service="content", kind="mysql") for one in SITES]


@pytest.mark.parametrize(("state", "expected"), [(ONLINE, {"north"}), (RECOVERING, set()), (OFFLINE, set())])
def test_a_member_that_is_not_online_is_no_standby_while_the_primary_does_not_answer(state, expected) -> None:
    """The primary at south has missed one poll."""
    view = {"north": state, "south": ONLINE, "away": ONLINE}
    answers = {name: MemberStatus(name, state=view[name], members=view, primary="south") for name in ("north", "away")}
    snapshot = PollSnapshot(Readings({read_member: answers}))

    assert build_group_state(SimpleNamespace(sites=SITES, hosts=HOSTS), HOSTS, snapshot).copies == expected
