"""Explains the text formats of the topology language in words, for values whose regular expression is hard to read."""

from typing import Any

from govcloud.text import Text
from topology.model import applications
from topology.model.billing import Money
from topology.model.flows import FlowEndName, PortRange
from topology.model.oversight import TargetName
from topology.model.values import Argument, JumpHostAddress, Webhook
from topology.model.whole_servers import ConfigFile, ProjectId, ServerId

_PATH_CHARACTERS = Text(
    "each part starts with a letter, a digit or _, and has no spaces", "各级名称以字母、数字或 _ 开头，且不含空格"
)
_HINTS_BY_TYPE: tuple[tuple[Any, Text], ...] = (
    (
        applications.ValueName,
        Text(
            "start with a-z and continue with a-z, 0-9 and _ (not -), with at most 31 characters",
            "以 a-z 开头，后接 a-z、0-9 和 _（不能用 -），最长 31 个字符",
        ),
    ),
    (
        applications.ApplicationName,
        Text("write DEPARTMENT-APPLICATION, such as health-portal", "请写成 部门-应用，如 health-portal"),
    ),
    (
        applications.StorageName,
        Text(
            "start with a-z and continue with a-z, 0-9 and _, with 3 to 63 characters",
            "以 a-z 开头，后接 a-z、0-9 和 _，长 3 至 63 个字符",
        ),
    ),
    (
        applications.AbsolutePath,
        Text(
            f"write an absolute path of 2 to 12 parts, such as /srv/portal; {_PATH_CHARACTERS.en}",
            f"请写 2 至 12 级的绝对路径，如 /srv/portal；{_PATH_CHARACTERS.zh}",
        ),
    ),
    (
        applications.RelativePath,
        Text(
            f"write a path inside the topology's folder, such as apps/portal; {_PATH_CHARACTERS.en}",
            f"请写拓扑文件夹之内的相对路径，如 apps/portal；{_PATH_CHARACTERS.zh}",
        ),
    ),
    (
        applications.KeyspaceEvents,
        Text("write K, E or both, then Redis's event classes, such as Egx", "请先写 K、E 或两者，再写事件类别，如 Egx"),
    ),
    (
        applications.PackageName,
        Text("write a Debian package name without a version, such as puma", "请写不带版本的 Debian 软件包名，如 puma"),
    ),
    (
        applications.UnitName,
        Text("write the full name of a service, such as portal.service", "请写服务的完整名称，如 portal.service"),
    ),
    (
        applications.DomainName,
        Text(
            "write a lower-case domain name without https:// or a port, such as portal.example.org",
            "请写小写域名，不带 https:// 和端口，如 portal.example.org",
        ),
    ),
    (
        applications.UrlPath,
        Text(
            "write a URL-encoded path that starts with /, such as /records/{id}",
            "请写以 / 开头且经 URL 编码的路径，如 /records/{id}",
        ),
    ),
    (
        applications.ReadinessPath,
        Text(
            "write a URL-encoded path that starts with / and has no {values}, such as /health",
            "请写以 / 开头、经 URL 编码且不含 {值} 的路径，如 /health",
        ),
    ),
    (
        TargetName,
        Text(
            "write the name of a server or link in lower-case letters, digits and -",
            "请用小写字母、数字和 - 写出服务器或线路的名称",
        ),
    ),
    (
        JumpHostAddress,
        Text(
            "write a jump host as [user@]host[:port]; the host may be an alias from your SSH configuration",
            "跳板机写作 [user@]host[:port]；host 可以是 SSH 配置中的别名",
        ),
    ),
    (
        Webhook,
        Text(
            "write a URL without a login or a query; for one with a token, use `receivers`",
            "请写不含登录信息和查询参数的 URL；带令牌的 URL 请用 `receivers`",
        ),
    ),
    (PortRange, Text("write a port or a range, such as 443 or 8000-8010", "请写端口或端口范围，如 443 或 8000-8010")),
    (
        FlowEndName,
        Text(
            "write the name of an application, department or external system, or a CIDR such as 192.0.2.7/32",
            "请写应用、部门或外部系统的名称，或网段（如 192.0.2.7/32）",
        ),
    ),
    (
        Money,
        Text(
            "write an amount such as 0.08, with no sign, commas or unit, and at most 6 decimal places",
            "请写 0.08 这样的金额，不带正负号、逗号和单位，小数至多 6 位",
        ),
    ),
    (ServerId, Text("write the ID that `openstack server list` shows", "请写 `openstack server list` 显示的 ID")),
    (ProjectId, Text("write the ID that `openstack project list` shows", "请写 `openstack project list` 显示的 ID")),
    (ConfigFile, Text("write an absolute path, such as /etc/ceph/east.conf", "请写绝对路径，如 /etc/ceph/east.conf")),
    (applications.HeaderName, Text("use only letters, digits and -", "只能使用字母、数字和 -")),
    (applications.SingleLine, Text("write one line of 1 to 1,000 characters", "请写一行文本，长 1 至 1,000 个字符")),
    (
        Argument,
        Text(
            "write one line of 1 to 255 characters, and put longer commands in a script",
            "请写一行文本，长 1 至 255 个字符；更长的命令请放入脚本",
        ),
    ),
    (applications.DownloadUrl, Text("write a URL that starts with https://", "请写以 https:// 开头的 URL")),
    (
        applications.Checksum,
        Text("write the 64 lower-case digits that sha256sum prints", "请写 sha256sum 输出的 64 位小写十六进制数"),
    ),
)
FORMAT_HINTS: dict[str, Text] = {kind.__metadata__[0].pattern: hint for kind, hint in _HINTS_BY_TYPE}
"""How to write a valid value, by the regular expression that it must match."""
