"""Turns the plan of a test failover into OpenStack resources, with the images and flavors that the DR site has."""

import math
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime

from govcloud.errors import GateRefused
from govcloud.text import Text
from inventories.outputs import ReadStackOutputs
from operations.isolated_failover.plan import ACCESS_SERVER, IsolatedFailoverPlan, PlannedTestServer
from stacks import names
from stacks.isolated_network.spec import AccessPortSpec, IsolatedNetworkSpec, IsolatedServerSpec
from topology.model import Cloud

BYTES_PER_GIB = 1 << 30
SPARE_GIB = 4
GROWTH_FACTOR = 2
"""Volume size as a multiple of the data size. Loading a dump needs extra space for sorting while indexes are built."""


def find_access_service(cloud: Cloud, plan: IsolatedFailoverPlan) -> str:
    """Return the smallest non-application service; the test's access server uses its image and flavor."""
    services = [plan.neighbor.service, *(copy.service for copy in plan.copies if copy.kind != "application")]
    return min(services, key=lambda name: (cloud.services[name].flavor.ram_gb, cloud.services[name].flavor.vcpus))


def build_network_spec(
    cloud: Cloud,
    plan: IsolatedFailoverPlan,
    read_outputs: ReadStackOutputs,
    data_bytes: Mapping[str, int],
    *,
    run: str,
    operator: str,
    deadline: datetime,
    public_key: str,
) -> IsolatedNetworkSpec:
    """Return the specification of a test failover's network and servers.

    `data_bytes` is the size of each service's data. Raises GateRefused if the DR site lacks an image, flavor or
    network.
    """
    site, neighbor = cloud.sites[plan.site], plan.neighbor
    foundation = read_outputs(names.stack_name(cloud.name, plan.site, names.FOUNDATION))
    department = read_outputs(names.stack_name(cloud.name, plan.site, names.department_shard(neighbor.department)))
    routed = (department.get("networks") or {}).get(neighbor.zone)
    if not routed:
        raise _build_undeployed_error(plan.site, neighbor.name)

    def describe_server(name: str, service_name: str, address: str, volume_gb: int) -> IsolatedServerSpec:
        service = cloud.services[service_name]
        size, traffic = service.flavor, plan.list_traffic(address)
        image = (foundation.get("images") or {}).get(service.image)
        flavor = (foundation.get("flavors") or {}).get(names.flavor_name(cloud.name, size))
        if not image or not flavor:
            raise _build_undeployed_error(plan.site, service_name)
        volume_type = service.volume_type or site.volume_type  # a copy of encrypted data must be encrypted too
        root_gb = size.disk_gb if site.boot_from_volume else 0
        sizes = size.vcpus, size.ram_gb, volume_gb
        return IsolatedServerSpec(name, service_name, address, image, flavor, *sizes, traffic, volume_type, root_gb)

    access = describe_server(ACCESS_SERVER, find_access_service(cloud, plan), plan.access_address, 0)
    sources = tuple(dict.fromkeys(map(str, cloud.management_at(plan.site))))
    return IsolatedNetworkSpec(
        cloud=cloud.name,
        run=run,
        operator=operator,
        cidr=plan.cidr,
        deadline=deadline,
        public_key=public_key,
        access=replace(access, service=ACCESS_SERVER),
        access_port=AccessPortSpec(routed["network"], sources, routed["router"] if site.access.floating else ""),
        copies=tuple(
            describe_server(copy.name, copy.service, copy.address, _size_volume(cloud, copy, data_bytes))
            for copy in plan.copies
        ),
        availability_zone=site.availability_zone,
        volume_zone=site.volume_zone,
    )


def _size_volume(cloud: Cloud, copy: PlannedTestServer, data_bytes: Mapping[str, int]) -> int:
    """Return a test server's volume size in GiB: the declared size, reduced to fit a database's or store's data."""
    declared = cloud.services[copy.service].volume_gb or 0
    if copy.kind == "application":
        return declared
    return min(declared, math.ceil(GROWTH_FACTOR * data_bytes[copy.service] / BYTES_PER_GIB) + SPARE_GIB)


def _build_undeployed_error(site: str, subject: str) -> GateRefused:
    return GateRefused(
        Text(
            f"{site} lacks the image, flavor or network of {subject}", f"{site} 缺少 {subject} 所需的镜像、规格或网络"
        ),
        code="test-failover-site-not-deployed",
        where=site,
        fix=Text(
            "give each tested application a `dr_count` of at least 1, and run `govcloud deploy`",
            "请把每个受测应用的 `dr_count` 设为至少 1，然后执行 `govcloud deploy`",
        ),
    )
