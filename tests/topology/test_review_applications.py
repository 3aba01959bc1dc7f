"""Tests that the design review treats a managed application as one application, not also as a service."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology import protection_town as town
from topology.assess.server_changes import list_server_changes
from topology.validate import validate

PERMITS = "departments.land.applications.permits"


def list_findings(folder: Path, changes: dict[str, Any], **applications: dict[str, Any]) -> list[tuple[str, str]]:
    return [(one.id, one.path) for one in validate([town.write_cloud(folder, changes, **applications)]).findings]


@pytest.mark.parametrize("application", [town.MANAGED, town.SELF_MANAGED], ids=["managed", "self-managed"])
@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"departments.land.quota.vcpus": 2}, []),
        ({"departments.land.quota.vcpus": 1}, [("T541", "departments.land.quota.vcpus")]),
        (
            {"templates.small.flavor.ram_gb": 260, "sites.a.capacity.ram_gb": 900, "sites.b.capacity.ram_gb": 900},
            [("T541", "templates.small.flavor.ram_gb")],
        ),
        (
            {"templates.small.openings.+": {"port": 22, "source": "any"}},
            [("T551", "templates.small.openings.1.source")],
        ),
        ({"templates.small.openings.0.port": 8443}, [("T576", f"{PERMITS}.template")]),
        ({f"{PERMITS}.dr_count": 3}, [("T538", PERMITS)]),
        ({f"{PERMITS}.count": 8}, []),
        ({"services.db.tier": "low"}, [("T527", "services.db.tier")]),
        ({f"{PERMITS}.needs.db.size_gb": 50}, []),
        ({f"{PERMITS}.needs.db.size_gb": 51}, [("T577", "services.db.volume_gb")]),
    ],
)
def test_mistake_is_reported_once_where_it_was_written(
    application: dict[str, Any], changes: dict[str, Any], expected: list[tuple[str, str]], tmp_path: Path
) -> None:
    """A quota that the servers just fill shows that they are counted once."""
    assert list_findings(tmp_path, changes, permits=application) == expected


@pytest.mark.parametrize("application", [town.MANAGED, town.SELF_MANAGED], ids=["managed", "self-managed"])
def test_routed_servers_can_exceed_the_reserved_addresses(application: dict[str, Any], tmp_path: Path) -> None:
    """Only the size of the subnet limits them."""
    nine = {f"{PERMITS}.count": 9}

    for prefix in (26, 29):
        path = town.write_cloud(tmp_path, nine | {"zones.extranet.subnet_prefix": prefix}, permits=application)
        assert ("T546" in {one.id for one in validate([path]).findings}) == (prefix == 29)


def test_worker_without_a_port_needs_no_opening(tmp_path: Path) -> None:
    """No user connects to it."""
    worker = {**town.UNVERIFIED, "program": town.MANAGED["program"]}

    assert list_findings(tmp_path, {"templates.small.openings": None}, permits=worker) == []


def test_needed_application_of_a_lower_tier_is_reported(tmp_path: Path) -> None:
    """The warning points to the tier of the needed application."""
    permits = town.add_needs(town.MANAGED, sso={"application": "land-login"})

    findings = list_findings(tmp_path, {}, permits=permits, login={**town.STATELESS, "tier": "low"})

    assert findings == [("T527", "departments.land.applications.login.tier")]


def test_becoming_managed_replaces_the_servers(tmp_path: Path) -> None:
    """The hosts of a managed application have other names than the department's own servers."""
    before, after = (town.build_cloud(tmp_path, permits=one) for one in (town.SELF_MANAGED, town.MANAGED))

    changes = {(one.act.id, one.owner, *one.names) for one in list_server_changes(before, after) if one.site == "a"}

    assert changes == {("make", PERMITS, "land-permits-a-1"), ("delete", PERMITS, "land-permits-1")}
