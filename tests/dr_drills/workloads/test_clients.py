"""Who uses Quanzhou from outside during a drill."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.databases import DatabaseClient
from dr_drills.workloads.markers import get_marker_table_name
from health.probes.fleet import Fleet
from tests.dr_drills.city import everyone
from tests.dr_drills.pretence import KEYS


def test_clients_of_a_city_are_of_every_kind_from_each_active_site() -> None:
    """The DR site has none of its own: nobody lives there while the city stands."""
    found = {client.name: (client.kind, client.service) for client in build_test_clients(everyone(), KEYS, "run")}

    assert found == {
        "certificates-writer-donghai": (ClientKind.WRITER, "certificates"),
        "certificates-reader-donghai": (ClientKind.READER, "certificates"),
        "certificates-writer-anxi": (ClientKind.WRITER, "certificates"),
        "certificates-reader-anxi": (ClientKind.READER, "certificates"),
        "certificates-resolver": (ClientKind.RESOLVER, "entrance"),
        "certificates-citizen": (ClientKind.CITIZEN, "certificates"),
    }


def test_clients_of_a_database_know_every_proxy_their_own_first() -> None:
    """The way at DR too: after a failover of the city it is the one that is left."""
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


def test_clients_of_a_cloud_without_applications_are_none() -> None:
    """Then there is nothing that an outside client could use."""
    places = tuple(place for place in everyone().hosts if place.kind != "app")

    assert build_test_clients(Fleet(places), KEYS, "run") == ()


@given(st.text(max_size=80))
def test_table_of_any_run_is_a_plain_name(run: str) -> None:
    """A run's name is data; what is made of it fits a table and an applicant."""
    name = get_marker_table_name(run)

    assert name.replace("_", "a").isalnum()
    assert name.islower()
    assert len(name) <= 60


@pytest.mark.parametrize("kind", ClientKind)
def test_kind_that_writes_nothing_has_nothing_in_doubt(kind: ClientKind) -> None:
    """A question that was not answered changed nothing."""
    writes = kind in {ClientKind.WRITER, ClientKind.CITIZEN, ClientKind.UPLOADER}

    assert kind.writes == writes
    assert kind.unclear_outcome is (AttemptOutcome.INDETERMINATE if writes else AttemptOutcome.REFUSED)
