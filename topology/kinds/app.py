"""The `app` service kind: stateless application servers that store their data in a database."""

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.derived.applications import RESERVED_NAMES
from topology.derived.dependencies import find_candidates
from topology.derived.service_kind import MANAGEMENT, KindIngressRule, ServiceDependency, ServiceKindSpec
from topology.derived.timings import DNS_CHECK_SECONDS
from topology.diagnostics.rules import Problem
from topology.failure_model.failure_state import ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, get_placement, group_hosts
from topology.failure_model.services import AppModel
from topology.kinds.postgresql import build_database_model
from topology.model import Cloud, SiteRole
from topology.review.context import ReviewContext, error_rule, warning_rule

PORT = 443


def find_app_database(cloud: Cloud, app: str) -> str | None:
    return next(iter(find_candidates(cloud, app, "postgresql")), None)


def _find_closed_apps(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("app").items():
        if all(opening.port != PORT for opening in service.openings):
            message = Text(f"clients cannot reach this app: port {PORT} is closed", f"端口 {PORT} 未开放，用户无法访问")
            fix = Text(
                f"add {{port: {PORT}, source: any}} to its openings",
                f"请在 openings 中添加 {{port: {PORT}, source: any}}",
            )
            yield Problem(("services", name, "openings"), message, fix)


def _find_reserved_names(context: ReviewContext) -> Iterator[Problem]:
    for name in context.cloud.of_kind("app"):
        if name in RESERVED_NAMES or name.startswith("pg-"):
            message = Text(
                f"the app's database and role would be named {name}, which is reserved by PostgreSQL or govcloud",
                f"其数据库与账户将命名为 {name}，而该名称在 PostgreSQL 或本工具中另有含义",
            )
            yield Problem(("services", name), message, Text("give the app another name", "请另取名称"))


def _build_failure_model(cloud: Cloud, name: str) -> tuple[AppModel, Mapping[ServerSlot, HostGroup]]:
    service = cloud.services[name]
    entrance = next(iter(find_candidates(cloud, name, "dns")))
    database, rests_on = build_database_model(cloud, next(iter(find_candidates(cloud, name, "postgresql"))))
    active, dr = get_placement(cloud, service, SiteRole.ACTIVE), get_placement(cloud, service, SiteRole.DR)
    proxies = get_full_placement(cloud, entrance)
    names_s = cloud.services[entrance].ttl + DNS_CHECK_SECONDS
    host_groups = {**group_hosts("server", name, (*active, *dr)), **group_hosts("entrance", entrance, proxies)}
    return AppModel(active, dr, proxies, database, names_s), {**rests_on, **host_groups}


KIND = ServiceKindSpec(
    needs=(
        ServiceDependency("postgresql", Text("an app stores its data in a database", "应用的数据保存在数据库中")),
        ServiceDependency(
            "dns",
            Text(
                "an app needs DNS for its clients and a proxy to reach its database",
                "应用经全局负载均衡对外服务，并经数据库代理访问数据库",
            ),
        ),
    ),
    ingress=(KindIngressRule("tcp", 8080, MANAGEMENT, "health of each server"),),
    drilled=True,
    shape=_build_failure_model,
    down=Text("none of its servers can reach a primary database", "没有服务器能连到主库"),
    reviews=(
        warning_rule(
            "T559",
            "An app accepts clients only from the sources in its `openings`, which must include its HTTPS port.",
            "应用只对其 openings 所列的来源开放。",
            _find_closed_apps,
        ),
        error_rule(
            "T581",
            "An app's database and database role are named after it, so its name must not be reserved.",
            "应用的数据库及其账户与应用同名。",
            _find_reserved_names,
        ),
    ),
)
