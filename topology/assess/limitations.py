"""Lists what cannot be assessed from a topology, so that an omission is not mistaken for a pass."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from govcloud.text import Text
from topology.assess.failure_models import ObjectStoreModel
from topology.assess.subjects import APPLICATION, AssessedSubject


def list_not_assessed(subjects: Iterable[AssessedSubject]) -> Iterator[Text]:
    """Yield a phrase for each risk that a topology cannot reveal, such as unreplicated data on application volumes."""
    placed = list(subjects)
    applications = sum(len(one.members) for one in placed if one.kind == APPLICATION)
    storing = sum(len(one.members) for one in placed if one.kind == APPLICATION and one.has_volumes)
    if applications:
        yield Text(
            f"how users of {applications} applications are routed to their servers at another site",
            f"{applications} 个应用的用户如何转到其他中心的服务器",
        )
    if storing:
        yield Text(
            f"whether the data that {storing} applications keep on their own volumes is replicated to another site",
            f"{storing} 个应用自有卷上的数据在其他中心是否有副本",
        )
    if any(
        one.is_graded and isinstance(one.failure_model, ObjectStoreModel) and one.failure_model.copies == 2
        for one in placed
    ):
        yield Text(
            "objects written to a two-replica object store while one replica is down: they have only one replica",
            "两副本对象存储在一份副本失联期间确认的对象：此时仅有一份副本",
        )
