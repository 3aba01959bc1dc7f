"""The subjects of an assessment: each service, and each group of identically placed department applications."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from topology.derived.backup_policy import map_backup_policies
from topology.derived.dependencies import find_candidates
from topology.derived.protection import Protection, ProtectionCause, ProtectionState, list_protection
from topology.derived.service_kind import get_kind_spec, list_databases
from topology.failure_model.failure_state import ServerSlot
from topology.failure_model.hosts import HostGroup, build_default_model
from topology.failure_model.services import FailureModel
from topology.kind_names import MANAGED_APPLICATION
from topology.kinds.application import OWN_SERVERS, ApplicationModelBuilder
from topology.model import Cloud

APPLICATION = MANAGED_APPLICATION
"""The kind of every department's application, managed or not."""


class SubjectProtection(NamedTuple):
    """The disaster recovery protection state shared by a group of applications.

    `keeps_data` is false if the applications have no data to lose.
    """

    state: ProtectionState
    cause: ProtectionCause
    keeps_data: bool


@dataclass(frozen=True)
class AssessedSubject:
    """A service, or a group of identically placed applications, whose availability is assessed.

    `members` holds their names, and `host_groups` the servers they depend on, by role and site.
    `is_graded` is false for an etcd cluster or a backup object store without a tier that databases use. Its failure is
    graded through its effect on those databases. `protection` is None for a service. `has_daily_backup` says whether a
    database gets a full backup off site every day, and is None for anything else.
    """

    kind: str
    members: tuple[str, ...]
    tier: str | None
    failure_model: FailureModel
    host_groups: Mapping[ServerSlot, HostGroup]
    has_volumes: bool = False
    is_graded: bool = True
    protection: SubjectProtection | None = None
    has_daily_backup: bool | None = None

    @property
    def name(self) -> str:
        return self.members[0]

    @property
    def lacks_protection(self) -> bool:
        """Whether this is an application without verified DR protection: unprotected, unverified or self-replicated."""
        return self.protection is not None and self.protection.state is not ProtectionState.PROTECTED


def list_subjects(cloud: Cloud, protection: tuple[Protection, ...] | None = None) -> tuple[AssessedSubject, ...]:
    """Return the services to assess, in file order, followed by the groups of identically placed applications.

    Services and applications without servers are omitted. Pass `protection` to avoid computing it again.
    """
    placed = (name for name, service in cloud.declared_services.items() if any(service.placement.values()))
    applications = _group_applications(cloud, list_protection(cloud) if protection is None else protection)
    daily = {name: bool(one and one.is_daily and one.is_off_site) for name, one in map_backup_policies(cloud).items()}
    services = (replace(_build_service_subject(cloud, name), has_daily_backup=daily.get(name)) for name in placed)
    return (*services, *applications)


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
    return any(name in find_candidates(cloud, other, service.kind) for other in list_databases(cloud))


def _group_applications(cloud: Cloud, protection: tuple[Protection, ...]) -> Iterator[AssessedSubject]:
    """Yield the applications, grouped by identical failure behaviour.

    A managed application, or one that other applications depend on, forms a group of its own.
    """
    builder = ApplicationModelBuilder(cloud)
    groups: dict[object, tuple[AssessedSubject, list[str]]] = {}
    for one in protection:
        spec = one.application.spec
        model, host_groups = builder.build(one.application)
        own = tuple(hosts for slot, hosts in host_groups.items() if slot.role == OWN_SERVERS)
        if not own:
            continue
        shared = SubjectProtection(one.state, one.cause, keeps_data=spec.data != "none" or len(model.servers) > 1)
        has_volumes = cloud.get_template(spec).volume_gb > 0
        key = spec.tier, model, own, shared, has_volumes
        if key not in groups:
            subject = AssessedSubject(APPLICATION, (), spec.tier, model, host_groups, has_volumes, protection=shared)
            groups[key] = subject, []
        groups[key][1].append(one.application.name)
    return (replace(subject, members=tuple(members)) for subject, members in groups.values())
