"""Tests that a host whose root disk holds data is not reimaged."""

from __future__ import annotations

import pytest

from health.probes.exporter import HostReading, SystemStatus
from operations.maintenance.reimage import list_reimage_blockers
from tests.inventories.recorded import quanzhou

SAME_RELEASE = SystemStatus("bookworm")


@pytest.mark.parametrize(
    ("host", "reading", "why"),
    [
        ("citizen-db-anxi-1", HostReading(0, "", system=SAME_RELEASE), ""),
        ("citizen-db-anxi-1", HostReading(0, "", on_root=True, system=SAME_RELEASE), "--move-data"),
        ("citizen-db-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), "govcloud migrate"),
        ("files-anxi-1", None, "unreachable"),
        ("quorum-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), ""),
    ],
)
def test_host_with_data_at_risk_is_refused(host, reading, why):
    """The reason names the alternative, if there is one."""
    hosts = quanzhou()

    assert [why in text.en for text in list_reimage_blockers(hosts, hosts.by_name[host], reading)] == [True] * bool(why)
