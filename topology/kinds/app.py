"""The `app` service kind: stateless application servers that store their data in a database."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.assess.damage import Post
from topology.assess.hosts import Hosts, everywhere, placed, posts
from topology.assess.shapes import Portal
from topology.derived.dependencies import candidates
from topology.derived.service_kind import MANAGEMENT, Ingress, Kind, Need
from topology.derived.timings import DNS_CHECK_SECONDS
from topology.diagnostics.check import Flaw
from topology.kinds.postgresql import shape as database_shape
from topology.model import Cloud, SiteRole
from topology.review.context import Situation, doubt, flaw

PORT = 443
MEANT_OTHERWISE = frozenset(
    {
        *("postgres", "replicator", "rewinder", "public", "none", "template0", "template1"),
        *("all", "replication", "samerole", "sameuser"),
        *("backups", "restapi", "rewind", "superuser"),
    }
)
"""Names that are reserved by PostgreSQL, by pg_hba.conf, or by the cloud's own secrets."""


def _closed_apps(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("app").items():
        if all(opening.port != PORT for opening in service.openings):
            message = Text(f"clients cannot reach it: port {PORT} is closed", f"端口 {PORT} 未开放，用户无法访问")
            fix = Text(
                f"add {{port: {PORT}, source: any}} to its openings",
                f"请在 openings 中添加 {{port: {PORT}, source: any}}",
            )
            yield Flaw(("services", name, "openings"), message, fix)


def _taken_names(situation: Situation) -> Iterator[Flaw]:
    for name in situation.cloud.of_kind("app"):
        if name in MEANT_OTHERWISE or name.startswith("pg-"):
            message = Text(
                f"its database and database role would be named {name}, which is reserved by PostgreSQL or govcloud",
                f"其数据库与账户将命名为 {name}，而该名称在 PostgreSQL 或本工具中另有含义",
            )
            yield Flaw(("services", name), message, Text("give it another name", "请另取名称"))


def _shape(cloud: Cloud, name: str) -> tuple[Portal, Mapping[Post, Hosts]]:
    service = cloud.services[name]
    entrance = next(iter(candidates(cloud, name, "dns")))
    database, rests_on = database_shape(cloud, next(iter(candidates(cloud, name, "postgresql"))))
    active, dr = placed(cloud, service, SiteRole.ACTIVE), placed(cloud, service, SiteRole.DR)
    doors = everywhere(cloud, entrance)
    names_s = cloud.services[entrance].ttl + DNS_CHECK_SECONDS
    own = {**posts("server", name, (*active, *dr)), **posts("entrance", entrance, doors)}
    return Portal(active, dr, doors, database, names_s), {**rests_on, **own}


KIND = Kind(
    needs=(
        Need("postgresql", Text("an app stores its data in a database", "应用的数据保存在数据库中")),
        Need(
            "dns",
            Text(
                "an app needs DNS for its clients and a proxy to reach its database",
                "应用经全局负载均衡对外服务，并经数据库代理访问数据库",
            ),
        ),
    ),
    ingress=(Ingress("tcp", 8080, MANAGEMENT, "health of each server"),),
    drilled=True,
    shape=_shape,
    down=Text("none of its servers can reach a primary database", "没有服务器能连到主库"),
    reviews=(
        doubt(
            "T559",
            "An app accepts clients only from the sources in its `openings`, which must include its HTTPS port.",
            "应用只对其 openings 所列的来源开放。",
            _closed_apps,
        ),
        flaw(
            "T581",
            "An app's database and database role are named after it, so its name must not be reserved.",
            "应用的数据库及其账户与应用同名。",
            _taken_names,
        ),
    ),
)
