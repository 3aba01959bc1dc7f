"""No root disk is erased that holds data."""

from __future__ import annotations

import pytest

from health.probes.exporter import HostReading, System
from operations.maintenance.reimage import objections
from tests.inventories.recorded import quanzhou

SAME = System("bookworm")


@pytest.mark.parametrize(
    ("host", "told", "why"),
    [
        ("citizen-db-anxi-1", HostReading(0, "", system=SAME), ""),
        ("citizen-db-anxi-1", HostReading(0, "", on_root=True, system=SAME), "--move-data"),
        ("citizen-db-anxi-1", HostReading(0, "", system=System("trixie")), "govcloud migrate"),
        ("files-anxi-1", None, "does not answer"),
        ("quorum-anxi-1", HostReading(0, "", system=System("trixie")), ""),
    ],
)
def test_host_with_data_at_risk_is_refused(host, told, why):
    """With what to do instead."""
    hosts = quanzhou()

    assert [why in text.en for text in objections(hosts, hosts.by_name[host], told)] == [True] * bool(why)
