"""Finds the topology changes that re-create servers or images, or that cannot be applied to a deployed cloud."""

from collections.abc import Iterator
from pathlib import Path

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, WorkloadChange, pair_entries
from topology.changes.rules import LOST_ACCESS, REFUSED_CHANGE, REPLACED_DATA, WEAKER_BACKUPS
from topology.derived.dependencies import find_candidates
from topology.derived.service_kind import get_kind_spec
from topology.language.source import read_head
from topology.model import RELEASES, Image

_LFS_POINTER = b"version https://git-lfs"
_MIGRATE = Text(
    "declare a new service and migrate the data to it (docs/runbooks/maintenance.md)",
    "请声明新的服务并迁移数据（见 docs/zh/maintenance.md）",
)


def find_replacements(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each resource that a topology change re-creates, or that cannot be changed in place."""
    yield from _find_changed_kinds(change)
    yield from _find_refused_settings(change)
    yield from _find_site_changes(change)
    for pair in change.workloads:
        if pair.keeps_servers:
            yield from _find_recreated_servers(pair)
            yield from _find_shrunk_disks(pair)
            yield from _find_incompatible_images(change, pair)
    yield from _find_switched_dependencies(change)
    yield from _find_deleted_images(change)


def _find_changed_kinds(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in pair_entries(change.before.declared_services, change.after.declared_services):
        if old.kind != new.kind:
            message = Text(
                f"the {old.kind} service {name} becomes a {new.kind} service, and its data is abandoned",
                f"{old.kind} 服务 {name} 改为 {new.kind} 服务，其数据将被弃用",
            )
            yield Harm(REPLACED_DATA, ("services", name, "kind"), message)


def _find_site_changes(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in change.pair_sites():
        if not any(name in pair.old.servers for pair in change.workloads):
            continue
        if old.availability_zone != new.availability_zone:
            message = Text(
                f"every server at {name} is re-created in another availability zone, and its root disk is deleted",
                f"{name} 的所有服务器将在另一可用区重新创建，其系统盘将被删除",
            )
            yield Harm(REPLACED_DATA, ("sites", name, "availability_zone"), message)
        if old.role is not new.role:
            message = Text(
                f"the role of site {name} changes from {old.role} to {new.role}, "
                "but a deployment never promotes or demotes a running site",
                f"中心 {name} 的角色由 {old.role} 改为 {new.role}，但部署不会提升或降级运行中的中心",
            )
            yield Harm(REFUSED_CHANGE, ("sites", name, "role"), message)


def _find_recreated_servers(pair: WorkloadChange) -> Iterator[Harm]:
    old, new = pair
    if old.department != new.department:
        message = Text(
            f"{new.name} moves from department {old.department} to {new.department}: "
            "its servers are re-created, and their disks and data are deleted",
            f"{new.name} 由部门 {old.department} 转到 {new.department}：其服务器将重新创建，磁盘和数据将被删除",
        )
        yield Harm(REPLACED_DATA, (*new.path, "department"), message)
    if old.zone != new.zone:
        message = Text(
            f"{new.name} moves from zone {old.zone} to {new.zone}: "
            "its servers are re-created with new addresses, and their root disks are deleted",
            f"{new.name} 由网络区 {old.zone} 转到 {new.zone}：其服务器将以新地址重新创建，系统盘将被删除",
        )
        advice = Text(f"write `zone: {old.zone}`", f"请写 `zone: {old.zone}`")
        yield Harm(REPLACED_DATA, pair.locate("zone"), message, advice)
    if old.is_self_managed != new.is_self_managed:
        message = Text(
            f"{new.name} changes between managed and self-managed: its servers are re-created, and their disks deleted",
            f"{new.name} 在托管与自管之间转换：其服务器将重新创建，磁盘将被删除",
        )
        yield Harm(REPLACED_DATA, (*new.path, "program"), message)


def _find_shrunk_disks(pair: WorkloadChange) -> Iterator[Harm]:
    old, new, name = pair.old.spec, pair.new.spec, pair.new.name
    if old.volume_gb > new.volume_gb > 0:
        message = Text(
            f"deploy will refuse to shrink the volumes of {name} from {old.volume_gb} to {new.volume_gb} GB",
            f"部署将拒绝把 {name} 的数据卷从 {old.volume_gb} GB 缩小到 {new.volume_gb} GB",
        )
        yield Harm(REFUSED_CHANGE, pair.locate("volume_gb"), message)
    was, now = old.flavor.disk_gb, new.flavor.disk_gb
    if was > now:
        message = Text(
            f"deploy will refuse to shrink the root disks of {name} from {was} to {now} GB",
            f"部署将拒绝把 {name} 的系统盘从 {was} GB 缩小到 {now} GB",
        )
        yield Harm(REFUSED_CHANGE, pair.locate("flavor", "disk_gb"), message)
    if not old.volume_gb and 0 < new.volume_gb < was and get_kind_spec(pair.new.kind).keeps_data:
        message = Text(
            f"the data of {name} moves from a {was} GB root disk to a {new.volume_gb} GB volume, where it may not fit",
            f"{name} 的数据将从 {was} GB 的系统盘移到 {new.volume_gb} GB 的数据卷，可能无法容纳",
        )
        yield Harm(REFUSED_CHANGE, pair.locate("volume_gb"), message)


def _find_incompatible_images(change: TopologyChange, pair: WorkloadChange) -> Iterator[Harm]:
    """Yield a warning if a changed image's login user or OS release does not match the existing servers.

    Existing servers keep their old image, but are configured for the newly declared image.
    """
    old, new = change.before.images.get(pair.old.spec.image), change.after.images.get(pair.new.spec.image)
    if old is None or new is None or pair.new.is_self_managed:
        return
    name, image = pair.new.name, pair.new.spec.image
    is_edited = pair.old.spec.image == image
    if old.user != new.user:
        message = Text(
            f"govcloud would log in to the existing servers of {name} as {new.user}, but their user is {old.user}",
            f"govcloud 将以 {new.user} 登录 {name} 的现有服务器，但其用户是 {old.user}",
        )
        yield Harm(LOST_ACCESS, ("images", image, "user") if is_edited else pair.locate("image"), message)
    if old.architecture != new.architecture:
        message = Text(
            f"the existing servers of {name} are {old.architecture}, and cannot run software for {new.architecture}",
            f"{name} 的现有服务器为 {old.architecture} 架构，无法运行 {new.architecture} 的软件",
        )
        yield Harm(REFUSED_CHANGE, ("images", image, "architecture") if is_edited else pair.locate("image"), message)
    path = ("images", image, "release") if is_edited else pair.locate("image")
    was, now = RELEASES[old.release].postgresql, RELEASES[new.release].postgresql
    if get_kind_spec(pair.new.kind).version_follows_release and was != now:
        message = Text(
            f"{name} would run PostgreSQL {now}, which cannot open its data of version {was}",
            f"{name} 将运行 PostgreSQL {now}，无法打开其 {was} 版的数据",
        )
        yield Harm(REFUSED_CHANGE, path, message, _MIGRATE)
    elif list(RELEASES).index(new.release) < list(RELEASES).index(old.release):
        message = Text(
            f"{name} is downgraded from {old.release} to {new.release}, whose software may not read its data",
            f"{name} 由 {old.release} 降级到 {new.release}，旧版软件可能无法读取其数据",
        )
        yield Harm(REFUSED_CHANGE, path, message)


def _find_refused_settings(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in change.pair_services():
        for problem in get_kind_spec(old.kind).find_refused_changes(name, old, new):
            yield Harm(REFUSED_CHANGE, problem.path, problem.message, problem.fix)


def _find_switched_dependencies(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each service that stops using a dependency, such as its etcd cluster or backup store.

    A dependency that is deleted is reported by another rule.
    """
    before, after = change.before, change.after
    for name, old, _ in change.pair_services():
        kinds = [need.kind for need in get_kind_spec(old.kind).needs] + [before.services[one].kind for one in old.uses]
        for kind in dict.fromkeys(kinds):
            kept = find_candidates(after, name, kind)
            for other in find_candidates(before, name, kind):
                if other in after.services and other not in kept:
                    yield _describe_switch(name, old.kind, other, kind)


def _describe_switch(name: str, own_kind: str, other: str, kind: str) -> Harm:
    path = ("services", name, "uses")
    if get_kind_spec(own_kind).is_database and kind == "object-store":
        message = Text(
            f"{name} no longer uses {other}, so its existing backups cannot be restored",
            f"{name} 不再使用 {other}，其现有备份将无法用于恢复",
        )
        return Harm(WEAKER_BACKUPS, path, message)
    if "dns" in {own_kind, kind}:
        message = Text(
            f"{name} no longer uses {other}, so clients lose the address at which they reach it",
            f"{name} 不再使用 {other}，客户端将失去原有的访问地址",
        )
        return Harm(LOST_ACCESS, path, message)
    message = Text(
        f"{name} no longer uses {other}, and would start without the data stored in that service",
        f"{name} 不再使用 {other}，将失去保存在其中的数据",
    )
    return Harm(REPLACED_DATA, path, message)


def _find_deleted_images(change: TopologyChange) -> Iterator[Harm]:
    """Yield the uploaded images that are deleted or replaced although servers were created from them."""
    used = {
        old.spec.image: site
        for old, new in change.workloads
        for site in old.servers
        if site in new.servers
        and old.spec.image in change.before.images
        and old.spec.image not in change.before.sites[site].images
    }
    for name in used:
        old, new = change.before.images[name], change.after.images.get(name)
        is_provided_now = any(name in site.images.keys() - was.images.keys() for _, was, site in change.pair_sites())
        if new is None or is_provided_now or _has_other_content(change, old, new):
            message = Text(
                f"the uploaded image {name} is deleted, but Nova needs it to evacuate or rebuild existing servers",
                f"已上传的镜像 {name} 将被删除，但 Nova 疏散或重建现有服务器时需要它",
            )
            advice = Text(
                "add the new image under another name, and keep the old one while servers use it",
                "请以其他名称添加新镜像，并在仍有服务器使用时保留原镜像",
            )
            yield Harm(REPLACED_DATA, ("images", name), message, advice)


def _has_other_content(change: TopologyChange, old: Image, new: Image) -> bool:
    """Return whether two image files differ: by content if both files are available, and otherwise by name."""
    was, now = old.path_in(change.base.folder), new.path_in(change.head.folder)
    if was is None or now is None or old.disk_format != new.disk_format:
        return True
    if not _is_comparable(was) or not _is_comparable(now):
        return was.name != now.name
    return was.stat().st_size != now.stat().st_size or was.read_bytes() != now.read_bytes()


def _is_comparable(file: Path) -> bool:
    head = read_head(file)
    return bool(head) and not head.startswith(_LFS_POINTER)
