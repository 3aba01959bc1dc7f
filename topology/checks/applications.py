"""Checks of applications as a whole: their names, their DNS service and their dependencies on each other."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.checks.application_rules import build_application_check, list_described_applications
from topology.derived.applications import DeclaredApplication, list_applications
from topology.derived.hostnames import service_domain
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.language.suggestions import suggest_value
from topology.model import Cloud
from topology.model.applications import sort_by_dependencies

_ADD_PORT = Text(
    "add port: PORT, the port on which the application serves HTTP", "请添加 port: 端口，即应用提供 HTTP 服务的端口"
)


def _list_needed_applications(cloud: Cloud) -> Iterator[tuple[DeclaredApplication, Path, str]]:
    """Yield (application, topology path, dependency name) for each dependency of one application on another."""
    for application in list_described_applications(cloud):
        for key, need in application.spec.needs.items():
            if need.application:
                yield application, (*application.path, "needs", key, "application"), need.application


def _find_unknown_applications(cloud: Cloud) -> Iterator[Problem]:
    needed = list(_list_needed_applications(cloud))
    known = dict.fromkeys(one.name for one in list_applications(cloud)) if needed else {}
    for application, path, name in needed:
        if name not in known:
            message = Text(f"there is no application {name}", f"没有名为 {name} 的应用")
            sibling = f"{application.department}-{name}"
            yield Problem(path, message, suggest_value(sibling if sibling in known else name, known))


def _find_unrouted_dependencies(cloud: Cloud) -> Iterator[Problem]:
    needed = list(_list_needed_applications(cloud))
    unrouted = {one.name: one.spec for one in list_applications(cloud) if not one.is_routed} if needed else {}
    for application, path, name in needed:
        if name in unrouted and unrouted[name].servers:
            # A self-managed application finds existing servers by itself. Its entry only sets the start order.
            if application.is_managed:
                message = Text(f"{name} has existing servers, so it has no URL", f"{name} 使用已有服务器，因此没有 URL")
                fix = Text("put its address in the program's files instead", "请改为在程序文件中填写其地址")
                yield Problem(path, message, fix)
        elif name in unrouted:
            message = Text(f"{name} has no port, so it has no URL", f"{name} 没有端口，因此没有 URL")
            yield Problem(path, message, Text(f"add `port` to {name}", f"请为 {name} 添加 `port`"))


def _find_dependency_cycles(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each dependency between applications that closes a cycle.

    In start order, only such a dependency refers to an application that does not start earlier.
    """
    order = sort_by_dependencies({one.name: one.spec for one in list_described_applications(cloud)})
    position = {name: index for index, name in enumerate(order)}
    for application, path, name in _list_needed_applications(cloud):
        own = application.name
        if position.get(name, -1) >= position[own]:
            itself = Text(f"{own} needs itself", f"{own} 依赖自身")
            mutual = Text(
                f"{own} needs {name}, which in turn depends on {own}, so neither can start first",
                f"{own} 依赖 {name}，而后者又依赖 {own}，两者都无法先启动",
            )
            yield Problem(path, itself if name == own else mutual, Text("remove this `needs` entry", "请删除该需求"))


def _find_missing_dns_services(cloud: Cloud) -> Iterator[Problem]:
    candidates = list(cloud.of_kind("dns"))
    if len(candidates) == 1:
        return
    for application in list_described_applications(cloud):
        spec = application.spec
        is_checked = (spec.port or spec.probe) and not spec.servers
        if spec.dns or not (is_checked or application.list_needs("database")):
            continue
        if candidates:
            names = ", ".join(candidates[:12])
            message = Text(
                f"the application needs exactly one dns service, but there are several: {names}",
                f"须使用一个 dns 服务，但有多个：{names}",
            )
            fix = Text(f"name one, for example dns: {candidates[0]}", f"请指定其中一个，如 dns: {candidates[0]}")
        else:
            message = Text(
                "an application with a port, a probe or a database needs a dns service, but there is none",
                "有端口、探针或数据库的应用需要 dns 服务，但拓扑中没有",
            )
            fix = Text("add a service of kind dns", "请添加一个 dns 类型的服务")
        yield Problem(application.path, message, fix)


def _find_service_name_conflicts(cloud: Cloud) -> Iterator[Problem]:
    declared = cloud.declared_services
    for application in list_described_applications(cloud):
        if (name := application.name) in declared:
            message = Text(
                f"the application's name in the cloud, {name}, is also the name of a service",
                f"该应用的全名 {name} 与一个服务同名",
            )
            yield Problem(application.path, message, Text("rename the application or the service", "请将其中之一改名"))


def _find_domain_conflicts(cloud: Cloud) -> Iterator[Problem]:
    owners: dict[str, str] = {}
    for application in list_described_applications(cloud):
        domain, path = application.spec.domain, (*application.path, "domain")
        if domain is None:
            continue
        if f".{domain}".endswith(f".{service_domain(cloud)}"):
            message = Text(
                f"DNS names under {service_domain(cloud)} are reserved for govcloud to assign",
                f"{service_domain(cloud)} 下的域名由 govcloud 分配",
            )
            own = application.build_dns_name(cloud)
            fix = Text(
                f"remove `domain`; the application already has the DNS name {own}",
                f"请删除 `domain`；该应用已有域名 {own}",
            )
            yield Problem(path, message, fix)
        elif (owner := owners.setdefault(domain, application.name)) != application.name:
            message = Text(f"{domain} is already the domain of {owner}", f"{domain} 已是 {owner} 的域名")
            yield Problem(path, message, Text("give each application its own domain", "请为每个应用使用各自的域名"))


def _find_unmet_prerequisites(cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    spec = application.spec
    for key in ("tls", "domain"):
        if getattr(spec, key) and not spec.port:
            yield Problem((key,), Text(f"{key} has no effect without a port", f"没有端口时 {key} 无效"), _ADD_PORT)
    if spec.run == "one" and not spec.program:
        message = Text(
            "govcloud cannot start and stop the instances of a self-managed application",
            "govcloud 无法启停自管应用的实例",
        )
        fix = Text(
            "add a program; or remove `run`, and let `probe.ready` fail on the standby servers",
            "请添加 program；或删除 `run`，并让备用服务器的 `probe.ready` 返回失败",
        )
        yield Problem(("run",), message, fix)
    if spec.program and not application.list_needs("database"):
        coordinated: dict[Path, object] = {
            ("run",): spec.run == "one",
            ("program", "jobs"): spec.program.jobs,
            ("program", "hooks", "migrate"): spec.program.hooks.migrate,
        }
        message = Text(
            "this must run on a single host, elected through the application's database, "
            "but the application has no database",
            "此项只能在一台主机上运行，该主机通过应用的数据库选出，但应用没有数据库",
        )
        fix = Text("add needs: {db: {database: SERVICE}}", "请添加 needs: {db: {database: 服务名}}")
        yield from (Problem(path, message, fix) for path, is_used in coordinated.items() if is_used)
    if (spec.program or spec.port) and spec.template in cloud.templates:
        sites = cloud.sites_of(application.department)
        if sites and not any(cloud.count_instances(spec, site) for site in sites):
            message = Text("the application has no server at any site", "该应用在任何中心都没有服务器")
            yield Problem(("count",), message, Text("write count: 1", "请写 count: 1"))


def _find_missing_readiness_paths(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    probe = application.spec.probe
    if application.is_routed and not application.is_managed and not (probe and probe.ready):
        message = Text(
            "DNS cannot tell which servers of this self-managed application are healthy",
            "DNS 无法判断该自管应用的哪些服务器是健康的",
        )
        fix = Text(
            "add probe: {ready: /PATH}, a path that answers 2xx while a server works",
            "请添加 probe: {ready: /路径}，该路径在服务器正常时返回 2xx",
        )
        yield Problem(("port",), message, fix)


APPLICATION_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T223",
            Text(
                "An `application` entry under `needs` names an existing application, as DEPARTMENT-APPLICATION.",
                "`application` 需求引用已有的应用，写作 部门-应用。",
            ),
        ),
        _find_unknown_applications,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T225",
            Text(
                "A needed application has a `port`, or existing `servers` if only self-managed ones need it.",
                "被依赖的应用须有 `port`；依赖方为自管应用时，也可以是使用已有 `servers` 的应用。",
            ),
        ),
        _find_unrouted_dependencies,
    ),
    TopologyCheck(
        ValidationRule(
            "T226",
            Text(
                "Applications have no dependency cycle, because their dependencies determine the start order.",
                "应用之间不得循环依赖，因为启动顺序由依赖决定。",
            ),
        ),
        _find_dependency_cycles,
    ),
    TopologyCheck(
        ValidationRule(
            "T227",
            Text(
                "An application with a port, a probe or a database has exactly one dns service.",
                "有端口、探针或数据库的应用须有且只有一个 dns 服务。",
            ),
        ),
        _find_missing_dns_services,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T228",
            Text(
                "An application's full name (DEPARTMENT-APPLICATION) differs from every service name.",
                "部门-应用 不得与服务同名。",
            ),
        ),
        _find_service_name_conflicts,
    ),
    TopologyCheck(
        ValidationRule(
            "T385",
            Text(
                "A domain belongs to one application, and lies outside the cloud's own DNS zone.",
                "一个域名只属于一个应用，且不在云自身的 DNS 区域之内。",
            ),
        ),
        _find_domain_conflicts,
    ),
    build_application_check(
        "T386",
        Text(
            "`tls` and `domain` need a port; `run: one`, jobs and migrations need a program and a database; "
            "a port or a program needs a server.",
            "`tls` 与 `domain` 需要端口；`run: one`、定时任务与迁移需要程序和数据库；端口或程序需要服务器。",
        ),
        _find_unmet_prerequisites,
    ),
    build_application_check(
        "T397",
        Text(
            "A self-managed application with a port has `probe.ready`, which DNS uses as its health check.",
            "有端口的自管应用须有 `probe.ready`，DNS 以此做健康检查。",
        ),
        _find_missing_readiness_paths,
    ),
)
