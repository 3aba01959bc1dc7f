"""Checks before a drill on production that the surviving servers have enough capacity and current replicas."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from dr_drills.drills.resolution import PlannedFault
from govcloud.text import Text
from health.verdicts import CheckResult
from topology.assess.capacity import CloudCapacity
from topology.derived.applications import list_applications
from topology.derived.rehearsals import PLATFORM_KINDS, classify_fault, map_host_services
from topology.derived.service_kind import list_databases
from topology.model import Cloud, SiteRole
from topology.planning.cluster_state import NO_SITE, UNKNOWN_SITE, ClusterState, Tristate

READINESS_RULES = frozenset({"S31", "S32", "S33", "S34", "S35", "S36"})
"""The IDs of the `status` checks of application readiness. Failed jobs and old certificates are left out."""
_RESOURCE_NAMES = {
    "vcpus": Text("vCPUs", "个 vCPU"),
    "ram_gb": Text("GiB of memory", "GiB 内存"),
    "disk_gb": Text("GiB of block storage", "GiB 块存储"),
}


def list_lost_sites(faults: Iterable[PlannedFault]) -> set[str]:
    return {fault.name for fault in faults if fault.kind == "site"}


def list_shortages(cloud: Cloud, faults: Sequence[PlannedFault]) -> Iterator[Text]:
    """Yield a message for each shortage that the faults would cause: of active sites, servers or spare capacity."""
    lost = list_lost_sites(faults)
    active = {name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE}
    left, needed = len(active - lost), cloud.rules.min_active_sites
    if lost & active and left < needed:
        yield Text(
            f"{left} active site(s) would remain, and rules.min_active_sites is {needed}",
            f"将只剩 {left} 个生产中心，而 rules.min_active_sites 为 {needed}",
        )
    failed = {one.name for one in faults if one.kind == "host" and classify_fault(one.fault, one.kind) == "host"}
    hosts = map_host_services(cloud)
    surviving = {service for host, (service, site) in hosts.items() if site not in lost and host not in failed}
    for name in dict.fromkeys(service for service, _ in hosts.values() if service not in surviving):
        # Clients do not notice the absence of a package repository or of monitoring.
        if cloud.services[name].kind not in PLATFORM_KINDS - {"etcd", "dns"}:
            yield Text(f"no server of {name} would remain", f"{name} 将没有剩余的服务器")
    spare = CloudCapacity(cloud).compute_spare_without(lost)
    for resource, unit in _RESOURCE_NAMES.items():
        free, need = sum(amounts[resource] for amounts in spare.free.values()), spare.lost[resource]
        if free < need:
            yield Text(
                f"the lost servers need {need} {unit.en}, and the remaining sites have {free} free",
                f"失效的服务器需要 {need} {unit.zh}，而其余中心只有 {free} 可用",
            )


def list_stale_replicas(cloud: Cloud, states: Mapping[str, ClusterState], affected: Collection[str]) -> Iterator[Text]:
    """Yield a message for each replica of an `affected` database that is not confirmed to be in sync."""
    for name in (name for name in list_databases(cloud) if name in affected):
        state = states.get(name)
        if state is None or state.holder in {NO_SITE, UNKNOWN_SITE} or state.quorum is not Tristate.YES:
            yield Text(f"{name} has no known primary with an etcd quorum", f"无法确认 {name} 有主库且 etcd 有多数派")
            continue
        for site, node in state.nodes.items():
            is_sync_due = cloud.services[name].sync == "city" and site in state.city
            if site == state.holder:
                continue
            if node.streaming is not Tristate.YES:
                yield Text(
                    f"the standby of {name} at {site} is not confirmed to be streaming from the primary",
                    f"无法确认 {name} 在 {site} 的备库正在跟随主库",
                )
            elif is_sync_due and site not in (state.copies or ()):
                yield Text(
                    f"the standby of {name} at {site} is not synchronous", f"{name} 在 {site} 的备库未处于同步状态"
                )


def list_degraded_applications(
    cloud: Cloud, findings: Iterable[CheckResult], affected: Collection[str]
) -> Iterator[Text]:
    """Yield a message for each `status` finding that an `affected` application has instances that are not ready."""
    applications = [one for one in list_applications(cloud) if one.name in affected]
    names = {name for one in applications for name in (one.name, one.build_dns_name(cloud))}
    names |= {host for host, (service, _) in map_host_services(cloud).items() if service in names}
    for one in findings:
        if one.rule in READINESS_RULES and names & {one.subject, one.where}:
            yield Text(*(f"{one.rule} {one.subject} {one.where}: {message}" for message in one.message))
