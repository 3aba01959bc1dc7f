"""A topology with three applications' databases and an external PostgreSQL server."""

from typing import Any

from tests.playbooks.host.database.application_databases import build_topology

PROVINCE = {"networks": ["192.0.2.0/24"], "postgresql": {"hosts": ["192.0.2.1"], "user": "city"}}


def build_flow_topology(**flows: dict[str, Any]) -> dict[str, Any]:
    """Each flow replicates the table `people` from `one` to `two`, unless it says otherwise."""
    default = {"source": "one", "target": "two", "tables": ["people"]}
    return build_topology({name: {"name": name} for name in ("one", "two", "three")}) | {
        "external_systems": {"province": PROVINCE},
        "data_flows": {name: default | flow for name, flow in flows.items()},
    }
