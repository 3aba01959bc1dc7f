"""The test clients that a drill builds for Quanzhou."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.clients import DatabaseClient, build_test_clients
from dr_drills.workloads.markers import get_marker_table_name
from inventories.fleet import Fleet
from tests.dr_drills.city import everyone
from tests.dr_drills.pretence import KEYS


def test_every_client_kind_is_built_for_active_sites() -> None:
    """The DR site has no clients of its own."""
    found = {client.name: (client.kind, client.service) for client in build_test_clients(everyone(), KEYS, "run")}

    assert found == {
        "certificates-writer-donghai": (ClientKind.WRITER, "certificates"),
        "certificates-reader-donghai": (ClientKind.READER, "certificates"),
        "certificates-writer-anxi": (ClientKind.WRITER, "certificates"),
        "certificates-reader-anxi": (ClientKind.READER, "certificates"),
        "certificates-resolver": (ClientKind.RESOLVER, "entrance"),
        "certificates-citizen": (ClientKind.CITIZEN, "certificates"),
    }


def test_database_clients_use_all_proxies_local_first() -> None:
    """The DR site's proxy is included, because only it remains after a failover to DR."""
    found = {c.name: c for c in build_test_clients(everyone(), KEYS, "run") if isinstance(c, DatabaseClient)}
    writer, reader = (
        found[f"certificates-{kind}-anxi"].pool._logins for kind in (ClientKind.WRITER, ClientKind.READER)
    )

    assert [(way.address, way.port) for way in writer] == [
        ("10.66.210.197", 5000),
        ("10.64.210.197", 5000),
        ("10.68.210.197", 5000),
    ]
    assert [way.port for way in reader] == [5001] * 3
    assert all(way.proxied for way in (*writer, *reader))


def test_cloud_without_applications_has_no_clients() -> None:
    """There is no service for a client to use."""
    hosts = tuple(place for place in everyone().hosts if place.kind != "app")

    assert build_test_clients(Fleet(hosts), KEYS, "run") == ()


@given(st.text(max_size=80))
def test_marker_table_name_is_valid_for_any_run(run: str) -> None:
    """The name is safe both as a table name and as an applicant."""
    name = get_marker_table_name(run)

    assert name.replace("_", "a").isalnum()
    assert name.islower()
    assert len(name) <= 60


@pytest.mark.parametrize("kind", ClientKind)
def test_read_only_client_is_never_indeterminate(kind: ClientKind) -> None:
    """An unanswered read changes nothing."""
    writes = kind in {ClientKind.WRITER, ClientKind.CITIZEN, ClientKind.UPLOADER, ClientKind.TRANSACTION}

    assert kind.writes == writes
    assert kind.unclear_outcome is (AttemptOutcome.INDETERMINATE if writes else AttemptOutcome.REFUSED)
