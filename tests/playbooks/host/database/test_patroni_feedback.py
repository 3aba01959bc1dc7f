"""The slot of an absent replica keeps its WAL but does not hold back vacuum."""

import pytest

from playbooks.host.database.patroni_feedback import clear_inactive_slot_xmins
from tests.playbooks.host.database.database_host import replicated_pair, wait_for


@pytest.mark.slow
def test_absent_replica_loses_its_horizon_and_keeps_its_wal() -> None:
    """The slot of a connected replica is left alone."""
    with replicated_pair() as (primary, replica):
        wait_for(primary, "SELECT xmin IS NOT NULL FROM pg_replication_slots")
        assert clear_inactive_slot_xmins(primary.conninfo, 0) == []
        replica.stop("immediate")
        wait_for(primary, "SELECT NOT active FROM pg_replication_slots")
        kept = primary.query("SELECT restart_lsn FROM pg_replication_slots WHERE xmin IS NOT NULL")
        primary.query("CREATE TABLE later AS SELECT 1")

        assert clear_inactive_slot_xmins(primary.conninfo, 0) == ["replica"]
        assert primary.query("SELECT restart_lsn FROM pg_replication_slots WHERE xmin IS NULL") == kept is not None
