"""Tests that a host whose root disk holds data is not reimaged."""

import pytest

from health.probes.exporter import HostReading, SystemStatus
from operations.maintenance.reimage import list_reimage_blockers
from tests.inventories import clouds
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


@pytest.mark.parametrize(
    ("template", "keys", "is_refused"),
    [
        ("office", {"needs": {"db": {"database": "citizen-db"}}}, False),
        ("office", {"data": "none"}, False),
        ("office", {}, True),
        ("office", {"data": "own-replication"}, True),
        ("web", {"needs": {"db": {"database": "citizen-db"}}}, True),
    ],
)
def test_application_host_is_reimaged_only_without_local_data(template, keys, is_refused):
    """A volume that the topology does not explain may hold data, and then the root disk may as well."""
    data, application = (
        clouds.topology(),
        {"template": template, "tier": "critical", "program": {"units": ["a.service"]}},
    )
    data["departments"]["roads"]["applications"] = {"cases": application | keys}
    hosts = clouds.hosts(data)

    assert bool(list(list_reimage_blockers(hosts, hosts.of_service("roads-cases")[0], None))) is is_refused
