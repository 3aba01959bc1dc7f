"""Where the synchronous copy of a database stands."""

from __future__ import annotations

import pytest

from health.kinds.postgresql import DatabaseView, MemberStatus, _check_sync_standby


@pytest.mark.parametrize(("site", "remarks"), [("east", 1), ("west", 0)])
def test_synchronous_copy_has_to_be_at_another_site(site, remarks):
    """One beside the primary is lost together with it."""
    well = {"timeline": 1, "paused": False, "lag_bytes": 0, "lag_seconds": 0.0, "versions": ()}
    primary = MemberStatus("db-1", "east", "primary", "running", synchronous=False, **well)
    replica = MemberStatus("db-2", site, "replica", "streaming", synchronous=True, **well)

    assert (
        len(list(_check_sync_standby(DatabaseView("db", (primary, replica), standby=False, requires_sync=True))))
        == remarks
    )
