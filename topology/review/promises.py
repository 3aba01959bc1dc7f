"""Promises against what keeps them: copies, leases, what a service stands on."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations

from govcloud.text import Text
from topology.derived.service_kind import kind_of
from topology.diagnostics.check import Flaw
from topology.language.values import duration
from topology.model import Tier
from topology.review.context import Situation, doubt
from topology.standards.recovery_levels import LEVELS

MOST_LOSS = {level: LEVELS[level].most_rpo for level in (6, 5)}
"""By level of GB/T 20988: the RPO in seconds of its informative annex, where editions and readers agree."""


def _not_synchronous(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.services.items():
        tier = situation.tier(service.tier)
        if tier is None or tier.rpo:
            continue
        if service.kind == "postgresql" and service.sync == "none":
            message = Text(
                f"{service.tier} allows no loss, and nothing makes a commit wait for a second copy",
                f"{service.tier} 不允许丢失数据，但提交并不等待第二份副本",
            )
            fix = Text(
                "write sync: city, with copies at two active sites of one city, or choose a tier with a longer rpo",
                "请写 sync: city 并在同城两个 active 中心各放一份副本，或选用 rpo 更长的等级",
            )
            yield Flaw(("services", name, "sync"), message, fix)
        elif service.kind == "object-store" and len(situation.homes(service)) < 3:
            message = Text(
                f"{service.tier} allows no loss, and with fewer than three sites one alone may acknowledge an object",
                f"{service.tier} 不允许丢失数据，但少于三个中心时，对象可能仅由一个中心确认",
            )
            fix = Text(
                "place it at three sites, or choose a tier with an rpo", "请部署到三个中心，或选用 rpo 大于零的等级"
            )
            yield Flaw(("services", name, "tier"), message, fix)


def _ranks(situation: Situation) -> Iterator[Flaw]:
    """Yield tiers that claim a higher level than another and allow more; the nearest such neighbour is named."""
    tiers = sorted(situation.cloud.tiers.items(), key=lambda entry: -entry[1].gbt20988)
    for (higher, high), (lower, low) in combinations(tiers[:_MOST_TIERS], 2):
        for key in ("rto", "rpo"):
            mine, other = getattr(high, key), getattr(low, key)
            if high.gbt20988 > low.gbt20988 and mine > other:
                message = Text(
                    f"{higher} claims level {high.gbt20988} and allows {duration(mine)}; "
                    f"{lower}, of level {low.gbt20988}, allows {duration(other)}",
                    f"{higher} 声明 {high.gbt20988} 级却允许 {duration(mine)}；"
                    f"{low.gbt20988} 级的 {lower} 只允许 {duration(other)}",
                )
                fix = Text("look at the units of both, and at the levels", "请核对两者的单位与等级")
                yield Flaw(("tiers", higher, key), message, fix)


_MOST_TIERS = 50


def _levels(situation: Situation) -> Iterator[Flaw]:
    for name, tier in situation.cloud.tiers.items():
        most = MOST_LOSS.get(tier.gbt20988)
        if most is not None and tier.rpo > most:
            message = Text(
                f"level {tier.gbt20988} allows a loss of {duration(most)}, not of {duration(tier.rpo)}",
                f"{tier.gbt20988} 级允许丢失 {duration(most)} 的数据，而非 {duration(tier.rpo)}",
            )
            fix = Text("claim a lower level, or shorten the rpo", "请声明较低等级，或缩短 rpo")
            yield Flaw(("tiers", name, "gbt20988"), message, fix)


def _weaker_ground(situation: Situation) -> Iterator[Flaw]:
    """Yield each service that is promised less than one that stands on it, once."""
    told = set()
    for name, other in _standing(situation):
        user, ground = situation.cloud.services[name], situation.cloud.services[other]
        mine, theirs = situation.tier(user.tier), situation.tier(ground.tier)
        if mine is None or other in told:
            continue
        if theirs is None and ground.kind == "postgresql":
            message = Text(f"{name} stands on it and is promised {user.tier}", f"{name} 依赖它，并承诺 {user.tier}")
            told.add(other)
            yield Flaw(("services", other), message, Text(f"add `tier: {user.tier}`", f"请添加 `tier: {user.tier}`"))
        elif theirs and _weaker(mine, theirs, data=kind_of(ground.kind).keeps_data):
            message = Text(
                f"{name} stands on it and is promised more: {user.tier}, not {ground.tier}",
                f"{name} 依赖它，而承诺更高：{user.tier}，而非 {ground.tier}",
            )
            fix = Text(f"hold it to {user.tier} as well, or promise less", f"请同样采用 {user.tier}，或降低承诺")
            told.add(other)
            yield Flaw(("services", other, "tier"), message, fix)


def _standing(situation: Situation) -> Iterator[tuple[str, str]]:
    """Yield (service, what it stands on): what it needs, and what it lists."""
    yield from ((name, other) for name, _, other in situation.needs)
    for name, service in situation.cloud.services.items():
        yield from ((name, other) for other in service.uses if situation.cloud.services[other].kind != "app")


def _weaker(mine: Tier, theirs: Tier, *, data: bool) -> bool:
    return theirs.rto > mine.rto or (data and theirs.rpo > mine.rpo)


def _idle_sync(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.services.items():
        if service.sync != "none" and service.kind != "postgresql":
            message = Text(
                f"sync does nothing for a service of kind {service.kind}", f"sync 对 {service.kind} 类型的服务不起作用"
            )
            yield Flaw(("services", name, "sync"), message, Text("take it out", "请删除"))


PROMISE_REVIEWS = (
    doubt(
        "T521",
        "No loss (rpo: 0s) needs a second copy before a write is acknowledged.",
        "不丢数据（rpo: 0s）要求写入在确认之前已有第二份副本。",
        _not_synchronous,
    ),
    doubt(
        "T525",
        "A higher level of GB/T 20988 allows no longer outage and no more loss than a lower one.",
        "GB/T 20988 等级越高，允许的中断与丢失不应越大。",
        _ranks,
    ),
    doubt(
        "T526",
        "GB/T 20988 gives an RPO of 0 for level 6, and of up to 30 minutes for level 5 (informative annex, 2007).",
        "GB/T 20988 资料性附录（2007 版）：6 级 RPO 为 0，5 级 RPO 不超过 30 分钟。",
        _levels,
    ),
    doubt(
        "T527",
        "A service is back no sooner than what it stands on, and keeps no more than that has kept.",
        "服务的恢复不会早于其所依赖者，数据也不会多于其所保存者。",
        _weaker_ground,
    ),
    doubt("T529", "Only databases wait for a second copy.", "只有数据库会等待第二份副本。", _idle_sync),
)
