"""No root disk is erased that holds data."""

from __future__ import annotations

import pytest

from health.probes.exporter import HostReading, SystemStatus
from operations.maintenance.reimage import list_reimage_blockers
from tests.inventories.recorded import quanzhou

SAME = SystemStatus("bookworm")


@pytest.mark.parametrize(
    ("host", "told", "why"),
    [
        ("citizen-db-anxi-1", HostReading(0, "", system=SAME), ""),
        ("citizen-db-anxi-1", HostReading(0, "", on_root=True, system=SAME), "--move-data"),
        ("citizen-db-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), "govcloud migrate"),
        ("files-anxi-1", None, "does not answer"),
        ("quorum-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), ""),
    ],
)
def test_host_with_data_at_risk_is_refused(host, told, why):
    """With what to do instead."""
    hosts = quanzhou()

    assert [why in text.en for text in list_reimage_blockers(hosts, hosts.by_name[host], told)] == [True] * bool(why)
