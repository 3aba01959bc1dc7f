"""A local fake of a default OpenStack installation that answers the preflight queries."""

import ssl
from typing import Any

from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, Handler, Reply, answer

PUBLIC = {
    "id": "net-1",
    "name": "public",
    "description": "",
    "router:external": True,
    "shared": False,
    "provider:network_type": "flat",
    "provider:physical_network": "physnet1",
    "provider:segmentation_id": None,
}
SUBNETS = [
    {
        "id": "sub-1",
        "network_id": "net-1",
        "name": "public",
        "description": "",
        "cidr": "198.51.100.0/24",
        "gateway_ip": "198.51.100.1",
        "allocation_pools": [{"start": "198.51.100.10", "end": "198.51.100.99"}],
    },
    {
        "id": "sub-2",
        "network_id": "net-2",
        "name": "own",
        "cidr": "10.64.224.0/24",
        "gateway_ip": None,
        "description": "",
    },
]
VERSIONS = {
    "/identity/": {"version": {"id": "v3.14", "status": "stable"}},
    "/compute/": {"version": {"id": "v2.1", "version": "2.93", "min_version": "2.1"}},
    "/image/": {"versions": [{"id": "v2.15"}, {"id": "v2.16"}]},
    "/network/": {"versions": [{"id": "v2.0"}]},
    "/block-storage/": {"version": {"id": "v3.0", "version": "3.70"}},
}
ANSWERS: dict[str, Any] = {
    **VERSIONS,
    "/identity/v3/roles": {"roles": [{"name": name} for name in ("admin", "member", "reader")]},
    "/identity/v3/role_inferences": {
        "role_inferences": [
            {"prior_role": {"name": prior}, "implies": [{"name": implied}]}
            for prior, implied in (("manager", "member"), ("member", "reader"))
        ]
    },
    "/identity/v3/projects": {"projects": [{"name": "admin", "description": "Bootstrap project"}]},
    "/identity/v3/groups": {"groups": []},
    "/identity/v3/users": {"users": []},
    "/network/v2.0/subnets": {"subnets": SUBNETS},
    "/network/v2.0/routers": {"routers": [{"id": "r1", "external_gateway_info": {"enable_snat": True}}]},
    "/network/v2.0/ports": {"ports": [{"device_id": "r1", "fixed_ips": [{"subnet_id": "sub-1"}]}]},
    "/network/v2.0/agents": {"agents": [{"configurations": {"interface_mappings": {"physnet1": "eth1"}}}]},
    f"/network/v2.0/quotas/{PROJECT}/details.json": {
        "quota": {kind: {"limit": 100, "used": 1, "reserved": 0} for kind in ("network", "subnet", "security_group")}
        | {"security_group_rule": {"limit": -1, "used": 1, "reserved": 0}}
    },
    "/compute/flavors": {"flavors": [{"name": "m1.small", "description": None}]},
    "/compute/flavors/detail": {"flavors": []},
    "/block-storage/types": {"volume_types": []},
    "/compute/os-services": {
        "services": [
            {"host": "h1", "zone": "nova", "state": "up", "status": "enabled"},
            {"host": "h2", "zone": "nova", "state": "up", "status": "disabled"},
        ]
    },
    "/compute/os-hypervisors/detail": {
        "hypervisors": [{"id": "rp-1", "hypervisor_type": "QEMU", "service": {"host": "h1"}}]
    },
    "/placement/allocation_candidates": {
        "provider_summaries": {
            "rp-1": {
                "resources": {
                    "VCPU": {"capacity": 64, "used": 4},
                    "MEMORY_MB": {"capacity": 65536, "used": 1024},
                    "DISK_GB": {"capacity": 900, "used": 100},
                }
            }
        }
    },
    "/block-storage/scheduler-stats/get_pools": {
        "pools": [{"name": "lvm", "capabilities": {"free_capacity_gb": 95.5}}]
    },
    "/image/v2/images": {
        "images": [
            {
                "id": "img-1",
                "name": "debian",
                "status": "active",
                "visibility": "public",
                "disk_format": "qcow2",
                "min_disk": 3,
                "min_ram": 0,
            }
        ]
    },
}


def stock_site(tls: ssl.SSLContext | None = None) -> FakeSite:
    """Return a site with a flat external network and the roles of an older Keystone."""
    site = FakeSite(tls)
    site.services["placement"] = "placement"
    for path, body in ANSWERS.items():
        site.on("GET", path, answer(200, body))
    site.on("GET", "/network/v2.0/networks", _networks)
    self_link = [{"rel": "self", "href": f"{site.url}/identity/v3/"}]
    entry = {"version": {"id": "v3.14", "status": "stable", "links": self_link}}
    site.on("GET", "/identity/v3", answer(200, entry))
    site.on("GET", "/identity", answer(300, {"versions": {"values": [entry["version"]]}}))
    return site


def _networks(handler: Handler) -> None:
    """Respond with the public network, unless the query's filters exclude it."""
    query = handler.path.partition("?")[2]
    fits = "shared=true" not in query and ("name=" not in query or "name=public" in query)
    answer(200, {"networks": [PUBLIC] if fits else []})(handler)


def instead(site: FakeSite, path: str, reply: Reply) -> None:
    """Replace the response for a path."""
    site._replies["GET", path] = [reply]
