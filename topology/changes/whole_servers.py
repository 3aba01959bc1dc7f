"""Finds the changes that stop or weaken the copies of whole servers, or that let govcloud pause them."""

from collections.abc import Iterator

from govcloud.text import Text, abbreviate_names
from topology.changes.change import Harm, TopologyChange
from topology.changes.rules import GRANTED_PAUSE, WEAKER_BACKUPS, WEAKER_REPLICATION
from topology.derived.applications import find_application
from topology.derived.whole_servers import ProtectedApplication, list_protected_applications
from topology.model.values import duration


def _list_subjects(application: ProtectedApplication) -> tuple[str, ...]:
    """Return what identifies an application's servers in any revision.

    Recovery points are filed under the server's ID, so an existing server may move to another application.
    """
    return application.spec.servers or (application.name,)


def find_weaker_copies(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each server that is no longer copied, is copied less well, or may now be paused."""
    before, after = list_protected_applications(change.before), list_protected_applications(change.after)
    earlier = {subject: one for one in before for subject in _list_subjects(one)}
    kept = {subject for one in after for subject in _list_subjects(one)}
    for old in before:
        if dropped := [subject for subject in _list_subjects(old) if subject not in kept]:
            yield from _describe_dropped_servers(change, old, dropped)
    for new in after:
        name = change.after.current_names.translate_application(new.name)
        predecessors = [earlier.get(subject) for subject in _list_subjects(new)]
        yield from _find_granted_pause(name, predecessors, new)
        for old in filter(None, predecessors):
            yield from _compare_settings(name, old, new)
    sources = {site for one in after for site in one.sources}
    for site, was, now in change.pair_sites():
        if was.ceph and not now.ceph and site in sources:
            message = Text(
                f"each recovery point of a server at {site} now reads its whole disks, not only the changed blocks",
                f"{site} 的服务器每个恢复点都须读取整块磁盘，而不再只读变化的数据块",
            )
            yield Harm(WEAKER_REPLICATION, ("sites", site, "ceph"), message)


def _describe_dropped_servers(change: TopologyChange, old: ProtectedApplication, dropped: list[str]) -> Iterator[Harm]:
    new = find_application(change.after, old.name)
    name, target = change.before.current_names.translate_application(old.name), old.protect.to
    if old.spec.servers and (new is None or new.spec.protect):
        listed = abbreviate_names(dropped)
        message = Text(
            f"these servers of {name} are no longer copied to {target}: {listed.en}",
            f"{name} 的以下服务器不再复制到 {target}：{listed.zh}",
        )
        yield Harm(WEAKER_REPLICATION, (*old.path, "servers") if new else old.path, message)
    elif new:  # Rule T703 reports an application whose declared servers are deleted.
        message = Text(f"the servers of {name} are no longer copied to {target}", f"{name} 的服务器不再复制到 {target}")
        yield Harm(WEAKER_REPLICATION, (*old.path, "protect"), message)


def _find_granted_pause(
    name: str, predecessors: list[ProtectedApplication | None], new: ProtectedApplication
) -> Iterator[Harm]:
    allowed_s = min(one.protect.max_pause if one and one.protect.consistency == "pause" else 0 for one in predecessors)
    if new.protect.consistency == "pause" and new.protect.max_pause > allowed_s:
        pause, every = duration(new.protect.max_pause), duration(new.interval_s)
        message = Text(
            f"servers of {name} may now be paused for {pause} every {every}, which its department must agree to",
            f"{name} 的服务器从此每 {every} 可能被暂停 {pause}，须经其所属部门同意",
        )
        yield Harm(GRANTED_PAUSE, (*new.path, "protect", "max_pause" if allowed_s else "consistency"), message)


def _compare_settings(name: str, old: ProtectedApplication, new: ProtectedApplication) -> Iterator[Harm]:
    was, now, path = old.protect, new.protect, (*new.path, "protect")
    if was.to != now.to:
        message = Text(
            f"{name} has no recovery point at {now.to} until a full copy ends, and its history at {was.to} is not used",
            f"完成全量复制之前，{name} 在 {now.to} 没有恢复点，其在 {was.to} 的历史恢复点也不再使用",
        )
        yield Harm(WEAKER_REPLICATION, (*path, "to"), message)
    # If both intervals follow from the RPO of one application, rule T721 reports the longer RPO.
    if new.interval_s > old.interval_s and (was.every or now.every or old.name != new.name):
        before, after = duration(old.interval_s), duration(new.interval_s)
        message = Text(
            f"{name} gets a recovery point only every {after} instead of every {before}",
            f"{name} 的恢复点间隔由 {before} 放宽为 {after}",
        )
        yield Harm(WEAKER_REPLICATION, (*path, "every"), message)
    if now.keep < was.keep:
        before, after = duration(was.keep), duration(now.keep)
        message = Text(
            f"{name} keeps recovery points for {after} instead of {before}, and the older ones are deleted",
            f"{name} 的恢复点保留时长由 {before} 缩短为 {after}，更早的恢复点将被删除",
        )
        yield Harm(WEAKER_BACKUPS, (*path, "keep"), message)
    if now.consistency == "crash" != was.consistency:
        message = Text(
            f"without `consistency: {was.consistency}`, servers of {name} with several disks get no recovery point",
            f"没有 `consistency: {was.consistency}`，{name} 中有多块磁盘的服务器将不再产生恢复点",
        )
        yield Harm(WEAKER_REPLICATION, (*path, "consistency"), message)
    if now.bandwidth_mbps and (was.bandwidth_mbps is None or now.bandwidth_mbps < was.bandwidth_mbps):
        message = Text(
            f"the copies of {name} are limited to {now.bandwidth_mbps:,} Mbit/s, which may be too slow for its RPO",
            f"{name} 的复制限速为 {now.bandwidth_mbps:,} Mbit/s，可能不足以达到其 RPO",
        )
        yield Harm(WEAKER_REPLICATION.as_note(), (*path, "bandwidth_mbps"), message)
