"""Finds what a change deletes or orphans: stacks, departments, servers, volumes, and applications' data."""

from collections.abc import Iterator

from govcloud.text import NOTHING, Text
from topology.changes.change import Harm, TopologyChange, Workload, WorkloadChange, pair_entries
from topology.changes.rules import DELETED_DATA, ORPHANED_STACKS, OTHER_CLOUD, REPLACED_DATA
from topology.derived.applications import DeclaredApplication, list_applications
from topology.derived.protection import list_data_needs
from topology.derived.renames import advise_renamed_from
from topology.diagnostics.rules import Path
from topology.model import Department
from topology.review.data_deletion import TABLE_DELETION, strip_sql_comments

_USE_TITLE = Text("to show another name, change `title` instead", "如需显示其他名称，请修改 `title`")
_REPLACE_SITE = Text(
    f"{_USE_TITLE.en}; to replace the data centre, follow docs/runbooks/replace-site.md",
    f"{_USE_TITLE.zh}；如需替换数据中心，请按 docs/zh/replace-site.md 操作",
)


def find_deletions(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each stack, department, server, volume or database that a change deletes or orphans.

    The contents of a removed site or department are not reported separately.
    """
    yield from _find_orphaned_stacks(change)
    yield from _find_other_clouds(change)
    yield from _find_deleted_departments(change)
    yield from _find_deleted_workloads(change)
    for pair in change.workloads:
        yield from _find_deleted_servers(change, pair)
    yield from _find_dropped_data(change)
    for old, new in change.pair_applications():
        yield from _find_replaced_secrets(old, new)
        yield from _find_deleting_sql_files(change, old, new)


def _find_orphaned_stacks(change: TopologyChange) -> Iterator[Harm]:
    old, new = change.before.name, change.after.name
    if old != new:
        message = Text(
            f"the cloud {old} is replaced by {new}: all its stacks are orphaned, and {new} starts without data",
            f"云 {old} 被 {new} 取代：其全部堆栈将无人管理，且 {new} 没有任何数据",
        )
        yield Harm(ORPHANED_STACKS, ("cloud",), message, _USE_TITLE)
    for name in (name for name in change.before.sites if name not in change.after.sites):
        message = Text(
            f"the site {name} is removed: its stacks are orphaned, with all their servers and data",
            f"中心 {name} 被移除：其堆栈连同全部服务器和数据将无人管理",
        )
        is_renamed = not change.after.sites.keys() <= change.before.sites.keys()
        yield Harm(ORPHANED_STACKS, ("sites", name), message, _REPLACE_SITE if is_renamed else NOTHING)


def _find_other_clouds(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in change.pair_sites():
        if old.openstack != new.openstack:
            message = Text(
                f"the state of site {name} describes the OpenStack cloud {old.openstack}, "
                f"but would be applied to {new.openstack}",
                f"中心 {name} 的状态描述的是 OpenStack 云 {old.openstack}，却将应用于 {new.openstack}",
            )
            yield Harm(OTHER_CLOUD, ("sites", name, "openstack"), message)
        if old.domain != new.domain:
            was, now = old.domain or "(default)", new.domain or "(default)"
            message = Text(
                f"the Keystone domain of site {name} changes from {was} to {now}: "
                "every project there is replaced, with all its data",
                f"中心 {name} 的 Keystone 域由 {was} 改为 {now}：其所有项目连同数据将被替换",
            )
            yield Harm(OTHER_CLOUD, ("sites", name, "domain"), message)


def _find_deleted_departments(change: TopologyChange) -> Iterator[Harm]:
    before, after = change.before, change.after
    added = [one for name, one in after.departments.items() if name not in before.departments]
    with_data = {one.department for one in change.base.workloads.values() if one.may_hold_data}
    for name, old in before.departments.items():
        shown = before.current_names.translate_department(name)
        if name not in after.departments:
            message = Text(
                f"the department {shown} is deleted with its projects, servers and disks",
                f"部门 {shown} 连同其项目、服务器和磁盘将被删除",
            )
            is_renamed = any(_is_similar_department(old, new) for new in added)
            rule = DELETED_DATA.as_note(when=name not in with_data)
            yield Harm(rule, ("departments", name), message, advise_renamed_from(name) if is_renamed else NOTHING)
        elif left := [
            site for site in before.sites_of(name) if site in after.sites and site not in after.sites_of(name)
        ]:
            message = Text(
                f"the project of department {shown} at {', '.join(left)} is deleted with its servers and disks",
                f"部门 {shown} 在 {'、'.join(left)} 的项目连同服务器和磁盘将被删除",
            )
            key = "existing" if left[0] in after.departments[name].existing else "sites"
            yield Harm(DELETED_DATA, ("departments", name, key), message)


def _is_similar_department(old: Department, new: Department) -> bool:
    shares_title = any(old.title.say(lang) == new.title.say(lang) != "" for lang in ("en", "zh"))
    return shares_title or old.quota == new.quota or bool(old.applications.keys() & new.applications.keys())


def _find_deleted_workloads(change: TopologyChange) -> Iterator[Harm]:
    added = [new for path, new in change.head.workloads.items() if path not in change.base.workloads]
    for path, old in change.base.workloads.items():
        if path in change.head.workloads:
            continue
        count = sum(old.servers.values())
        similar = [new for new in added if _is_similar_workload(old, new)]
        if old.application is None:
            message = Text(
                f"the {old.kind} service {old.name} is deleted: {count} server(s) with their disks and data",
                f"{old.kind} 服务 {old.name} 将被删除：{count} 台服务器及其磁盘和数据",
            )
            yield Harm(DELETED_DATA, path, message, _USE_TITLE if similar else NOTHING)
        elif old.department not in change.after.departments:
            continue
        elif count and not old.may_hold_data:
            message = Text(
                f"the application {old.name} is deleted: {count} server(s), which keep no data",
                f"应用 {old.name} 将被删除：{count} 台不保存数据的服务器",
            )
            yield Harm(DELETED_DATA.as_note(), path, message)
        elif old.may_hold_data:
            message = Text(
                f"the application {old.name} is deleted: {count} server(s) with their disks and data",
                f"应用 {old.name} 将被删除：{count} 台服务器及其磁盘和数据",
            )
            yield Harm(DELETED_DATA, path, message, advise_renamed_from(old.application.key) if similar else NOTHING)


def _is_similar_workload(old: Workload, new: Workload) -> bool:
    if (old.kind, old.department) != (new.kind, new.department):
        return False
    if old.application is None or new.application is None:
        return True
    was, now = old.application.spec, new.application.spec
    return was.template == now.template or was.title.say("en") == now.title.say("en") != ""


def _find_deleted_servers(change: TopologyChange, pair: WorkloadChange) -> Iterator[Harm]:
    old, new = pair
    for site in change.after.sites_of(new.department):
        was, now = old.servers.get(site, 0), new.servers.get(site, 0)
        if was > now:
            message = Text(
                f"{new.name} loses {was - now} of its {was} server(s) at {site}, with their disks",
                f"{new.name} 在 {site} 的 {was} 台服务器中有 {was - now} 台将连同磁盘被删除",
            )
            # The last server at a site is redundancy, even if it keeps no data.
            rule = DELETED_DATA.as_note(when=now > 0 and old.has_disposable_servers)
            yield Harm(rule, _locate_count(change, pair, site), message)
    if pair.keeps_servers and old.spec.volume_gb and not new.spec.volume_gb:
        message = Text(
            f"the {old.spec.volume_gb} GB volumes of {new.name} are deleted with their data",
            f"{new.name} 的 {old.spec.volume_gb} GB 数据卷将连同数据被删除",
        )
        yield Harm(DELETED_DATA, pair.locate("volume_gb"), message)


def _locate_count(change: TopologyChange, pair: WorkloadChange, site: str) -> Path:
    """Return the path of the edit that lowered a workload's number of servers at a site."""
    old, new = pair.old.application, pair.new.application
    if old is None or new is None:
        return (*pair.new.path, "placement")
    role = change.after.sites[site].role
    if role is not change.before.sites[site].role:
        return ("sites", site, "role")
    key = "count" if role == "active" else "dr_count"
    return pair.locate(key) if getattr(old.spec, key) == getattr(new.spec, key) else (*new.path, key)


def _find_dropped_data(change: TopologyChange) -> Iterator[Harm]:
    """Yield the databases and S3 accounts that `deploy` refuses to drop without `--retire-data`."""
    declared = {
        (need.service, need.storage_name): need
        for one in list_applications(change.after)
        for need in list_data_needs(one)
    }
    for old, new in change.pair_applications():
        for need in list_data_needs(old):
            name, user, path = need.storage_name, new.current_name, (*new.path, "needs", need.key)
            successor = declared.get((need.service, name))
            if successor and successor.kind == need.kind:
                continue
            if need.key in new.spec.needs or new.spec.needs.keys() - old.spec.needs.keys():
                message = Text(
                    f"{user} no longer uses its data {name} in {need.service}, and would start with empty storage",
                    f"{user} 不再使用其在 {need.service} 中的数据 {name}，将从空的存储开始",
                )
                advice = Text(
                    f"to keep the data, keep this `needs` entry on {need.service} and write `name: {name}`",
                    f"如需保留数据，请将该需求留在 {need.service} 并写 `name: {name}`",
                )
                yield Harm(REPLACED_DATA, path, message, advice)
            else:
                message = Text(
                    f"{user} loses its data {name} in {need.service}",
                    f"{user} 将失去其在 {need.service} 中的数据 {name}",
                )
                yield Harm(DELETED_DATA, path, message)


def _find_deleting_sql_files(
    change: TopologyChange, old: DeclaredApplication, new: DeclaredApplication
) -> Iterator[Harm]:
    """Judge the program files that are appended to `sql_files`, or newly declared not to be applied yet.

    Without that declaration, the first files run only in an empty database.
    """
    text = change.head.program_texts.get((new.spec.program and new.spec.program.files) or "")
    for key, was, now in pair_entries(old.spec.needs, new.spec.needs):
        appended = (one for one in now.sql_files if was.sql_files and one not in was.sql_files)
        released = (
            one for one, applied in now.sql_files_applied.items() - was.sql_files_applied.items() if not applied
        )
        for path in sorted({*appended, *released}):
            script = "\n".join(line.text for line in text.files.get(path, ())) if text else ""
            if TABLE_DELETION.search(strip_sql_comments(script)):
                message = Text(
                    f"{path} drops or empties a table of the live database", f"{path} 会删除或清空现网数据库的表"
                )
                yield Harm(DELETED_DATA, (*new.path, "needs", key, "sql_files"), message)


def _find_replaced_secrets(old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    was, now = ({need.storage_name: need for need in one.list_needs("secret")} for one in (old, new))
    for name, need in now.items():
        if name in was and need.spec.length not in {None, was[name].spec.length}:
            message = Text(
                f"the secret {name} must be replaced to get this length, so data encrypted with it becomes unreadable",
                f"须更换密钥 {name} 才能满足该长度，用原密钥加密的数据将无法读取",
            )
            yield Harm(REPLACED_DATA, (*new.path, "needs", need.key, "length"), message)
    if now.keys() <= was.keys():
        return
    for name in (name for name in was if name not in now):
        message = Text(
            f"{new.current_name} gets a new secret instead of {name}, "
            "and cannot decrypt data encrypted with the old secret",
            f"{new.current_name} 将得到新密钥而不再使用 {name}，用原密钥加密的数据将无法读取",
        )
        advice = Text(f"to keep the secret, write `name: {name}`", f"如需保留该密钥，请写 `name: {name}`")
        yield Harm(REPLACED_DATA, (*new.path, "needs", was[name].key), message, advice)
