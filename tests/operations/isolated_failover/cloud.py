"""A small cloud with applications of two departments, for planning test failovers."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml

from inventories.hosts import HostRegistry, build_host_registry
from topology.addressing.addresses import plan_addresses
from topology.model import Cloud

SMALL_CITY = Path(__file__).parents[2] / "lab" / "serve" / "small_city.yaml"
PORTAL, LOGIN, FORMS, LEGACY = "health-portal", "police-login", "police-forms", "police-legacy"


def describe_application(needs: dict[str, Any], **more: Any) -> dict[str, Any]:
    program = {"units": ["app.service"], "jobs": {"mail": {"schedule": "03:00", "command": ["/bin/true"]}}}
    return {"template": "web", "tier": "critical", "port": 8000, "needs": needs, "program": program, **more}


def build_registry(edit: Callable[[dict[str, Any]], object] = lambda _: None) -> HostRegistry:
    """Return the hosts of the cloud. The portal allows the test and needs the login; the legacy one is self-managed."""
    document = yaml.safe_load(SMALL_CITY.read_text(encoding="utf-8"))
    database, quota = {"database": "records"}, {"vcpus": 16, "ram_gb": 32, "disk_gb": 256}
    portal = describe_application(
        {"db": database, "scans": {"bucket": "files"}, "key": {"secret": "generated"}, "sso": {"application": LOGIN}},
        drills={"allow": ["test-failover"]},
        probe={"write": [{"sql": "SELECT {mark}"}]},
    )
    police = {
        "login": describe_application({"db": database, "token": {"secret": "given"}}),
        "forms": describe_application({"old": {"application": LEGACY}}),
        "legacy": describe_application({"db": database}, program=None),
    }
    document["templates"] = {"web": {"flavor": {"vcpus": 1, "ram_gb": 1, "disk_gb": 10}, "zone": "core", "dr_count": 1}}
    document["departments"] |= {
        "health": {"quota": quota, "applications": {"portal": portal}},
        "police": {"quota": quota, "applications": police},
    }
    edit(document)
    cloud = Cloud.model_validate(document)
    return build_host_registry(cloud, plan_addresses(cloud))
