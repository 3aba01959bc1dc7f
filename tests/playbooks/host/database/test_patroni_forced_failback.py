"""With the settings that a forced failback writes, real Patroni nodes take the primary back from a promoted DR site."""

import json

import pytest

from dr_drills.failover.actions.patroni import RESERVED_TIMELINES
from playbooks.host.database.patroni_leadership import WAIVER
from tests.playbooks.host.database.patroni_pair import three_sites

pytestmark = pytest.mark.slow
ROWS = "string_agg(n::text, ',' ORDER BY n) FROM acknowledged"


def test_dr_site_that_was_promoted_unseen_saves_its_writes_and_follows(etcd_port) -> None:
    """Both sides begin a timeline at the same point, so only the reserved IDs tell their histories apart."""
    with three_sites(etcd_port) as (a, b, dr):
        a.server.query("INSERT INTO acknowledged VALUES (1)")
        as_standby = json.loads(dr.read_key("config"))
        a.patch_config(standby_cluster={"host": "127.0.0.1", "port": 1})  # The link to the DR site is cut.
        a.wait_for(lambda: a.passes("standby-leader") or b.passes("standby-leader"))
        dr.wait_for(lambda: dr.holds(f"'1' = {ROWS}"))
        dr.patch_config(standby_cluster=None, **{WAIVER: True})
        dr.wait_for(lambda: dr.holds("NOT pg_is_in_recovery()"))
        dr.server.query("INSERT INTO acknowledged VALUES (2)")
        dr.kill()
        dr.expire_lease()

        a.patch_config(standby_cluster=None, reserved_timeline=1 + RESERVED_TIMELINES)
        a.wait_for(lambda: a.passes("sync") or b.passes("sync"))
        primary = a if a.passes("primary") else b
        primary.wait_for(lambda: primary.holds("NOT pg_is_in_recovery()"))
        primary.server.query("INSERT INTO acknowledged VALUES (3)")
        dr.write_key("config", as_standby)
        dr.start()

        dr.wait_for(lambda: dr.holds(f"pg_is_in_recovery() AND '1,3' = {ROWS}"))
        assert dr.holds(f"received_tli = {RESERVED_TIMELINES + 2} FROM pg_stat_wal_receiver")
        assert len(dr.list_copies()) == 1
