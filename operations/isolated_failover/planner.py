"""Plans a test failover: the applications, the DR site, the hosts that supply data, and the test servers. No I/O."""

from collections.abc import Sequence
from ipaddress import IPv4Network

from dr_drills.evidence.isolated_failovers import DataSource
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from inventories.hosts import HostRegistry
from operations.isolated_failover.engines import get_database_engine
from operations.isolated_failover.plan import (
    CLIENT_PORTS,
    FIRST_HOST_NUMBER,
    SUBNET_CANDIDATES,
    CopyKind,
    IsolatedFailoverPlan,
    PlannedTestServer,
)
from topology.derived.applications import DeclaredApplication, find_application, list_applications
from topology.derived.hostnames import server_name
from topology.derived.service_kind import get_kind_spec, is_database
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud, SiteRole


def select_applications(cloud: Cloud, names: Sequence[str]) -> tuple[DeclaredApplication, ...]:
    """Return the applications to test, together with the applications that they depend on.

    Without `names`, all managed applications that allow a test failover are selected. Raises InputInvalid for an
    unknown name, and GateRefused if an application is self-managed or none is selected.
    """
    waiting = [_require_application(cloud, name) for name in names] or [
        one
        for one in list_applications(cloud)
        if one.is_managed and one.spec.drills and TEST_FAILOVER in one.spec.drills.allow
    ]
    if not waiting:
        raise GateRefused(
            Text("no managed application allows a test failover", "没有托管应用允许隔离切换测试"),
            code="test-failover-nothing-selected",
            where=cloud.name,
            fix=Text(
                "add `drills: {allow: [test-failover]}` to an application",
                "请为应用添加 `drills: {allow: [test-failover]}`",
            ),
        )
    selected: dict[str, DeclaredApplication] = {}
    while waiting:
        application = waiting.pop(0)
        if not application.is_managed:
            raise _build_self_managed_error(application)
        if selected.setdefault(application.name, application) is application:
            needs = application.list_needs("application")
            waiting += [_require_application(cloud, need.spec.application or "") for need in needs]
    return tuple(selected.values())


def plan_isolated_failover(registry: HostRegistry, names: Sequence[str], source: DataSource) -> IsolatedFailoverPlan:
    """Plan a test failover at the first DR site that has all required data. Raises InputInvalid or GateRefused."""
    cloud = registry.cloud
    applications = select_applications(cloud, names)
    refusals = []
    for site in dict.fromkeys(host.site for host in registry.hosts if registry.role(host) is SiteRole.DR):
        try:
            return _plan_at_site(registry, applications, site, source)
        except GateRefused as refusal:
            refusals.append(refusal)
    if refusals:
        raise refusals[0]
    raise GateRefused(
        Text("the cloud has no hosts at a DR site", "该云在灾备中心没有主机"),
        code="test-failover-source-missing",
        where=cloud.name,
        fix=Text("place the services at a site with `role: dr`", "请把服务部署到 `role: dr` 的中心"),
    )


def _plan_at_site(
    registry: HostRegistry, applications: tuple[DeclaredApplication, ...], site: str, source: DataSource
) -> IsolatedFailoverPlan:
    kinds: dict[str, CopyKind] = {
        need.service: "database" if need.kind == "database" else "store"
        for application in applications
        for need in application.list_needs()
        if need.service
    }
    sources = {service: _find_source_host(registry, service, kind, site, source) for service, kind in kinds.items()}
    kinds |= {application.name: "application" for application in applications}
    cidr = choose_subnet(registry.cloud)
    if len(kinds) > cidr.num_addresses - FIRST_HOST_NUMBER - 2:
        raise GateRefused(
            Text(
                f"{len(kinds)} servers do not fit into one test network", f"一个测试网络容纳不下 {len(kinds)} 台服务器"
            ),
            code="test-failover-too-large",
            fix=Text("choose fewer applications with --application", "请用 --application 选择较少的应用"),
        )
    copies = tuple(
        PlannedTestServer(
            *(server_name(f"test-{service}", 1), service, kind, str(cidr[number])),
            port=CLIENT_PORTS.get(kind) or get_kind_spec(registry.cloud.services[service].kind).database_port,
            source_host=sources.get(service, ""),
        )
        for number, (service, kind) in enumerate(kinds.items(), FIRST_HOST_NUMBER + 1)
    )
    local = [host for host in registry.hosts if host.site == site]
    neighbor = min(local, key=lambda host: not is_database(registry.service(host)))
    return IsolatedFailoverPlan(site, source, applications, cidr, copies, neighbor)


def _find_source_host(registry: HostRegistry, service: str, kind: CopyKind, site: str, source: DataSource) -> str:
    if kind == "database" and source == "backup":
        hosts = get_database_engine(registry.cloud, service).list_backup_readers(registry, service)
        what = Text(f"{service} has no backup repository at {site}", f"{service} 在 {site} 没有备份库")
        fix = Text(
            "place an object store at that site, or use --source replica",
            "请在该中心部署对象存储，或使用 --source replica",
        )
    else:
        hosts = list(registry.of_service(service))
        what = Text(f"{service} has no replica at {site}", f"{service} 在 {site} 没有副本")
        fix = Text(
            "add the site to the service's `placement`; for a database, --source backup also works",
            "请把该中心加入服务的 `placement`；数据库也可以使用 --source backup",
        )
    if found := next((host.name for host in hosts if host.site == site), None):
        return found
    raise GateRefused(what, code="test-failover-source-missing", where=f"services.{service}", fix=fix)


def choose_subnet(cloud: Cloud) -> IPv4Network:
    """Return a subnet that the cloud does not use, so that a test address is never that of a production host."""
    used = [network for zone in cloud.zones for network in cloud.ranges_of(zone)]
    used += [network for site in cloud.sites for network in cloud.management_at(site)]
    for candidate in map(IPv4Network, SUBNET_CANDIDATES):
        if not any(candidate.overlaps(network) for network in used):
            return candidate
    listed = ", ".join(SUBNET_CANDIDATES)
    raise GateRefused(
        Text(
            f"every candidate subnet for the test network overlaps the cloud's ranges: {listed}",
            f"该云占用了测试网络的全部候选地址：{listed}",
        ),
        code="test-failover-subnet-unavailable",
        where="zones",
        fix=Text(
            "keep one of these subnets out of `zones` and `management`",
            "请勿在 `zones` 与 `management` 中使用其中一个网段",
        ),
    )


def _require_application(cloud: Cloud, name: str) -> DeclaredApplication:
    if application := find_application(cloud, name):
        return application
    raise InputInvalid(
        Text(f"the topology has no application {name}", f"拓扑中没有应用 {name}"),
        code="application-unknown",
        where=cloud.name,
        fix=Text("`govcloud app list PATH` shows the names", "`govcloud app list PATH` 可列出应用名称"),
    )


def _build_self_managed_error(application: DeclaredApplication) -> GateRefused:
    return GateRefused(
        Text(
            "this application is self-managed, so govcloud cannot test it or the applications that depend on it",
            "该应用由部门自行管理，govcloud 无法测试该应用及依赖它的应用",
        ),
        code="test-failover-self-managed",
        where=application.current_name,
        fix=Text(
            "choose other applications; `govcloud restore PATH --at TIME --database NAME --keep` provides a copy of its"
            " database",
            "请选择其他应用；`govcloud restore PATH --at 时刻 --database 名称 --keep` 可提供其数据库的副本",
        ),
    )
