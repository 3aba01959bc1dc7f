"""Both active sites of a MySQL cloud are lost one after the other, and the DR member has every acknowledged write."""

import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from dr_drills.failover.mysql import estimate_member_loss
from govcloud.polling import wait_until
from playbooks.host.mysql.group import MemberStatus
from tests.lab.application_city import ApplicationCity
from tests.lab.mysql_city import create_operator, inject, keep_writing, name_member, read_members, wait_for_group
from tests.lab.test_mysql_failover import city
from tests.lab.test_second_site import read_reported_loss

__all__ = ["city"]
pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
OTHER_SITE, DR_PROXY = {"north": "south", "south": "north"}, 2


@pytest.mark.parametrize("gap_s", [1, 10, 60])
@pytest.mark.parametrize("first", ["replica", "primary"])
def test_no_acknowledged_write_is_lost(city: ApplicationCity, tmp_path: Path, first: str, gap_s: int) -> None:
    """The DR member claims that only if it had become the primary's only partner, which takes an expulsion."""
    primary, operator = wait_for_group(city), create_operator(city, tmp_path / "approvers")
    sites = [primary, OTHER_SITE[primary]] if first == "primary" else [OTHER_SITE[primary], primary]
    home = Path(city.environ["GOVCLOUD_HOME"])
    with keep_writing(city) as ledger, ExitStack() as cuts:
        cuts.enter_context(inject(city, "cut", "site", sites[0]))
        time.sleep(gap_s)
        if gap_s > 1:  # on a busy machine, the election takes longer than the gap
            assert wait_until(lambda: read_members(city)["away"]["sole_partner"], 30, 0.5)
            ledger.wait_for_write(30)
        if gap_s == 60:
            assert "every commit waits for the DR site" in city.run("status", "--json", expect=None).out
        cuts.enter_context(inject(city, "cut", "site", sites[1]))
        assert wait_until(lambda: read_members(city)["away"]["state"] == "OFFLINE", 120, 1.0)
        estimate = estimate_member_loss(MemberStatus.from_document(read_members(city)["away"]), "content")
        assert estimate
        assert estimate.is_lossless == (gap_s > 1)
        for site in sites:  # the people there hold their members, and attest that
            city.run_on(name_member(site), "/usr/local/sbin/govcloud-mysql", "hold")

        operator.recover(1, *sites, signed=True)

        ledger.wait_for_write(60)
        print(f"{len(ledger.writes)} writes were acknowledged")
        assert ledger.list_lost(city, DR_PROXY) == []
        assert gap_s == 1 or read_reported_loss(home, "content") == 0
    assert wait_until(lambda: city.run("recover", "--yes", expect=None).code == 0, 600, 5.0)
    assert wait_for_group(city) != "away"
    assert read_reported_loss(home, "content") == 0
