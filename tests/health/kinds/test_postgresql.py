"""The health rule for the location of a database's synchronous standby."""

from __future__ import annotations

import pytest

from health.kinds.postgresql import _check_sync_standby
from health.postgresql.view import DatabaseView, MemberStatus


@pytest.mark.parametrize(("site", "findings"), [("east", 1), ("west", 0)])
def test_synchronous_standby_must_be_at_another_site(site, findings):
    """A standby at the primary's site would be lost together with the primary."""
    healthy = {"timeline": 1, "paused": False, "lag_bytes": 0, "lag_seconds": 0.0, "versions": ()}
    primary = MemberStatus("db-1", "east", "primary", "running", synchronous=False, **healthy)
    replica = MemberStatus("db-2", site, "replica", "streaming", synchronous=True, **healthy)

    assert (
        len(list(_check_sync_standby(DatabaseView("db", (primary, replica), standby=False, requires_sync=True))))
        == findings
    )
