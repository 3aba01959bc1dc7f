"""Blocks stacks that have no local state but whose names are in use at a site, to avoid creating duplicates."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from govcloud.errors import GateRefused, GovcloudError, StateMissing
from govcloud.text import Text, abbreviate_names
from stacks.rollout.claims import PROJECT, ExistingObject, ReadClaims, SiteClaims
from stacks.rollout.owners import parse_owner
from stacks.rollout.records import BuildRecord
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard


@dataclass(frozen=True)
class UnrecordedStacks:
    """The stacks that have no local build record, with each site's existing projects and networks of the same names."""

    shards: tuple[Shard, ...]
    answers: Mapping[str, SiteClaims | GovcloudError]

    @property
    def query_errors(self) -> dict[str, GovcloudError]:
        """The error for each stack whose site could not be queried."""
        return {s.stack: answer for s in self.shards if isinstance(answer := self.answers[s.site], GovcloudError)}

    @property
    def deployed(self) -> tuple[Shard, ...]:
        """The stacks that have no local record but are already deployed at their sites."""
        return tuple(shard for shard, holder in self.names_in_use if holder.ours)

    @property
    def names_in_use(self) -> tuple[tuple[Shard, ExistingObject], ...]:
        """The stacks whose project or network name is already in use, each with the object that has the name."""
        responses = ((shard, self.answers[shard.site]) for shard in self.shards)
        return tuple(
            (s, a.holders[s.stack]) for s, a in responses if isinstance(a, SiteClaims) and s.stack in a.holders
        )

    def count_marked(self, site: str) -> int:
        """Return the number of this cloud's objects that were found at a site."""
        answer = self.answers[site]
        return answer.marked if isinstance(answer, SiteClaims) else 0


def find_unrecorded(
    workspace: Workspace, records: Mapping[str, BuildRecord], sites: Collection[str], read: ReadClaims
) -> UnrecordedStacks:
    """Check at the sites whether the stacks without a local build record are already deployed or their names are taken.

    No request is sent if every stack has a record.
    """
    new = tuple(shard for shard in workspace.shards if shard.site in sites and shard.stack not in records)
    return UnrecordedStacks(
        new, read(workspace.entries(dict.fromkeys(shard.site for shard in new)), new) if new else {}
    )


def blocked_stacks(
    workspace: Workspace, records: Mapping[str, BuildRecord], new: UnrecordedStacks
) -> dict[str, GovcloudError]:
    """Return the error for each stack without a local record that must not be built.

    A stack is blocked if it is already deployed, another owner uses its name, its site could not be queried, or a stack
    it depends on is blocked.
    """
    found = new.query_errors
    if new.deployed:
        known = {record.site for record in records.values()}
        lacks_all_state = known.isdisjoint(shard.site for shard in new.deployed)
        what = (
            _describe_deployed_cloud(workspace.cloud.name, new)
            if lacks_all_state
            else _describe_deployed_stacks(new.deployed)
        )
        found |= dict.fromkeys((shard.stack for shard in new.deployed), state_missing_error(workspace, what))
    found |= _name_conflicts([(shard, holder) for shard, holder in new.names_in_use if not holder.ours])
    return {shard.stack: found[below] for shard in new.shards for below in shard.needs if below in found} | found


def state_missing_error(workspace: Workspace, what: Text) -> StateMissing:
    """Return a StateMissing error whose fix is to use the deploying machine's state, or to rebuild the state."""
    recover = f"govcloud state recover {workspace.source}"
    fix = Text(
        "set GOVCLOUD_HOME to the state directory of the machine that deployed the cloud, or rebuild the state:"
        f" {recover}",
        f"请把 GOVCLOUD_HOME 指向建设它的机器上的状态，或依据现网重建状态：{recover}",
    )
    return StateMissing(what, code="state-missing", where=str(workspace.home.folder), fix=fix)


def missing_department_state_error(workspace: Workspace, departments: Mapping[str, int]) -> StateMissing | None:
    """Return an error if any site has deployed departments without local state, given their count per site."""
    counts = {site: count for site, count in departments.items() if count}
    if not counts:
        return None
    en, zh = (mark.join(f"{site} ({count})" for site, count in counts.items()) for mark in (", ", "、"))
    what = Text(
        f"{workspace.cloud.name} has deployed departments for which this machine has no state: {en}",
        f"{workspace.cloud.name} 有部门已经建成，而本机没有其状态：{zh}",
    )
    return state_missing_error(workspace, what)


def _describe_deployed_cloud(cloud: str, new: UnrecordedStacks) -> Text:
    counts = {shard.site: new.count_marked(shard.site) for shard in new.deployed}
    en = ", ".join(f"{site} ({count} objects labelled as its own)" for site, count in counts.items())
    zh = "、".join(f"{site}（已标记 {count} 个对象）" for site, count in counts.items())
    return Text(
        f"the cloud {cloud} is deployed at {en}, but this machine has no state for it",
        f"{cloud} 已部署于 {zh}，但本机没有其状态",
    )


def _describe_deployed_stacks(deployed: Sequence[Shard]) -> Text:
    listed = abbreviate_names([shard.stack for shard in deployed])
    return Text(
        f"these stacks are already deployed, but this machine has no state for them: {listed.en}",
        f"以下堆栈已经部署，但本机没有其状态：{listed.zh}",
    )


def _name_conflicts(conflicts: Sequence[tuple[Shard, ExistingObject]]) -> dict[str, GovcloudError]:
    """Return the error for each stack whose name another owner uses. Stacks share one error per site and owner."""

    def conflict_key(pair: tuple[Shard, ExistingObject]) -> tuple[str, str, str]:
        shard, holder = pair
        return shard.site, holder.type, parse_owner(holder.mark_text)

    found: dict[str, GovcloudError] = {}
    for (site, type_, owner_name), group in groupby(sorted(conflicts, key=conflict_key), key=conflict_key):
        holders = {shard.stack: holder.name for shard, holder in group}
        where = site if len(holders) > 1 else next(iter(holders))
        found |= dict.fromkeys(holders, _name_conflict_error(where, type_, list(holders.values()), owner_name))
    return found


def _name_conflict_error(where: str, type_: str, names: Sequence[str], owner_name: str) -> GateRefused:
    listed, kind = abbreviate_names(names), Text("project", "项目") if type_ == PROJECT else Text("network", "网络")
    of = Text(f"owned by {owner_name}", f"属于 {owner_name}") if owner_name else Text("owner unknown", "归属不明")
    what = Text(
        f"the name is already in use, so nothing was created or adopted: {kind.en} {listed.en}, {of.en}",
        f"名称已被占用，未新建也未接管：{kind.zh} {listed.zh}，{of.zh}",
    )
    fix = Text(
        "use another name in the topology, or rename the existing object", "请在拓扑中改用其他名称，或重命名现有对象"
    )
    return GateRefused(what, code="resource-name-taken", where=where, fix=fix)
