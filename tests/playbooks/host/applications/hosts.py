"""A cloud with managed applications, and the settings that its hosts get."""

import json
from base64 import b64encode
from typing import Any

from inventories.hosts import HostRegistry
from inventories.settings import application
from playbooks.host.applications.settings import Settings, parse_settings
from tests.inventories import clouds

SECRETS = {
    "db": "database-password-7c1f",
    "docs": "s3-key-of-docs-41aa",
    "uploads": "s3-key-91b0",
    "key": "k3y/with space",
}


def build_topology(**changed: Any) -> dict[str, Any]:
    """Return a topology in which `roads-desk` has every kind of need; `changed` replaces keys of that application."""
    data = clouds.topology()
    data["templates"]["managed"] = {
        "flavor": {"vcpus": 1, "ram_gb": 2, "disk_gb": 20},
        "zone": "extranet",
        "count": 1,
        "dr_count": 1,
    }
    common = {"template": "managed", "tier": "critical", "port": 3000, "program": {"units": ["desk.service"]}}
    needs = {
        "db": {"database": "citizen-db"},
        "docs": {"bucket": "files"},
        "uploads": {"folder": "/srv/desk/uploads", "store": "files"},
        "key": {"secret": "given"},
        "sso": {"application": "roads-login"},
    }
    data["departments"]["roads"]["applications"] = {"login": common, "desk": {**common, "needs": needs, **changed}}
    return data


def build_document(registry: HostRegistry, host: str = "roads-desk-east-1") -> dict[str, Any]:
    """Return the content of a host's desired.json."""
    variables = application.variables(registry, registry.by_name[host])
    document = {name.removeprefix("application_"): value for name, value in variables.items()}
    return json.loads(json.dumps(document | {"secrets": SECRETS, "certificate": "", "repositories": []}))


def build_settings(files: dict[str, bytes] | None = None, **changed: Any) -> Settings:
    """Return the settings of a host of `roads-desk`, whose program has `files` by their names in its folder."""
    document = build_document(clouds.hosts(build_topology(**changed)))
    document["program"]["files"] = [
        {
            "path": f"/{name.removesuffix('.j2')}",
            "base64": b64encode(content).decode(),
            "is_template": name.endswith(".j2"),
            "is_executable": content.startswith(b"#!"),
        }
        for name, content in (files or {}).items()
    ]
    return parse_settings(document)
