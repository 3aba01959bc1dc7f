"""The subjects of an assessment: each service, and each group of identically placed department applications."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from topology.assess.damage import Post
from topology.assess.hosts import Hosts, posts, servers
from topology.assess.shapes import Servers, Shape
from topology.derived.dependencies import candidates
from topology.derived.service_kind import kind_of
from topology.model import Cloud, SiteRole

APPLICATION = "application"


@dataclass(frozen=True)
class Subject:
    """A service, or a group of identically placed applications, whose availability is assessed.

    `members` holds their names, and `rests_on` the servers they depend on, by role and site.
    `judged` is false for an etcd cluster or a backup object store without a tier that databases use. Its failure is
    graded through its effect on those databases.
    """

    kind: str
    members: tuple[str, ...]
    tier: str | None
    shape: Shape
    rests_on: Mapping[Post, Hosts]
    has_volumes: bool = False
    judged: bool = True

    @property
    def name(self) -> str:
        return self.members[0]


def subjects_of(cloud: Cloud) -> tuple[Subject, ...]:
    """Return the services in file order, then the application groups. Those without servers are omitted."""
    placed = (name for name, service in cloud.services.items() if any(service.placement.values()))
    return (*(_service(cloud, name) for name in placed), *_applications(cloud))


def _service(cloud: Cloud, name: str) -> Subject:
    service = cloud.services[name]
    shape, rests_on = (kind_of(service.kind).shape or servers)(cloud, name)
    return Subject(service.kind, (name,), service.tier, shape, rests_on, judged=not _for_databases(cloud, name))


def _for_databases(cloud: Cloud, name: str) -> bool:
    service = cloud.services[name]
    if service.kind != "etcd" and (service.kind != "object-store" or service.tier):
        return False
    databases = (other for other, one in cloud.services.items() if one.kind == "postgresql")
    return any(name in candidates(cloud, other, service.kind) for other in databases)


def _applications(cloud: Cloud) -> Iterator[Subject]:
    groups: dict[tuple[str, Servers, bool], list[str]] = {}
    for name, department in cloud.departments.items():
        sites = cloud.sites_of(name)
        for application, own in department.applications.items():
            counts = [(site, cloud.servers_of(own, site)) for site in sites]
            active = tuple((s, n) for s, n in counts if n and cloud.sites[s].role is SiteRole.ACTIVE)
            dr = tuple((s, n) for s, n in counts if n and cloud.sites[s].role is SiteRole.DR)
            if not active and not dr:
                continue
            # An application that is placed only at DR sites serves its users from there.
            shape = Servers(active, dr) if active else Servers(dr)
            kept = cloud.templates[own.template].volume_gb > 0
            groups.setdefault((own.tier, shape, kept), []).append(f"{name}-{application}")
    for (tier, shape, kept), members in groups.items():
        rests_on = posts("server", "", (*shape.active, *shape.dr))
        yield Subject(APPLICATION, tuple(members), tier, shape, rests_on, has_volumes=kept)
