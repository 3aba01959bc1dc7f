"""The subjects of an assessment: each service, and each group of identically placed department applications."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from topology.assess.failure_models import FailureModel, ServerPoolModel
from topology.assess.failure_state import ServerSlot
from topology.assess.hosts import HostGroup, build_default_model, group_hosts
from topology.derived.dependencies import find_candidates
from topology.derived.service_kind import get_kind_spec
from topology.model import Cloud, SiteRole

APPLICATION = "application"


@dataclass(frozen=True)
class AssessedSubject:
    """A service, or a group of identically placed applications, whose availability is assessed.

    `members` holds their names, and `host_groups` the servers they depend on, by role and site.
    `is_graded` is false for an etcd cluster or a backup object store without a tier that databases use. Its failure is
    graded through its effect on those databases.
    """

    kind: str
    members: tuple[str, ...]
    tier: str | None
    failure_model: FailureModel
    host_groups: Mapping[ServerSlot, HostGroup]
    has_volumes: bool = False
    is_graded: bool = True

    @property
    def name(self) -> str:
        return self.members[0]


def list_subjects(cloud: Cloud) -> tuple[AssessedSubject, ...]:
    """Return what is assessed: the services in file order, then the groups of identically placed applications.

    Services and applications without servers are omitted.
    """
    placed = (name for name, service in cloud.services.items() if any(service.placement.values()))
    return (*(_build_service_subject(cloud, name) for name in placed), *_group_applications(cloud))


def _build_service_subject(cloud: Cloud, name: str) -> AssessedSubject:
    service = cloud.services[name]
    model, host_groups = (get_kind_spec(service.kind).shape or build_default_model)(cloud, name)
    return AssessedSubject(
        service.kind, (name,), service.tier, model, host_groups, is_graded=not _is_database_dependency(cloud, name)
    )


def _is_database_dependency(cloud: Cloud, name: str) -> bool:
    service = cloud.services[name]
    if service.kind != "etcd" and (service.kind != "object-store" or service.tier):
        return False
    databases = (other for other, one in cloud.services.items() if one.kind == "postgresql")
    return any(name in find_candidates(cloud, other, service.kind) for other in databases)


def _group_applications(cloud: Cloud) -> Iterator[AssessedSubject]:
    groups: dict[tuple[str, ServerPoolModel, bool], list[str]] = {}
    for name, department in cloud.departments.items():
        sites = cloud.sites_of(name)
        for application, spec in department.applications.items():
            counts = [(site, cloud.servers_of(spec, site)) for site in sites]
            active = tuple((s, n) for s, n in counts if n and cloud.sites[s].role is SiteRole.ACTIVE)
            dr = tuple((s, n) for s, n in counts if n and cloud.sites[s].role is SiteRole.DR)
            if not active and not dr:
                continue
            # An application that is placed only at DR sites serves its users from there.
            model = ServerPoolModel(active, dr) if active else ServerPoolModel(dr)
            has_volumes = cloud.templates[spec.template].volume_gb > 0
            groups.setdefault((spec.tier, model, has_volumes), []).append(f"{name}-{application}")
    for (tier, model, has_volumes), members in groups.items():
        host_groups = group_hosts("server", "", (*model.active, *model.dr))
        yield AssessedSubject(APPLICATION, tuple(members), tier, model, host_groups, has_volumes=has_volumes)
