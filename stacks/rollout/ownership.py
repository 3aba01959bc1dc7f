"""Bars stacks that this machine has no state of and whose place at a site is held: nothing is made beside them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from govcloud.errors import GateRefused, GovcloudError, StateMissing
from govcloud.text import Text
from stacks.rollout.claims import PROJECT, Holder, ReadClaims, SiteClaims
from stacks.rollout.owners import owner
from stacks.rollout.records import Record
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard

MOST_NAMED = 5


@dataclass(frozen=True)
class Unrecorded:
    """The stacks that have no record here, and what their sites say of them."""

    shards: tuple[Shard, ...]
    answers: Mapping[str, SiteClaims | GovcloudError]

    @property
    def silent(self) -> dict[str, GovcloudError]:
        """Why nothing is known, by stack."""
        return {s.stack: answer for s in self.shards if isinstance(answer := self.answers[s.site], GovcloudError)}

    @property
    def standing(self) -> tuple[Shard, ...]:
        """Those that stand at their sites."""
        return tuple(shard for shard, holder in self.held if holder.ours)

    @property
    def held(self) -> tuple[tuple[Shard, Holder], ...]:
        """Those whose place is held, and by what."""
        seen = ((shard, self.answers[shard.site]) for shard in self.shards)
        return tuple((s, a.holders[s.stack]) for s, a in seen if isinstance(a, SiteClaims) and s.stack in a.holders)

    def marked(self, site: str) -> int:
        """Return how many objects of the cloud were seen at a site."""
        answer = self.answers[site]
        return answer.marked if isinstance(answer, SiteClaims) else 0


def find_unrecorded(
    workspace: Workspace, records: Mapping[str, Record], sites: Collection[str], read: ReadClaims
) -> Unrecorded:
    """Ask the sites about the stacks that have no record here; no call where all have one."""
    new = tuple(shard for shard in workspace.shards if shard.site in sites and shard.stack not in records)
    return Unrecorded(new, read(workspace.entries(dict.fromkeys(shard.site for shard in new)), new) if new else {})


def barred(workspace: Workspace, records: Mapping[str, Record], new: Unrecorded) -> dict[str, GovcloudError]:
    """Return, by stack, why those without a record may not be built.

    They stand there already, something else has their name, the site could not tell, or so it is with what they need.
    """
    found = new.silent
    if new.standing:
        known = {record.site for record in records.values()}
        whole = known.isdisjoint(shard.site for shard in new.standing)
        what = _city(workspace.cloud.name, new) if whole else _stacks(new.standing)
        found |= dict.fromkeys((shard.stack for shard in new.standing), state_missing(workspace, what))
    found |= _taken([(shard, holder) for shard, holder in new.held if not holder.ours])
    return {shard.stack: found[below] for shard in new.shards for below in shard.needs if below in found} | found


def state_missing(workspace: Workspace, what: Text) -> StateMissing:
    """Return a refusal with the two ways to the state that is missing here."""
    recover = f"govcloud state recover {workspace.source}"
    fix = Text(
        f"set GOVCLOUD_HOME to the state of the machine that built it, or rebuild it from what stands: {recover}",
        f"请把 GOVCLOUD_HOME 指向建设它的机器上的状态，或依据现网重建状态：{recover}",
    )
    return StateMissing(what, where=str(workspace.home.folder), fix=fix)


def stands_unknown(workspace: Workspace, departments: Mapping[str, int]) -> StateMissing | None:
    """Return the refusal for sites (name -> number) where departments stand that have no state here, None for none."""
    there = {site: count for site, count in departments.items() if count}
    if not there:
        return None
    en, zh = (mark.join(f"{site} ({count})" for site, count in there.items()) for mark in (", ", "、"))
    what = Text(
        f"departments of {workspace.cloud.name} stand that this machine has no state of: {en}",
        f"{workspace.cloud.name} 有部门已经建成，而本机没有其状态：{zh}",
    )
    return state_missing(workspace, what)


def _city(cloud: str, new: Unrecorded) -> Text:
    counts = {shard.site: new.marked(shard.site) for shard in new.standing}
    en = ", ".join(f"{site} ({count} objects marked)" for site, count in counts.items())
    zh = "、".join(f"{site}（已标记 {count} 个对象）" for site, count in counts.items())
    return Text(
        f"the city {cloud} stands at {en}, this machine has no state of it", f"{cloud} 已建于 {zh}，本机没有其状态"
    )


def _stacks(standing: Sequence[Shard]) -> Text:
    some = _some([shard.stack for shard in standing])
    return Text(f"built already, this machine has no state of it: {some.en}", f"已经建成，本机没有其状态：{some.zh}")


def _taken(held: Sequence[tuple[Shard, Holder]]) -> dict[str, GovcloudError]:
    """Return why stacks whose name something else has are not built: one failure for all of one owner at a site."""

    def alike(pair: tuple[Shard, Holder]) -> tuple[str, str, str]:
        shard, holder = pair
        return shard.site, holder.type, owner(holder.told)

    found: dict[str, GovcloudError] = {}
    for (site, type_, whose), group in groupby(sorted(held, key=alike), key=alike):
        holders = {shard.stack: holder.name for shard, holder in group}
        where = site if len(holders) > 1 else next(iter(holders))
        found |= dict.fromkeys(holders, _refusal(where, type_, list(holders.values()), whose))
    return found


def _refusal(where: str, type_: str, names: Sequence[str], whose: str) -> GateRefused:
    some, kind = _some(names), Text("project", "项目") if type_ == PROJECT else Text("network", "网络")
    of = Text(f"of {whose}", f"属于 {whose}") if whose else Text("of an unknown owner", "归属不明")
    what = Text(
        f"the name is taken, nothing is made or adopted: {kind.en} {some.en}, {of.en}",
        f"名称已被占用，未新建也未接管：{kind.zh} {some.zh}，{of.zh}",
    )
    fix = Text("give yours another name, or rename what is there", "请改用其他名称，或重命名现有对象")
    return GateRefused(what, where=where, fix=fix)


def _some(names: Sequence[str]) -> Text:
    shown, more = ", ".join(names[:MOST_NAMED]), len(names) - MOST_NAMED
    return Text(f"{shown} and {more} more", f"{shown} 等 {len(names)} 个") if more > 0 else Text(shown, shown)
