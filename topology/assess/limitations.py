"""Lists what cannot be assessed from a topology, so that an omission is not mistaken for a pass."""

from collections.abc import Iterable, Iterator

from govcloud.text import Text
from topology.assess.labels import abbreviate_titles
from topology.assess.subjects import AssessedSubject
from topology.derived.network_flows import list_network_flows
from topology.failure_model.services import ApplicationModel, CacheModel, ObjectStoreModel
from topology.model import Cloud


def list_not_assessed(subjects: Iterable[AssessedSubject]) -> Iterator[Text]:
    """Yield a phrase for each risk that a topology cannot reveal, such as undeclared data on application volumes."""
    placed = list(subjects)
    applications = sum(len(one.members) for one in placed if _is_unrouted_application(one))
    storing = sum(len(one.members) for one in placed if _has_declared_volume(one))
    if applications:
        yield Text(
            f"how the users of {applications} applications are redirected to another site after a failure",
            f"{applications} 个应用的用户在故障后如何转到其他中心",
        )
    if storing:
        yield Text(
            f"whether {storing} applications keep data on their own volumes that their `data` key does not account for",
            f"{storing} 个应用的自有卷上是否有其 `data` 键未涵盖的数据",
        )
    if any(isinstance(one.failure_model, CacheModel) for one in placed):
        yield Text(
            "the contents of caches: a failover can lose some or all of them, and no RPO applies",
            "缓存中的数据：切换时可能部分或全部丢失，不适用 RPO",
        )
    if any(
        one.is_graded and isinstance(one.failure_model, ObjectStoreModel) and one.failure_model.copies == 2
        for one in placed
    ):
        yield Text(
            "objects written to a two-replica object store while one replica is down: they have only one replica",
            "两副本对象存储在一份副本失联期间确认的对象：此时仅有一份副本",
        )


def list_external_systems(cloud: Cloud) -> Iterator[Text]:
    """Yield a phrase for each external system, whose failures are not assessed, with the applications that use it."""
    for name, system in cloud.external_systems.items():
        flows = (one for one in list_network_flows(cloud) if one.target.networks and one.target.name == name)
        users = {one.name: one.title for flow in flows for one in flow.source.applications}
        en, zh = f"the external system {system.title.say('en', name)}", f"外部系统 {system.title.say('zh', name)}"
        who = abbreviate_titles(list(users), users)
        yield Text(f"{en}, needed by {who.en}", f"{zh}（{who.zh} 依赖于它）") if users else Text(en, zh)


def _is_unrouted_application(subject: AssessedSubject) -> bool:
    model = subject.failure_model
    return isinstance(model, ApplicationModel) and not (model.servers[-1].is_routed or model.servers[-1].is_managed)


def _has_declared_volume(subject: AssessedSubject) -> bool:
    """Return whether an application has volumes whose contents its department declares safe to lose."""
    model = subject.failure_model
    return isinstance(model, ApplicationModel) and subject.has_volumes and not model.servers[-1].has_unreplicated_volume
