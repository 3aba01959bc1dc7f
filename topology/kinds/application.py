"""The `application` service kind: the hosts of a department's managed application.

A topology cannot declare a service of this kind. The model derives one from each application that has a `program`.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property

from govcloud.text import Text
from topology.derived.applications import (
    HEALTH_PORT,
    HTTPS_PORT,
    DeclaredApplication,
    find_dns_service,
    list_applications,
)
from topology.derived.network_flows import list_flow_ingress
from topology.derived.service_kind import MANAGEMENT, TENANTS, KindIngressRule, ServiceKindSpec, get_kind_spec
from topology.derived.timings import DNS_CHECK_SECONDS
from topology.derived.whole_servers import count_servers_by_site
from topology.failure_model.databases import DatabaseModel
from topology.failure_model.failure_state import ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, get_placement, group_hosts
from topology.failure_model.services import (
    ApplicationModel,
    ApplicationServers,
    CacheModel,
    CopyModel,
    DnsModel,
    FailureModel,
    NeededDatabase,
    NeededStore,
)
from topology.kinds.object_store import build_replica_model
from topology.model import Cloud, SiteRole

OWN_SERVERS = "server"
HostGroups = dict[ServerSlot, HostGroup]


class ApplicationModelBuilder:
    """Builds the failure models of one cloud's applications.

    An application can depend on several services of one kind. The role of a dependency's servers therefore includes
    the name of its service or application, and only the application's own servers have the role OWN_SERVERS.
    """

    def __init__(self, cloud: Cloud) -> None:
        self._cloud = cloud
        self._databases: dict[str, tuple[NeededDatabase, HostGroups]] = {}
        self._caches: dict[str, tuple[FailureModel, Mapping[ServerSlot, HostGroup]]] = {}

    def build(self, application: DeclaredApplication) -> tuple[ApplicationModel, Mapping[ServerSlot, HostGroup]]:
        """Return an application's failure model, and the groups of hosts on which it depends."""
        hosts: HostGroups = {}
        chain = self._list_in_start_order(application)
        databases = {
            name: self._add_database(name, hosts) for one in chain for name in _list_services(one, is_database=True)
        }
        stores = {
            name: self._add_store(name, hosts) for one in chain for name in _list_services(one, is_database=False)
        }
        servers = tuple(self._add_servers(one, hosts, is_own=one is application) for one in chain)
        return ApplicationModel(servers, tuple(databases.values()), tuple(stores.values())), hosts

    @cached_property
    def _by_name(self) -> dict[str, DeclaredApplication]:
        return {application.name: application for application in list_applications(self._cloud)}

    @cached_property
    def _needed_names(self) -> frozenset[str]:
        return frozenset(name for application in self._by_name.values() for name in _list_needed(application))

    def _list_in_start_order(self, application: DeclaredApplication) -> list[DeclaredApplication]:
        """Return an application's direct and indirect dependencies in start order, followed by the application."""
        ordered, seen, pending = [], {application.name}, [application]
        while pending:
            name = next((name for name in _list_needed(pending[-1]) if name not in seen), None)
            if name is None:
                ordered.append(pending.pop())
            else:
                seen.add(name)
                pending.append(self._by_name[name])
        return ordered

    def _add_database(self, name: str, hosts: HostGroups) -> NeededDatabase:
        if name not in self._databases:
            self._databases[name] = build_needed_database(self._cloud, name)
        database, renamed = self._databases[name]
        hosts |= renamed
        return database

    def _add_store(self, name: str, hosts: HostGroups) -> NeededStore:
        model = build_replica_model(self._cloud, name)
        hosts |= group_hosts(build_role(name), name, model.servers)
        return NeededStore(name, model, build_role(name))

    def _add_cache(self, name: str, hosts: HostGroups) -> CacheModel:
        if name not in self._caches:
            self._caches[name] = _build_service_model(self._cloud, name)
        model, groups = self._caches[name]
        assert isinstance(model, CacheModel)
        hosts |= groups
        return model

    def _add_dns(self, application: DeclaredApplication, hosts: HostGroups) -> DnsModel | None:
        """Return the model of the application's DNS servers and database proxies, or None if it uses neither."""
        # A managed application reaches object stores and other applications by address, through its local proxy.
        has_named_need = any(self._by_name[name].is_routed for name in _list_needed(application))
        resolves_names = not application.is_managed and (has_named_need or application.list_needs("bucket"))
        if not (application.is_routed or resolves_names or application.list_needs("database")):
            return None
        name = find_dns_service(self._cloud, application)
        if name is None:
            return None
        service, servers = self._cloud.services[name], get_full_placement(self._cloud, name)
        hosts |= group_hosts(build_role(name), name, servers)
        active = get_placement(self._cloud, service, SiteRole.ACTIVE)
        return DnsModel(build_role(name), servers, active, service.ttl + DNS_CHECK_SECONDS)

    def _add_servers(self, application: DeclaredApplication, hosts: HostGroups, *, is_own: bool) -> ApplicationServers:
        spec, role = application.spec, OWN_SERVERS if is_own else build_role(application.name)
        counts = count_servers_by_site(self._cloud, application.department, spec)
        is_shared = application.is_managed or application.name in self._needed_names
        for site, count in counts.items():
            owner = application.name if is_shared else ""
            hosts[ServerSlot(role, site)] = HostGroup(owner, site, 1, count, is_self_managed=not application.is_managed)
        # Nothing says that one existing server can take over from another, so they fail like a single one.
        placed = dict.fromkeys(counts, 1) if spec.servers else counts
        active, dr = (
            tuple((site, count) for site, count in placed.items() if self._cloud.sites[site].role is wanted)
            for wanted in (SiteRole.ACTIVE, SiteRole.DR)
        )
        has_disk_data = bool(spec.servers or spec.protect or self._cloud.get_template(spec).volume_gb)
        return ApplicationServers(
            role=role,
            # An application that is placed only at DR sites serves its users from there.
            active=active or dr,
            dr=dr if active else (),
            dns=self._add_dns(application, hosts),
            databases=_list_services(application, is_database=True),
            stores=_list_services(application, is_database=False),
            needed_roles=tuple(map(build_role, _list_needed(application))),
            is_managed=application.is_managed,
            is_routed=application.is_routed,
            single_start_s=spec.program.start_timeout if spec.program and spec.run == "one" else None,
            has_unreplicated_volume=spec.data is None and has_disk_data,
            caches=tuple(self._add_cache(need.cache, hosts) for need in spec.needs.values() if need.cache),
            copy=CopyModel(spec.protect.to, self._cloud.tiers[spec.tier].rpo) if spec.protect else None,
            is_existing=bool(spec.servers),
        )


def _build_service_model(cloud: Cloud, name: str) -> tuple[FailureModel, Mapping[ServerSlot, HostGroup]]:
    shape = get_kind_spec(cloud.services[name].kind).shape
    assert shape
    return shape(cloud, name)


def build_needed_database(cloud: Cloud, name: str) -> tuple[NeededDatabase, HostGroups]:
    """Return a database as a part of another failure model, and its hosts under their roles in that model."""
    model, groups = _build_service_model(cloud, name)
    assert isinstance(model, DatabaseModel)
    roles = tuple({build_role(group.service): slot.role for slot, group in groups.items()}.items())
    renamed = {slot._replace(role=build_role(group.service)): group for slot, group in groups.items()}
    return NeededDatabase(name, model, roles), renamed


def build_role(owner: str) -> str:
    return f"{OWN_SERVERS} of {owner}"


def _list_needed(application: DeclaredApplication) -> Iterator[str]:
    return (need.application for need in application.spec.needs.values() if need.application)


def _list_services(application: DeclaredApplication, *, is_database: bool) -> tuple[str, ...]:
    """Return the database services, or else the object stores, that hold an application's data."""
    needs = application.spec.needs.values()
    names = (need.database if is_database else need.bucket or need.store for need in needs)
    return tuple(sorted({name for name in names if name}))


def _build_failure_model(cloud: Cloud, name: str) -> tuple[ApplicationModel, Mapping[ServerSlot, HostGroup]]:
    return ApplicationModelBuilder(cloud).build(next(one for one in list_applications(cloud) if one.name == name))


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", HTTPS_PORT, MANAGEMENT, "smoke tests and drills"),
        KindIngressRule("tcp", HEALTH_PORT, MANAGEMENT, "status"),
        KindIngressRule("tcp", HEALTH_PORT, TENANTS, "health checks by the DNS servers and by monitoring"),
    ),
    ingress_of=list_flow_ingress,
    drilled=True,
    shape=_build_failure_model,
    down=Text(
        "none of the application's remaining servers can reach all its dependencies", "没有剩余的服务器能连到其全部依赖"
    ),
)
