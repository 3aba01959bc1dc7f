"""Review rules for impractical limits and timeouts, hosts that all sites depend on, and unusable image files."""

from collections.abc import Iterator
from urllib.parse import urlsplit

from govcloud.text import Text
from topology.diagnostics.rules import Problem
from topology.model import Site
from topology.model.values import duration
from topology.review.context import ReviewContext, note_rule, warning_rule

TIMEOUT_RANGES = {"api": (3, 120), "boot": (60, 3600)}
"""Timeout ranges in seconds. On a stock OpenStack a token took up to 2.9 s, and an emulated boot 12 minutes."""


def _find_no_spare_site(context: ReviewContext) -> Iterator[Problem]:
    least, active = context.cloud.rules.min_active_sites, len(context.active_sites)
    if least == active > 1:
        message = Text(
            f"all {active} active sites must stay in service, so none can be taken out for a drill or for repair",
            f"{active} 个生产中心须始终在用，因此无法为演练或维修停用任何一个",
        )
        yield Problem(
            ("rules", "min_active_sites"), message, Text(f"set min_active_sites to {active - 1}", f"请写 {active - 1}")
        )


def _find_unusual_timeouts(context: ReviewContext) -> Iterator[Problem]:
    for name, site in context.cloud.sites.items():
        for key, (least, most) in TIMEOUT_RANGES.items():
            timeout = getattr(site.limits, key)
            if not least <= timeout <= most:
                message = Text(
                    f"a timeout of {duration(timeout)} is too short for a typical OpenStack",
                    f"{duration(timeout)} 对普通 OpenStack 而言过短",
                )
                if timeout > most:
                    message = Text(
                        f"an unresponsive site would go unnoticed for {duration(timeout)}",
                        f"{duration(timeout)} 之内无法得知其没有应答",
                    )
                fix = Text(
                    f"set the timeout between {duration(least)} and {duration(most)}",
                    f"请写 {duration(least)} 至 {duration(most)}",
                )
                yield Problem(("sites", name, "limits", key), message, fix)


def _find_missing_repository(context: ReviewContext) -> Iterator[Problem]:
    kinds = {service.kind for service in context.cloud.services.values()}
    if kinds and "repository" not in kinds:
        message = Text("there is no service of kind repository", "没有 repository 类型的服务")
        fix = Text("add a repository service with a server at each site", "请在每个中心添加一个")
        yield Problem(("services",), message, fix)


def list_jump_hosts(site: Site) -> set[str]:
    """Return the host names of a site's SSH jump hosts, in lower case and without user and port."""
    return {jump.rpartition("@")[2].partition(":")[0].lower() for jump in site.access.jump}


def _find_shared_hosts(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem if all sites depend on the same jump host or on the same single time server."""
    sites = context.cloud.sites
    jumps = set[str].intersection(*(list_jump_hosts(site) for site in sites.values()))
    clocks = {frozenset(site.time_servers) for site in sites.values()}
    last = list(sites)[-1]
    if len(sites) > 1 and jumps:
        host = min(jumps)
        message = Text(
            f"operators reach every site through {host}: if it fails, no site is accessible",
            f"运维人员进入每个中心都须经过 {host}：它一旦失效，任何中心都无法进入",
        )
        yield Problem(("sites", last, "access", "jump"), message, _SEPARATE_HOST_FIX)
    if len(sites) > 1 and len(clocks) == 1 and len(next(iter(clocks))) == 1:
        host = min(next(iter(clocks)))
        message = Text(f"{host} is the only time server of all sites", f"所有中心都只从 {host} 获取时间")
        yield Problem(("sites", last, "time_servers"), message, _SEPARATE_HOST_FIX)


_SEPARATE_HOST_FIX = Text("use a different host for at least one site", "请至少为一个中心另行指定")


def _find_unresolvable_names(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for name, site in cloud.sites.items():
        local = [one for one in cloud.declared_services.values() if one.placement.get(name)]
        hosts = [*site.time_servers, *(urlsplit(one.webhook).hostname or "" for one in local if one.webhook)]
        hosts += (one.mail.server for service in local for one in service.receivers.values() if one.mail)
        hosts += (urlsplit(one.url).hostname or "" for service in local for one in service.remote_write.values())
        outside = [host for host in hosts if "." in host.strip("0123456789.") and not host.endswith(".internal")]
        if outside and not site.dns_servers:
            message = Text(
                f"the hosts at {name} must resolve {outside[0]}, but by default Neutron gives them no working resolver",
                f"{name} 的主机须解析 {outside[0]}，而 Neutron 默认不提供可用的 DNS 服务器",
            )
            fix = Text("set the site's `dns_servers`, or use an address", "请设置该中心的 `dns_servers`，或改用地址")
            yield Problem(("sites", name), message, fix)


def _find_missing_images(context: ReviewContext) -> Iterator[Problem]:
    for name, file in context.images.items():
        if not file.is_readable:
            message = Text(
                f"{context.cloud.images[name].file} does not exist or cannot be read",
                f"{context.cloud.images[name].file} 不存在或无法读取",
            )
            fix = Text("put the image file at that path, or correct the path", "请放置镜像文件，或更正路径")
            yield Problem(("images", name, "file"), message, fix)


def _find_external_images(context: ReviewContext) -> Iterator[Problem]:
    for name, file in context.images.items():
        if file.outside:
            message = Text(
                f"a symbolic link points outside the topology's directory, to {file.outside}",
                f"符号链接指向拓扑目录之外：{file.outside}",
            )
            fix = Text(
                "make sure that every tenant may read the linked file, or copy the image into the topology's directory",
                "请确认所有租户都可读取该文件，或将其复制到此处",
            )
            yield Problem(("images", name, "file"), message, fix)


def _find_format_mismatches(context: ReviewContext) -> Iterator[Problem]:
    for name, file in context.images.items():
        declared = context.cloud.images[name].disk_format
        if file.is_readable and file.qcow2 != (declared == "qcow2"):
            real = "qcow2" if file.qcow2 else "raw"
            message = Text(f"the image file is {real}, not {declared}", f"该文件是 {real} 格式，而非 {declared}")
            fix = Text(f"write disk_format: {real}", f"请写 disk_format: {real}")
            yield Problem(("images", name, "disk_format"), message, fix)


LIMIT_REVIEWS = (
    warning_rule(
        "T571",
        "A site can be taken out of service, for a drill or for repair.",
        "须能为演练或维修停用一个中心。",
        _find_no_spare_site,
    ),
    warning_rule(
        "T572",
        "Timeouts suit a typical OpenStack, where a token took up to 2.9 s and an emulated server 12 minutes to boot.",
        "实测普通 OpenStack 签发令牌最长 2.9 秒，模拟的服务器启动需 12 分钟。",
        _find_unusual_timeouts,
    ),
    warning_rule(
        "T573",
        "Service hosts get their packages and their time from the cloud's own repository service.",
        "服务主机从云内软件源安装软件包并同步时间。",
        _find_missing_repository,
    ),
    warning_rule(
        "T574",
        "No single host failure blocks access to all sites or disrupts all their clocks.",
        "单台主机失效不应导致所有中心都无法进入，或所有时钟同时出错。",
        _find_shared_hosts,
    ),
    note_rule(
        "T579",
        "Hosts can resolve the names of their time servers, webhook, mail servers and `remote_write` URLs.",
        "主机须能解析其时间服务器、webhook、邮件服务器和 `remote_write` 的域名。",
        _find_unresolvable_names,
    ),
    warning_rule("T611", "Every image file exists and is readable.", "镜像文件须存在且可读。", _find_missing_images),
    warning_rule(
        "T612",
        "An uploaded image is readable by all tenants, even if it is a symbolic link to a file elsewhere.",
        "镜像会上传供所有租户读取，链接所指的文件也不例外。",
        _find_external_images,
    ),
    warning_rule(
        "T613",
        "An image has its declared format; otherwise servers do not boot, and recent Glance rejects it.",
        "镜像格式与声明不符时服务器无法启动，较新的 Glance 会直接拒绝。",
        _find_format_mismatches,
    ),
)
