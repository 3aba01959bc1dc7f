"""Lists the resources at a site through openstacksdk, to compare them with the topology and find undeclared ones."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any

from govcloud.errors import GovcloudError
from stacks.isolated_network.resources import is_overdue_test_network
from stacks.names import PROJECT as MARK
from stacks.recovery_points.storage import parse_storage_name
from stacks.rollout.claims import find_domain_id
from stacks.rollout.owners import parse_owner
from stacks.rollout.parity import DepartmentSummary, SiteSummary
from stacks.sites import Connection, query_sites

MIB_PER_GIB = 1024
INVENTORY_TIMEOUT_S = 120.0
_ROOT_DEVICES = frozenset({"/dev/vda", "/dev/sda"})
_NETWORK_QUOTA = {
    "networks": "networks",
    "ports": "ports",
    "floating_ips": "floating_addresses",
    "security_groups": "security_groups",
    "security_group_rules": "security_group_rules",
}


@dataclass(frozen=True)
class SiteResource:
    """An OpenStack resource that is in a department's project, or is labelled as this cloud's (`project` is empty).

    `parent_id` is the id of the resource that contains it. `remove` deletes it, and is None if it may hold data or be
    in use. `made` says when and by whom it was created, as far as OpenStack records that.
    A server's `placement` is its application or service, and Nova's hash of its hypervisor.
    A volume's `root_of` is the id of the server that boots from it.
    """

    kind: str
    id: str
    name: str
    project: str
    parent_id: str = ""
    made: str = ""
    remove: Callable[[], object] | None = field(default=None, compare=False)
    role: str = ""
    placement: tuple[str, str] | None = None
    root_of: str = ""


@dataclass(frozen=True)
class SiteInventory:
    """A cloud's resources at one site.

    `summary` is compared with the topology. `resources` is searched for resources that no stack manages.
    """

    summary: SiteSummary
    resources: tuple[SiteResource, ...]


def read_site_inventory(connection: Connection, cloud: str, workers: int, domain: str | None = None) -> SiteInventory:
    """Return this cloud's resources at a site. Exceptions of openstacksdk are passed on."""
    with ThreadPoolExecutor(workers, "world") as pool:
        flavors = pool.submit(lambda: dict(_list_flavors(connection)))
        images = pool.submit(lambda: frozenset(image.name for image in connection.image.images()))
        access = pool.submit(_read_group_roles, connection)
        projects = {p.id: p.name for p in connection.identity.projects(tags=f"govcloud,{cloud}")}
        groups = pool.submit(_group_names, connection, domain)
        quotas = pool.submit(_read_network_quotas, connection)
        others = list(pool.map(lambda id_: _read_compute_and_volume_quotas(connection, id_), projects))
        listings = [pool.submit(list, read(connection, cloud, projects)) for read in _READERS]
        departments = {
            name: DepartmentSummary({**quotas.result().get(id_, {}), **other}, frozenset(access.result()[id_]))
            for (id_, name), other in zip(projects.items(), others, strict=True)
        }
        summary = SiteSummary(departments, groups.result(), flavors.result(), images.result())
        return SiteInventory(summary, tuple(resource for found in listings for resource in found.result()))


def _group_names(connection: Connection, domain: str | None) -> frozenset[str]:
    """Return the names of the Keystone groups in the cloud's domain.

    The domain is passed explicitly: with per-domain backends, Keystone would list the administrator's domain.
    """
    return frozenset(group.name for group in connection.identity.groups(domain_id=find_domain_id(connection, domain)))


def _list_flavors(connection: Connection) -> Iterator[tuple[str, tuple[int, int, int]]]:
    for flavor in connection.compute.flavors():
        yield flavor.name, (flavor.vcpus, flavor.ram // MIB_PER_GIB, flavor.disk)


def _read_group_roles(connection: Connection) -> Mapping[str, set[tuple[str, str]]]:
    """Return the Keystone role assignments as (group, role) pairs, by project id."""
    found: dict[str, set[tuple[str, str]]] = defaultdict(set)
    for assignment in connection.identity.role_assignments(include_names=True):
        project = (assignment.scope or {}).get("project")
        if project and assignment.group:
            found[project["id"]].add((assignment.group["name"], assignment.role["name"]))
    return found


def _read_network_quotas(connection: Connection) -> dict[str, dict[str, int]]:
    """Return the Neutron quotas that differ from the site's default, by project id. Needs only one API call."""
    return {
        quota.project_id: {ours: getattr(quota, theirs) for theirs, ours in _NETWORK_QUOTA.items()}
        for quota in connection.network.quotas()
    }


def _read_compute_and_volume_quotas(connection: Connection, project: str) -> dict[str, int]:
    compute = connection.compute.get_quota_set(project)
    found = {"cores": compute.cores, "ram_mb": compute.ram, "servers": compute.instances}
    if _has_volumes(connection):
        storage = connection.block_storage.get_quota_set(project)
        found |= {"volumes": storage.volumes, "disk_gb": storage.gigabytes}
    return found


def _has_volumes(connection: Connection) -> bool:
    """Return whether the site has block storage, which is optional."""
    return bool(connection.endpoint_for("block-storage"))


def _list_volumes(connection: Connection) -> Iterable[Any]:
    return connection.block_storage.volumes(details=True, all_projects=True) if _has_volumes(connection) else ()


Reader = Callable[[Connection, str, Mapping[str, str]], Iterator[SiteResource]]


def _make_reader(kind: str, read: Callable[[Connection], Iterable[Any]]) -> Reader:
    def list_resources(connection: Connection, cloud: str, projects: Mapping[str, str]) -> Iterator[SiteResource]:
        user = cache(partial(_user_name, connection))
        for item in read(connection):
            mark = str(item.description or "")
            is_overdue_test = kind == "network" and is_overdue_test_network(mark, cloud)
            if item.project_id in projects or parse_owner(mark).partition(".")[0] == cloud or is_overdue_test:
                by = user(item.user_id) if getattr(item, "user_id", None) else ""
                creation = f"{item.created_at or ''} {by}".strip()
                project, placement = projects.get(item.project_id, ""), _read_placement(item)
                root_of = find_booted_server(item) if kind == "volume" else ""
                yield SiteResource(
                    kind, item.id, item.name or "", project, made=creation, placement=placement, root_of=root_of
                )

    return list_resources


def find_booted_server(volume: Any) -> str:
    """Return the id of the server whose root disk a volume is, or ""."""
    return next((one["server_id"] for one in volume.attachments or () if one.get("device") in _ROOT_DEVICES), "")


def _read_placement(item: Any) -> tuple[str, str] | None:
    if not getattr(item, "host_id", None):
        return None
    metadata = item.metadata or {}
    return f"{metadata.get('govcloud_service', '')}/{metadata.get('application', '')}", item.host_id


def _user_name(connection: Connection, id_: str) -> str:
    answer = connection.identity.get(f"/users/{id_}", raise_exc=False)
    return str(answer.json()["user"]["name"]) if answer.ok else id_


def _list_images(connection: Connection, cloud: str, _: Mapping[str, str]) -> Iterator[SiteResource]:
    """Yield only the Glance images labelled as this cloud's, because departments may upload their own."""
    for image in connection.image.images():
        owner = parse_owner(str((image.properties or {}).get(MARK) or "")).partition(".")[0]
        # The temporary image through which a server is copied inherits the label of the image that it booted from.
        if owner == cloud and not parse_storage_name(cloud, image.name):
            yield SiteResource("image", image.id, image.name or "", "")


def _list_security_group_rules(connection: Connection, _: str, projects: Mapping[str, str]) -> Iterator[SiteResource]:
    """Yield the security group rules, except Neutron's default allow-all egress rules."""
    for rule in connection.network.security_group_rules():
        ports = dict.fromkeys(str(port) for port in (rule.port_range_min, rule.port_range_max) if port is not None)
        parts = [rule.protocol, "-".join(ports), rule.remote_ip_prefix or rule.remote_group_id]
        if rule.direction == "ingress" or any(parts):
            name = " ".join([rule.direction, *(part for part in parts if part)])
            remove = partial(connection.network.delete_security_group_rule, rule.id)
            project = projects.get(rule.project_id, "")
            yield SiteResource("rule", rule.id, name, project, rule.security_group_id, rule.created_at or "", remove)


def _list_ports(connection: Connection, _: str, projects: Mapping[str, str]) -> Iterator[SiteResource]:
    """Yield the departments' ports (not Neutron's own), their allowed address pairs, and disabled port security."""
    network = connection.network
    for port in network.ports():
        if (project := projects.get(port.project_id)) is None or port.device_owner.startswith("network:"):
            continue
        name = port.name or " ".join(fixed["ip_address"] for fixed in port.fixed_ips)
        remove = None if port.device_owner or port.device_id else partial(network.delete_port, port.id)
        yield SiteResource("port", port.id, name, project, port.network_id, port.created_at or "", remove)
        for pair in port.allowed_address_pairs or ():
            drop = partial(
                _remove_list_entry, network.get_port, network.update_port, port.id, "allowed_address_pairs", pair
            )
            address = pair["ip_address"]
            yield SiteResource("address", f"{port.id}/{address}", f"{address} of {name}", project, port.id, remove=drop)
        if is_port_unsecured(port):
            secure = partial(network.update_port, port.id, is_port_security_enabled=True)
            yield SiteResource("disabled port security", f"{port.id}/security", name, project, port.id, remove=secure)


def is_port_unsecured(port: Any) -> bool:
    """Return whether port security is disabled on a Neutron port, so that it accepts all traffic.

    openstacksdk also reports False if Neutron lacks that extension. A port with security groups is always secured.
    """
    return port.is_port_security_enabled is False and not port.security_group_ids


def _list_subnets_and_routes(connection: Connection, _: str, projects: Mapping[str, str]) -> Iterator[SiteResource]:
    """Yield the subnets, and the static routes of subnets and routers."""
    network = connection.network
    subnets = list(network.subnets())
    for one in subnets:
        yield SiteResource(
            "subnet", one.id, one.cidr, projects.get(one.project_id, ""), one.network_id, one.created_at or ""
        )
    for holders, key, get, update in (
        (network.routers(), "routes", network.get_router, network.update_router),
        (subnets, "host_routes", network.get_subnet, network.update_subnet),
    ):
        for one in holders:
            for route in one[key] or ():
                to, via, drop = (
                    route["destination"],
                    route["nexthop"],
                    partial(_remove_list_entry, get, update, one.id, key, route),
                )
                name, project = f"{to} via {via} of {one.name}", projects.get(one.project_id, "")
                yield SiteResource("route", f"{one.id}/{to}/{via}", name, project, one.id, remove=drop)


def _remove_list_entry(
    get: Callable[[str], Any], update: Callable[..., Any], id_: str, key: str, entry: object
) -> None:
    update(id_, **{key: [one for one in get(id_)[key] if one != entry]})


def _list_role_assignments(connection: Connection, _: str, projects: Mapping[str, str]) -> Iterator[SiteResource]:
    """Yield the role assignments in the departments' projects, with ids in the format that stack states use."""
    for assignment in connection.identity.role_assignments(include_names=True):
        project = (assignment.scope or {}).get("project", {}).get("id")
        if project in projects:
            who, role = assignment.group or assignment.user, assignment.role
            id_ = (
                f"/{project}/{who['id']}//{role['id']}" if assignment.group else f"/{project}//{who['id']}/{role['id']}"
            )
            path = f"/projects/{project}/{'groups' if assignment.group else 'users'}/{who['id']}/roles/{role['id']}"
            inherited = "OS-INHERIT:inherited_to" in assignment.scope
            remove = None if inherited else partial(connection.identity.delete, path, raise_exc=True)
            name = f"{projects[project]}.{who['name']}"
            yield SiteResource("access", id_, name, projects[project], project, remove=remove, role=role["name"])


_READERS = (
    _make_reader("server", lambda c: c.compute.servers(details=True, all_projects=True)),
    _make_reader("network", lambda c: c.network.networks()),
    _make_reader("router", lambda c: c.network.routers()),
    _make_reader("floating address", lambda c: c.network.ips()),
    _make_reader("volume", _list_volumes),
    _make_reader("security group", lambda c: (g for g in c.network.security_groups() if g.name != "default")),
    _list_images,
    _list_security_group_rules,
    _list_ports,
    _list_subnets_and_routes,
    _list_role_assignments,
)


def read_site_inventories(
    sites: Mapping[str, str], cloud: str, workers: int, domains: Mapping[str, str | None] | None = None
) -> Mapping[str, SiteInventory | GovcloudError]:
    """Return the cloud's OpenStack resources at each site, or the error that prevented listing them.

    `domains` maps each site to its Keystone domain.
    """

    def query_site(site: str, connection: Connection) -> SiteInventory:
        return read_site_inventory(connection, cloud, workers, (domains or {}).get(site))

    return query_sites(sites, query_site, dict.fromkeys(sites, INVENTORY_TIMEOUT_S))
