"""What a topology does not tell, so that nobody takes silence for a pass."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from govcloud.text import Text
from topology.assess.shapes import Replicas
from topology.assess.subjects import APPLICATION, Subject


def not_assessed(subjects: Iterable[Subject]) -> Iterator[Text]:
    """Yield what was not judged, with how many are concerned."""
    placed = list(subjects)
    applications = sum(len(one.members) for one in placed if one.kind == APPLICATION)
    storing = sum(len(one.members) for one in placed if one.kind == APPLICATION and one.has_volumes)
    if applications:
        yield Text(
            f"how users of {applications} applications get to their servers at another site",
            f"{applications} 个应用的用户如何转到其他中心的服务器",
        )
    if storing:
        yield Text(
            f"whether another site has what {storing} applications keep on volumes of their own",
            f"{storing} 个应用自有卷上的数据在其他中心是否有副本",
        )
    if any(one.judged and isinstance(one.shape, Replicas) and one.shape.copies == 2 for one in placed):
        yield Text(
            "what an object store with two copies acknowledges while one is away: it has a single copy",
            "两副本对象存储在一份副本失联期间确认的对象：此时仅有一份副本",
        )
