"""Passwords are compared with what PostgreSQL stores, so that only a changed one is set."""

import base64
from contextlib import ExitStack

import psycopg
import pytest

from playbooks.host.database.patroni_databases import build_verifier, matches_verifier, reserve_connections
from tests.playbooks.host.database.database_host import replicated_pair

# RFC 7677, section 3.
SALT = base64.b64decode("W22ZaJ0SNY7soEsUEjb6gQ==")
STORED = (
    "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ=="
    "$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="
)


def test_verifier_matches_the_rfc_example() -> None:
    """The example is from RFC 7677."""
    assert build_verifier("pencil", SALT) == STORED


@pytest.mark.parametrize(
    ("stored", "password", "same"),
    [(STORED, "pencil", True), (STORED, "pencils", False), (None, "pencil", False), ("md5abc", "pencil", False)],
)
def test_verifier_matches_only_its_password(stored: str | None, password: str, *, same: bool) -> None:
    """A missing verifier, another kind of verifier and another password do not match."""
    assert matches_verifier(stored, password) is same


@pytest.mark.slow
def test_full_application_leaves_room_for_monitoring_and_rewind() -> None:
    """The limit follows the topology up and down, except below a lower one that an operator has set."""
    with replicated_pair("max_connections = 9") as (primary, _), ExitStack() as sessions:
        primary.query(*(f"CREATE ROLE {name} LOGIN" for name in ("app", "metrics", "rewinder")))
        primary.query("CREATE ROLE limited CONNECTION LIMIT 1")

        def log_in(user: str) -> psycopg.Connection[tuple[object, ...]]:
            return sessions.enter_context(psycopg.connect(primary.conninfo, user=user, autocommit=True))

        admin, databases = log_in("postgres"), [{"owner": "app"}, {"owner": "limited"}]
        changes = [reserve_connections(admin, {"databases": databases, "connections": n}) for n in (2, 3, 3)]
        assert list(map(len, changes)) == [2, 1, 0]
        for _ in range(3):
            log_in("app")
        with pytest.raises(psycopg.OperationalError, match="too many"):
            log_in("app")
        log_in("metrics")
        with pytest.raises(psycopg.OperationalError, match="reserved"):
            list(map(log_in, ["metrics"] * 3))
        log_in("rewinder")
