"""Applications of the cloud itself: stateless servers that keep what they are told in a database."""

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
"""To PostgreSQL, to the file that says who may connect to it, and among the secrets of a cloud."""


def _closed_apps(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("app").items():
        if all(opening.port != PORT for opening in service.openings):
            message = Text(f"nobody reaches it: port {PORT} is closed", f"端口 {PORT} 未开放，用户无法访问")
            fix = Text(
                f"add {{port: {PORT}, source: any}} to its openings",
                f"请在 openings 中添加 {{port: {PORT}, source: any}}",
            )
            yield Flaw(("services", name, "openings"), message, fix)


def _taken_names(situation: Situation) -> Iterator[Flaw]:
    for name in situation.cloud.of_kind("app"):
        if name in MEANT_OTHERWISE or name.startswith("pg-"):
            message = Text(
                f"its database and its account there would be named {name}, which means something else to PostgreSQL "
                "or to this tool",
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
        Need("postgresql", Text("an app keeps what it is told in a database", "应用的数据保存在数据库中")),
        Need(
            "dns",
            Text(
                "an app is found, and finds its database, through an entrance",
                "应用经入口对外服务并访问数据库",
            ),
        ),
    ),
    ingress=(Ingress("tcp", 8080, MANAGEMENT, "health of each server"),),
    drilled=True,
    shape=_shape,
    down=Text("no server of it reaches a primary any more", "没有服务器能连到主库"),
    reviews=(
        doubt(
            "T559",
            "An app is open to whom its openings name, and to nobody else.",
            "应用只对其 openings 所列的来源开放。",
            _closed_apps,
        ),
        flaw(
            "T581",
            "An app's database and its account there have the app's name.",
            "应用的数据库及其账户与应用同名。",
            _taken_names,
        ),
    ),
)
