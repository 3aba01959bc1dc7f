"""API calls to the stock site: service registration, the provider network and the readiness check."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import openstack
import openstack.config
import yaml
from openstack.exceptions import SDKException

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.namespaces import in_namespace
from lab.passwords import write_private
from lab.stock.layout import (
    API_ADDRESS,
    CLOUD_NAME,
    EXTERNAL_CIDR,
    GATEWAY,
    OPERATOR_NETNS,
    PHYSICAL_NETWORK,
    POOL,
    REGION,
)

READY_TIMEOUT_S = 600.0
# For each service: its account name, its catalog type, and the port and path of its API.
SERVICES = (
    ("glance", "image", "9292"),
    ("placement", "placement", "8778"),
    ("nova", "compute", "8774/v2.1"),
    ("neutron", "network", "9696"),
    ("cinder", "volumev3", "8776/v3/%(project_id)s"),
)


def write_clouds(path: Path, password: str) -> None:
    """Write a clouds.yaml file with the administrator's credentials for the stock (unmodified) OpenStack test site."""
    auth = {
        "auth_url": f"http://{API_ADDRESS}:5000/v3",
        "username": "admin",
        "password": password,
        "project_name": "admin",
        "user_domain_name": "Default",
        "project_domain_name": "Default",
    }
    entry = {"region_name": REGION, "identity_api_version": "3", "auth": auth}
    write_private(path, yaml.safe_dump({"clouds": {CLOUD_NAME: entry}}, sort_keys=False))


@contextmanager
def connect_as_admin(clouds_yaml: Path) -> Iterator[Any]:
    """Yield an OpenStack SDK connection as the administrator, made from the operator's network namespace."""
    region = openstack.config.OpenStackConfig(config_files=[str(clouds_yaml)]).get_one(cloud=CLOUD_NAME)
    with in_namespace(OPERATOR_NETNS), openstack.connection.Connection(config=region) as cloud:
        yield cloud


def register_services(cloud: Any, password: str) -> None:
    """Create the service accounts and register their endpoints in the catalog."""
    keystone = cloud.identity
    project = keystone.create_project(name="service", domain_id="default")
    admin = keystone.find_role("admin", ignore_missing=False)
    for name, kind, path in SERVICES:
        user = keystone.create_user(name=name, password=password, domain_id="default")
        keystone.assign_project_role_to_user(project, user, admin)
        service = keystone.create_service(name=name, type=kind)
        for interface in ("public", "internal", "admin"):
            url = f"http://{API_ADDRESS}:{path}"
            keystone.create_endpoint(service_id=service.id, interface=interface, region_id=REGION, url=url)


def create_provider_network(cloud: Any) -> None:
    """Create the flat, shared provider network, with the data center's router as its gateway."""
    physical = {"provider_physical_network": PHYSICAL_NETWORK, "provider_network_type": "flat"}
    public = cloud.network.create_network(name="public", is_router_external=True, is_shared=True, **physical)
    pool = [{"start": POOL[0], "end": POOL[1]}]
    addresses = {"ip_version": 4, "cidr": EXTERNAL_CIDR, "gateway_ip": GATEWAY, "allocation_pools": pool}
    cloud.network.create_subnet(name="public", network_id=public.id, is_dhcp_enabled=False, **addresses)


def await_ready(clouds_yaml: Path) -> None:
    """Wait until every registered service and agent has sent a heartbeat since clouds.yaml was written.

    On timeout, raises OutsideFailed with the names of those that have not.
    """
    since = datetime.fromtimestamp(clouds_yaml.stat().st_mtime, UTC).replace(tzinfo=None).isoformat()
    end = time.monotonic() + READY_TIMEOUT_S
    while unready := _list_unready_services(clouds_yaml, since):
        if time.monotonic() > end:
            names = ", ".join(unready)
            raise OutsideFailed(
                Text(
                    f"the site is running, but these services sent no heartbeat: {names}",
                    f"站点已运行，但以下服务未上报心跳：{names}",
                ),
                code="stock-services-not-ready",
                fix=Text(
                    "read the logs: python -m lab.stock shell journalctl",
                    "请查看日志：python -m lab.stock shell journalctl",
                ),
            )
        time.sleep(2)


def _list_unready_services(clouds_yaml: Path, since: str) -> list[str]:
    """Return the OpenStack services that sent no heartbeat after `since`, or the error text if the API call fails."""
    try:
        with connect_as_admin(clouds_yaml) as cloud:
            heartbeats = [(service.binary, service.updated_at or "") for service in cloud.compute.services()]
            heartbeats += [(agent.binary, agent.last_heartbeat_at or "") for agent in cloud.network.agents()]
            heartbeats += [(service.binary, service.updated_at or "") for service in cloud.block_storage.services()]
    except SDKException as error:
        return [str(error)]
    return [name for name, when in heartbeats if when.replace(" ", "T") < since]
