"""Runs all review rules on a valid topology."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from govcloud.text import Text
from topology.derived.service_kind import kind_of
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import MAX_FINDINGS
from topology.kinds import NAMES
from topology.language.positions import Places
from topology.model import Cloud
from topology.review.calendars import MOST, schedules
from topology.review.context import Review, Situation
from topology.review.copies import COPY_REVIEWS
from topology.review.drills import DRILL_REVIEWS, clock
from topology.review.failover import FAILOVER_REVIEWS
from topology.review.image_files import image_files
from topology.review.limits import LIMIT_REVIEWS
from topology.review.lines import LINE_REVIEWS
from topology.review.openings import OPENING_REVIEWS
from topology.review.parties import PARTY_REVIEWS
from topology.review.promises import PROMISE_REVIEWS
from topology.review.room import ROOM_REVIEWS

REVIEWS = (
    *LINE_REVIEWS,
    *PROMISE_REVIEWS,
    *FAILOVER_REVIEWS,
    *COPY_REVIEWS,
    *ROOM_REVIEWS,
    *OPENING_REVIEWS,
    *PARTY_REVIEWS,
    *LIMIT_REVIEWS,
    *DRILL_REVIEWS,
    *(row for name in NAMES for row in kind_of(name).reviews),
)


class Unseen(NamedTuple):
    """Something that could not be checked on this machine, with the IDs of the rules that depend on it."""

    what: Text
    rules: frozenset[str]


@dataclass(frozen=True)
class Reviewed:
    """The result of a review: findings, skipped checks, and informational `remarks` such as the next drill."""

    findings: tuple[Finding, ...]
    unseen: tuple[Unseen, ...] = ()
    remarks: tuple[Text, ...] = ()


def review(cloud: Cloud, folder: Path, places: Places, now: datetime | None = None) -> Reviewed:
    """Run all review rules on a validated cloud. Image file paths are relative to `folder`."""
    expressions = (drill.schedule for drill in cloud.drills.values() if drill.schedule)
    times = schedules(expressions, now or datetime.now(UTC), cloud.time_zone)
    situation = Situation(cloud, times, image_files(cloud, folder))
    flaws = ((row.rule, flaw) for row in REVIEWS for flaw in islice(row.run(situation), MAX_FINDINGS))
    findings = tuple(rule.found(places.value(f.path), f.path, f.message, f.fix) for rule, f in flaws)
    return Reviewed(findings, tuple(_unseen(situation)), tuple(_next_drill(situation)))


def _unseen(situation: Situation) -> Iterator[Unseen]:
    if situation.schedules is None:
        what = Text("drill schedules (systemd-analyze is not available)", "演练时间（本机没有 systemd-analyze）")
        yield Unseen(what, _ids(DRILL_REVIEWS))
    elif sum(drill.schedule is not None for drill in situation.cloud.drills.values()) > MOST:
        yield Unseen(Text(f"schedules after the first {MOST}", f"前 {MOST} 个之后的演练时间"), _ids(DRILL_REVIEWS))
    absent = [name for name, image in situation.cloud.images.items() if image.file and name not in situation.images]
    if absent:
        names = ", ".join(absent)
        what = Text(
            f"image files ({names}: their directory is not on this machine)", f"镜像文件（{names}：所在目录不在本机）"
        )
        yield Unseen(what, _ids(LIMIT_REVIEWS))


def _ids(rows: Iterable[Review]) -> frozenset[str]:
    return frozenset(row.rule.id for row in rows)


def _next_drill(situation: Situation) -> Iterator[Text]:
    """Yield the time of the next drill with its time zone, which may differ from the reader's."""
    coming = [
        (known.times[0], name)
        for name, drill in situation.cloud.drills.items()
        if (known := (situation.schedules or {}).get(drill.schedule or "")) and known.times
    ]
    if coming:
        time, name = min(coming)
        when = clock(situation.cloud, time)
        yield Text(f"next drill: {name}, {when}", f"下次演练：{name}，{when}")
