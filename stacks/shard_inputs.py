"""Derives the inputs of each stack's Pulumi program from the topology and its address plan."""

from collections import Counter
from collections.abc import Container, Iterator, Mapping
from ipaddress import IPv4Network

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks import duties, ingress_rules, names
from stacks.edges import edge_network, external_networks
from stacks.fixed_ips import fixed_addresses
from stacks.ingress_rules import ServerLocation
from stacks.inputs import (
    DepartmentInputs,
    FlavorInput,
    FoundationInputs,
    ImageInput,
    NetworkInput,
    ProvidedImage,
    QuotaInput,
    RoleAssignmentInput,
    SecurityGroup,
    ServerInput,
    ServerSet,
)
from topology.addressing.addresses import AddressPlan, allocation_pool, gateway_address
from topology.addressing.server_slots import name_address_owner
from topology.derived.application_traffic import department_zones, get_service_zone
from topology.derived.applications import DeclaredApplication, find_application
from topology.derived.hostnames import server_name
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud, Department, DutyName, FlavorSize, Service, Site

PORTS_PER_SERVER = 2
SPARE_PORTS = 50
RULES_PER_GROUP = 5


def foundation_inputs(cloud: Cloud, addresses: AddressPlan, site: str, contents: Mapping[str, str]) -> FoundationInputs:
    """Return the inputs of the stack that holds a site's shared resources. They do not depend on the departments.

    `contents` maps each image name to the SHA-256 of its file.
    """
    at = cloud.sites[site]
    edges, provided = external_networks(cloud, addresses, site)
    tenants = [name for name, zone in cloud.zones.items() if zone.kind == "tenant"]
    return FoundationInputs(
        cloud=cloud.name,
        site=site,
        openstack=at.openstack,
        roles=duties.site_role_names(at),
        groups=duties.party_groups(cloud, "supervise") + duties.party_groups(cloud, "operate"),
        flavors=_list_flavors(cloud),
        images=tuple(
            ImageInput(name, image.file, contents[name], image.disk_format, image.min_disk_gb, image.min_ram_mb)
            for name, image in sorted(cloud.images.items())
            if image.file and name not in at.images
        ),
        edges=edges,
        zones=tuple(
            _build_network_input(zone, names.zone_network(cloud.name, zone), addresses.zone_subnet(zone, site), at)
            for zone in tenants
        ),
        base_group=SecurityGroup(base_group_name(cloud.name), ingress_rules.shared_ingress_rules(cloud, site)),
        provided_edges=provided,
        provided_images=tuple(ProvidedImage(name, image) for name, image in sorted(at.images.items())),
        domain=at.domain,
        flavor_properties=tuple(sorted(at.flavor_properties.items())),
    )


def department_inputs(
    cloud: Cloud, addresses: AddressPlan, site: str, department: str, withheld: Container[str] = ()
) -> DepartmentInputs:
    """Return the inputs of one department's stack at one site.

    Other departments affect these inputs only through the ingress rules that let them reach this department's servers.
    At the sites in `withheld`, the supervisors get no role.

    Raises InputInvalid if two servers would have the same name, a service has no free address, or a server needs a
    floating IP and there is no edge zone.
    """
    owner, at = cloud.departments[department], cloud.sites[site]
    edge = next((name for name, zone in cloud.zones.items() if zone.kind == "edge"), None)
    zones = department_zones(cloud, department)
    services = _find_department_services(cloud, department)
    groups = {group.name: group for group in _security_groups(cloud, addresses, site, department)}
    sets = (
        *_application_sets(cloud, addresses, department, site, groups),
        *_service_sets(cloud, addresses, services, site),
    )
    _require_unique_names(sets, f"{site}.{department}")
    _require_edge_zone(sets, edge, f"{site}.{department}")
    return DepartmentInputs(
        cloud=cloud.name,
        site=site,
        openstack=at.openstack,
        foundation=names.stack_name(cloud.name, site, names.FOUNDATION),
        department=department,
        quota=_build_quota(owner, sum(len(servers.servers) for servers in sets if servers.entered)),
        access=_list_role_assignments(cloud, at, is_supervised=site not in withheld),
        own_access=RoleAssignmentInput(f"{department}-use", duties.role_for_duty("use", at)),
        builder_role=duties.site_role_name(at, duties.BUILDER_ROLE),
        edge_zone=edge,
        edge_network=edge and edge_network(cloud, site, edge),
        availability_zone=at.availability_zone,
        nets=tuple(
            _build_network_input(zone, f"{department}-{zone}", addresses.subnet(zone, site, department), at)
            for zone in zones
        ),
        security_groups=tuple(groups.values()),
        sets=sets,
        domain=at.domain,
        volume_zone=at.volume_zone,
    )


def _find_department_services(cloud: Cloud, department: str) -> dict[str, Service]:
    return {name: service for name, service in cloud.services.items() if service.department == department}


def _list_flavors(cloud: Cloud) -> tuple[FlavorInput, ...]:
    sizes: list[FlavorSize] = [t.flavor for t in cloud.templates.values()]
    sizes += [s.flavor for s in cloud.services.values()]
    named = {names.flavor_name(cloud.name, size): size for size in sizes}
    return tuple(FlavorInput(name, size.vcpus, size.ram_gb, size.disk_gb) for name, size in sorted(named.items()))


def _build_network_input(zone: str, name: str, subnet: IPv4Network, site: Site) -> NetworkInput:
    usable, gateway = allocation_pool(subnet), str(gateway_address(subnet))
    resolvers = tuple(dict.fromkeys(map(str, site.dns_servers)))
    return NetworkInput(zone, name, str(subnet), gateway, str(usable.first), str(usable.last), resolvers)


def _build_quota(department: Department, operator_ips: int) -> QuotaInput:
    """Return a department's quota, increased by the floating IPs that operators need for SSH access."""
    quota = department.quota
    return QuotaInput(
        cores=quota.vcpus,
        ram_mb=quota.ram_gb * 1024,
        servers=quota.servers,
        volumes=quota.volumes,
        disk_gb=quota.disk_gb,
        networks=quota.networks,
        ports=quota.servers * PORTS_PER_SERVER + SPARE_PORTS,
        floating_addresses=quota.floating_addresses + operator_ips,
        security_groups=max(10, quota.security_group_rules // RULES_PER_GROUP),
        security_group_rules=quota.security_group_rules,
    )


def _list_role_assignments(cloud: Cloud, site: Site, *, is_supervised: bool) -> tuple[RoleAssignmentInput, ...]:
    held: tuple[DutyName, ...] = ("supervise", "operate") if is_supervised else ("operate",)
    return tuple(
        RoleAssignmentInput(group, duties.role_for_duty(duty, site))
        for duty in held
        for group in duties.party_groups(cloud, duty)
    )


def _security_groups(cloud: Cloud, addresses: AddressPlan, site: str, department: str) -> Iterator[SecurityGroup]:
    for application in _list_self_managed(cloud, department):
        location = ServerLocation(site, department, cloud.get_template(application.spec).zone)
        needs = ingress_rules.application_ingress(cloud, application)
        if rules := ingress_rules.resolve_ingress_rules(needs, cloud, addresses, location):
            yield SecurityGroup(application.name, rules)
    for name in sorted(_find_department_services(cloud, department)):
        rules = ingress_rules.resolve_ingress_rules(
            ingress_rules.service_ingress(cloud, name),
            cloud,
            addresses,
            ServerLocation(site, department, get_service_zone(cloud, name)),
        )
        if rules:
            yield SecurityGroup(_service_group_name(name), rules)


def base_group_name(cloud: str) -> str:
    """Return the name of the security group that all servers of a cloud use. Each site shares it across projects."""
    return f"{cloud}.base"


def _service_group_name(service: str) -> str:
    return f"service.{service}"


def _list_self_managed(cloud: Cloud, department: str) -> list[DeclaredApplication]:
    """Return the applications that a department installs itself on servers of this cloud, sorted by name.

    Applications that govcloud manages are omitted, because they are built as services.
    """
    applications = sorted(cloud.departments[department].applications.items())
    return [
        DeclaredApplication(department, key, spec) for key, spec in applications if spec.template and not spec.program
    ]


def _application_sets(
    cloud: Cloud, addresses: AddressPlan, department: str, site: str, groups: Container[str]
) -> Iterator[ServerSet]:
    applications = _list_self_managed(cloud, department)
    zones = dict.fromkeys(cloud.get_template(application.spec).zone for application in applications)
    planned = {zone: fixed_addresses(cloud, addresses, department, zone, site) for zone in zones}
    for application in applications:
        template, owner = cloud.get_template(application.spec), name_address_owner(application.key)
        opened = (application.name,) if application.name in groups else ()
        yield ServerSet(
            name=application.name,
            application=application.key,
            service=None,
            service_kind=None,
            tier=application.spec.tier,
            zone=template.zone,
            flavor=names.flavor_name(cloud.name, template.flavor),
            image=template.image,
            groups=(base_group_name(cloud.name), *opened),
            volume_gb=template.volume_gb,
            floating=template.floating,
            servers=tuple(
                ServerInput(server_name(application.name, number), planned[template.zone].get((owner, number)))
                for number in range(1, cloud.servers_of(application.spec, site) + 1)
            ),
            volume_type=cloud.sites[site].volume_type,
            root_volume_gb=template.flavor.disk_gb if cloud.sites[site].boot_from_volume else 0,
        )


def _service_sets(cloud: Cloud, addresses: AddressPlan, services: dict[str, Service], site: str) -> Iterator[ServerSet]:
    for name, service in sorted(services.items()):
        count = service.placement.get(site, 0)
        zone = get_service_zone(cloud, name)
        opened = (_service_group_name(name),) if ingress_rules.service_ingress(cloud, name) else ()
        planned = fixed_addresses(cloud, addresses, service.department, zone, site)
        hosts = [server_name(f"{name}-{site}", n) for n in range(1, count + 1)]
        application = find_application(cloud, name) if service.kind == MANAGED_APPLICATION else None
        yield ServerSet(
            name=name,
            application=application.key if application else None,
            service=name,
            service_kind=service.kind,
            tier=service.tier,
            zone=zone,
            flavor=names.flavor_name(cloud.name, service.flavor),
            image=service.image,
            groups=(base_group_name(cloud.name), *opened),
            volume_gb=service.volume_gb,
            floating=application is not None and cloud.get_template(application.spec).floating,
            servers=tuple(ServerInput(host, planned[name, n]) for n, host in enumerate(hosts, 1)),
            entered=cloud.sites[site].access.floating,
            volume_type=service.volume_type or cloud.sites[site].volume_type,
            root_volume_gb=service.flavor.disk_gb if cloud.sites[site].boot_from_volume else 0,
        )


def _require_edge_zone(sets: tuple[ServerSet, ...], edge: str | None, where: str) -> None:
    floating = [servers.name for servers in sets if (servers.floating or servers.entered) and servers.servers]
    if floating and edge is None:
        raise InputInvalid(
            Text(
                f"{floating[0]} needs floating IPs, but the topology has no edge zone",
                f"{floating[0]} 需要浮动地址，但没有出口区",
            ),
            code="edge-zone-missing",
            where=where,
            fix=Text("add a zone with kind: edge", "请添加 kind: edge 的网络区"),
        )


def _require_unique_names(sets: tuple[ServerSet, ...], where: str) -> None:
    counts = Counter(server.name for server_set in sets for server in server_set.servers)
    duplicates = [name for name, count in counts.items() if count > 1]
    if duplicates:
        raise InputInvalid(
            Text(f"two servers would be named {duplicates[0]}", f"两台服务器将同名：{duplicates[0]}"),
            code="server-name-duplicate",
            where=where,
            fix=Text("rename the application or the service", "请重命名应用或服务"),
        )
