"""The health rule for the location of a database's synchronous standby."""

import pytest

from health.kinds.postgresql import _check_sync_standby
from health.postgresql.view import DatabaseView, MemberStatus
from health.probes.postgresql import PostgresReading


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


@pytest.mark.parametrize(
    ("requires_sync", "names", "partners", "expected"),
    [
        (True, "dr-1", ("dr-1",), [True]),
        (True, "dr-1", (), [True]),
        (True, "", (), [False]),
        (False, "1 (a,b)", (), [True]),
        (False, "1 (a,b)", ("a",), []),
    ],
    ids=["waits for DR", "blocked", "alone", "blocked at the DR site", "moved to the DR site"],
)
def test_commits_that_wait_name_the_way_out(requires_sync, names, partners, expected):
    """A primary that commits alone fails too, but no takeover would help it."""
    healthy = {"timeline": 1, "paused": False, "lag_bytes": 0, "lag_seconds": 0.0, "versions": ()}
    primary = MemberStatus("db-1", "east", "primary", "running", synchronous=False, **healthy)
    servers = {"db-1": PostgresReading((), names, False, None, 0, None, (), True, "")}
    view = DatabaseView("db", (primary,), False, requires_sync, servers, partners=partners)

    assert ["recover --alone" in one.message.en for one in _check_sync_standby(view)] == expected
