"""Ansible variables for HAProxy, which runs on each DNS host and routes to the database primary and replicas."""

from __future__ import annotations

from typing import Any

from inventories.clusters import scope, store
from inventories.hosts import Host, Register
from topology.kinds.dns import databases, pool_port, write_port
from topology.language.postgresql_parameters import count_pooler_clients
from topology.model import SiteRole


def variables(register: Register, host: Host) -> dict[str, Any]:
    led_to = databases(register.cloud, host.service)
    if not led_to:
        return {}
    return {
        "haproxy_site": host.site,
        "haproxy_address": host.address,
        "haproxy_clusters": [_cluster(register, host.service, database) for database in led_to],
    }


def _cluster(register: Register, entrance: str, database: str) -> dict[str, Any]:
    city = register.of_role(database, SiteRole.ACTIVE)
    port = write_port(register.cloud, entrance, database)
    service, pooled = register.cloud.services[database], pool_port(register.cloud, entrance, database)
    return {
        "service": database,
        "write_port": port,
        "read_port": port + 1,
        "connections": service.connections,
        **({"pool_port": pooled, "pool_clients": count_pooler_clients(service)} if pooled else {}),
        "city_scope": database,
        "city": [{**host.peer, "site": host.site} for host in city],
        "city_etcd": [member.peer for member in store(register, city[0])] if city else [],
        "dr": [
            {
                "scope": scope(register, host),
                **host.peer,
                "site": host.site,
                "etcd": [member.peer for member in store(register, host)],
            }
            for host in register.of_role(database, SiteRole.DR)
        ],
    }
