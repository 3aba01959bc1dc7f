"""A small topology with a managed and a self-managed application, and without the demo application."""

from typing import Any

from inventories.hosts import HostRegistry
from tests.inventories import clouds

PROGRAM = {"packages": ["tracker"], "units": ["tracker.service"]}


def topology(**changed: Any) -> dict[str, Any]:
    """Return the topology; `changed` replaces services. The platform is in `extranet`.

    `roads-tracker` is managed and in `private`. `roads-portal` is self-managed, in `extranet`, and needs the tracker.
    """
    data = clouds.topology(**{"permits": None, **changed})
    data["templates"]["office"]["dr_count"] = 1
    data["departments"]["roads"]["applications"] |= {
        "tracker": {
            "template": "office",
            "tier": "critical",
            "port": 3000,
            "domain": "tracker.example.org",
            "program": dict(PROGRAM),
            "needs": {
                "db": {"database": "citizen-db"},
                "uploads": {"folder": "/srv/uploads", "store": "files", "size_gb": 1},
                "key": {"secret": "generated"},
                "token": {"secret": "given"},
            },
        },
        "portal": {
            "template": "web",
            "tier": "critical",
            "port": 8443,
            "tls": True,
            "probe": {"ready": "/ready?deep=1", "timeout": "2m", "write": [{"post": "/x", "json_body": {"a": None}}]},
            "needs": {
                "db": {"database": "citizen-db"},
                "docs": {"bucket": "files"},
                "token": {"secret": "given"},
                "tracker": {"application": "roads-tracker"},
            },
        },
    }
    return data


def hosts(**changed: Any) -> HostRegistry:
    return clouds.hosts(topology(**changed))
