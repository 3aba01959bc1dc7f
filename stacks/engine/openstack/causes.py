"""Why a site cannot be worked with, by name: what the failures of any of the HTTP libraries and APIs mean."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import TypeVar
from urllib.parse import urlsplit

import requests
import urllib3

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.connections import proxy_of, shown

Raised = TypeVar("Raised", bound=BaseException)
LOGIN = "/auth/tokens"
_NO_PATH = "invalid path: "
"""So requests ends its complaint about a file of certificates that is not there."""
_NO_TLS = frozenset({"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG"})
_UNTRUSTED = frozenset({18, 19, 20, 21})
_NOT_ITS_NAME = frozenset({62, 64})
_ELSEWHERE = frozenset({300, 404, 405})
_NOT_YET, _EXPIRED = 9, 10
"""Codes of OpenSSL's X509_verify_cert."""


class Answered(Exception):
    """An API answered with a failure; `kind` is the service's own name for it, where it has one."""

    def __init__(self, status: int, reason: str, kind: str = "") -> None:
        super().__init__(reason)
        self.status_code, self.kind = status, kind


@dataclass(frozen=True)
class Trouble:
    """A call that failed: everything that was raised, outermost first, and the address where that is known."""

    raised: tuple[BaseException, ...]
    asked: str = ""

    def first(self, kind: type[Raised]) -> Raised | None:
        return next((error for error in self.raised if isinstance(error, kind)), None)

    def raises(self, kind: str) -> bool:
        """Tell whether an exception of this name was raised: importing keystoneauth for its classes takes long."""
        return any(type(error).__name__ == kind for error in self.raised)

    @cached_property
    def url(self) -> str:
        """The address that was asked, as far as anybody tells."""
        requests_ = (getattr(error, "request", None) for error in self.raised)
        told = [getattr(error, "url", None) for error in self.raised] + [getattr(r, "url", None) for r in requests_]
        # urllib3 tells the path alone.
        url = next((url for url in told if isinstance(url, str) and "://" in url), self.asked)
        return shown(url).removesuffix(LOGIN)

    @property
    def login(self) -> bool:
        """Whether it was a login that failed."""
        return any(str(getattr(error, "url", "")).endswith(LOGIN) for error in self.raised)

    @cached_property
    def status(self) -> int:
        """The HTTP status, 0 without an answer."""
        told = (getattr(e, "http_status", 0) or getattr(e, "status_code", 0) for e in self.raised)
        return next((int(status) for status in told if status), 0)

    @cached_property
    def unverified(self) -> int:
        """OpenSSL's code of why the certificate is not accepted, 0 when that is not the trouble."""
        error = self.first(ssl.SSLCertVerificationError)
        return int(error.verify_code) if error else 0

    @cached_property
    def words(self) -> dict[str, str]:
        """What the texts of the causes may name."""
        innermost, parts = self.raised[-1], urlsplit(self.url)
        reason = str(getattr(innermost, "verify_message", "") or getattr(innermost, "strerror", "") or innermost)
        lines = [line for line in reason.splitlines() if line] or [type(innermost).__name__]
        return {
            "url": self.url,
            "host": parts.netloc or "?",
            "proxy": shown(proxy_of(self.url)) if self.url else "",
            "reason": lines[0].rpartition(">: ")[2],
            "path": next((str(e).partition(_NO_PATH)[2] for e in self.raised if _NO_PATH in str(e)), ""),
            "said": str(self.raised[0]).partition("\n")[0],
        }


@dataclass(frozen=True)
class Cause:
    """The first row that holds names the trouble; its texts may use what `Trouble.words` has."""

    id: str
    holds: Callable[[Trouble], object]
    kind: type[GovcloudError]
    what: Text
    fix: Text


_ENTRY = Text("`auth_url` of its entry in clouds.yaml", "clouds.yaml 中该条目的 `auth_url`")

CAUSES = (
    Cause(
        "no-file",
        lambda t: any(_NO_PATH in str(error) for error in t.raised if isinstance(error, OSError)),
        InputInvalid,
        Text("a file of certificates is not there: {path}", "证书文件不存在：{path}"),
        Text(
            "correct `cacert`, `cert` or `key` of its entry in clouds.yaml",
            "请更正 clouds.yaml 中该条目的 `cacert`、`cert` 或 `key`",
        ),
    ),
    Cause(
        "proxy",
        lambda t: t.first(urllib3.exceptions.ProxyError) or t.first(requests.exceptions.ProxyError),
        OutsideFailed,
        Text(
            "the proxy {proxy}, which the environment names, does not lead to {host}: {reason}",
            "环境变量指定的代理 {proxy} 无法通往 {host}：{reason}",
        ),
        Text(
            "correct HTTP_PROXY or HTTPS_PROXY, or add the host to NO_PROXY",
            "请更正 HTTP_PROXY 或 HTTPS_PROXY，或将该主机加入 NO_PROXY",
        ),
    ),
    Cause(
        "authority",
        lambda t: t.unverified in _UNTRUSTED,
        OutsideFailed,
        Text(
            "the certificate of {host} is signed by an authority that is not known here ({reason})",
            "{host} 的证书由本机未知的颁发机构签发（{reason}）",
        ),
        Text(
            "name the file of that authority in `cacert` of its entry in clouds.yaml",
            "请在 clouds.yaml 中该条目的 `cacert` 填写该颁发机构的证书文件",
        ),
    ),
    Cause(
        "expired",
        lambda t: t.unverified == _EXPIRED,
        OutsideFailed,
        Text("the certificate of {host} has expired", "{host} 的证书已过期"),
        Text("have it renewed at the site, or set this machine's clock", "请在该中心更新证书，或校正本机时钟"),
    ),
    Cause(
        "not-yet",
        lambda t: t.unverified == _NOT_YET,
        OutsideFailed,
        Text("the certificate of {host} is not valid yet", "{host} 的证书尚未生效"),
        Text("set this machine's clock, or wait", "请校正本机时钟，或等待其生效"),
    ),
    Cause(
        "other-name",
        lambda t: t.unverified in _NOT_ITS_NAME,
        OutsideFailed,
        Text("the certificate of {host} is for another name ({reason})", "{host} 的证书属于其他名称（{reason}）"),
        Text(
            f"use a name that it is for in {_ENTRY.en}, or have it issued anew",
            f"请在 {_ENTRY.zh} 中使用证书所含的名称，或重新签发证书",
        ),
    ),
    Cause(
        "no-tls",
        lambda t: (error := t.first(ssl.SSLError)) and error.reason in _NO_TLS,
        OutsideFailed,
        Text("{host} speaks no TLS, and its address begins with https", "{host} 不使用 TLS，而其地址以 https 开头"),
        Text(f"write http:// in {_ENTRY.en}, if that is meant", f"如确属如此，请在 {_ENTRY.zh} 中写 http://"),
    ),
    Cause(
        "tls",
        lambda t: t.first(ssl.SSLError),
        OutsideFailed,
        Text("TLS with {host} fails: {reason}", "与 {host} 的 TLS 连接失败：{reason}"),
        Text(
            f"if it speaks none, write http:// in {_ENTRY.en}; openssl s_client -connect {{host}} shows more",
            f"如其不使用 TLS，请在 {_ENTRY.zh} 中写 http://；可用 openssl s_client -connect {{host}} 查看详情",
        ),
    ),
    Cause(
        "no-name",
        lambda t: t.first(socket.gaierror),
        SiteUnreachable,
        Text("the name of {host} cannot be resolved: {reason}", "无法解析 {host} 的名称：{reason}"),
        Text(f"check {_ENTRY.en}, and this machine's DNS", f"请检查 {_ENTRY.zh}，以及本机的 DNS"),
    ),
    Cause(
        "refused",
        lambda t: t.first(ConnectionRefusedError),
        SiteUnreachable,
        Text("nobody listens at {host}", "{host} 上没有服务在监听"),
        Text(f"see whether its API runs, and check {_ENTRY.en}", f"请查看其 API 是否运行，并检查 {_ENTRY.zh}"),
    ),
    Cause(
        "silent",
        lambda t: t.first(urllib3.exceptions.ReadTimeoutError) or t.first(requests.exceptions.ReadTimeout),
        SiteUnreachable,
        Text("{host} takes connections, and no answer came in time", "{host} 可以连接，但未及时应答"),
        Text(
            "if it always takes long, allow it more with `limits: {{api: 30s}}` of the site in the topology",
            "如其一向较慢，请在拓扑中为该中心设置 `limits: {{api: 30s}}` 等更长的时限",
        ),
    ),
    Cause(
        "no-keystone",
        lambda t: (t.status in _ELSEWHERE and t.login) or t.raises("DiscoveryFailure"),
        InputInvalid,
        Text("there is no Keystone at {url}", "{url} 处没有 Keystone"),
        Text(
            f"correct {_ENTRY.en}: it ends in /v3 as a rule, often after a path such as /identity",
            f"请更正 {_ENTRY.zh}：通常以 /v3 结尾，之前常有 /identity 之类的路径",
        ),
    ),
    Cause(
        "credentials",
        lambda t: t.status == 401,
        OutsideFailed,
        Text("the site refuses our credentials: {said}", "该数据中心拒绝了凭据：{said}"),
        Text(
            "check account, password, project and domains of its entry in clouds.yaml",
            "请检查 clouds.yaml 中该条目的账户、密码、项目与域",
        ),
    ),
    Cause(
        "role",
        lambda t: t.status == 403,
        OutsideFailed,
        Text("the account may not do this there: {said}", "该账户无权执行此操作：{said}"),
        Text(
            "give it the role that the site asks for, `admin` as a rule, or name another account in clouds.yaml",
            "请授予其该中心要求的角色（通常为 `admin`），或在 clouds.yaml 中改用其他账户",
        ),
    ),
    Cause(
        "no-service",
        lambda t: t.raises("EndpointNotFound"),
        OutsideFailed,
        Text("the site's catalogue lacks a service: {said}", "该中心的服务目录缺少服务：{said}"),
        Text(
            "check `region_name` and `interface` of its entry in clouds.yaml, and `openstack catalog list`",
            "请检查 clouds.yaml 中该条目的 `region_name` 与 `interface`，并查看 `openstack catalog list`",
        ),
    ),
    Cause(
        "no-networks",
        lambda t: isinstance(t.raised[0], Answered) and t.raised[0].kind.startswith("NoNetwork"),
        OutsideFailed,
        Text("Neutron has no tenant network left to give: {said}", "Neutron 已无可分配的租户网络：{said}"),
        Text(
            "have its range widened (`network_vlan_ranges`, `vni_ranges` of ML2), or remove networks that nobody needs",
            "请扩大其范围（ML2 的 `network_vlan_ranges` 或 `vni_ranges`），或删除不再需要的网络",
        ),
    ),
)


_SERVICES = {
    "identity": Text("identity (Keystone)", "身份服务（Keystone）"),
    "network": Text("networking (Neutron)", "网络服务（Neutron）"),
    "compute": Text("compute (Nova)", "计算服务（Nova）"),
    "image": Text("image (Glance)", "镜像服务（Glance）"),
    "block-storage": Text("block storage (Cinder)", "块存储服务（Cinder）"),
}


def no_service(site: str, service: str, region: str, interface: str) -> OutsideFailed:
    """Return what is to be told of a service that the site's catalogue lacks."""
    name = _SERVICES[service]
    return OutsideFailed(
        Text(
            f"its catalogue has no {name.en} for region {region or '-'}, interface {interface}",
            f"其服务目录中没有{name.zh}（区域 {region or '-'}，接口 {interface}）",
        ),
        where=site,
        fix=Text(
            "if it has one, correct `region_name` or `interface` of its entry in clouds.yaml: `openstack catalog list`",
            "如确有该服务，请更正 clouds.yaml 中该条目的 `region_name` 或 `interface`（参见 `openstack catalog list`）",
        ),
    )


def refused_account(site: str, account: str) -> OutsideFailed:
    """Return what is to be told when the site refuses an account that was made for a department."""
    return OutsideFailed(
        Text(
            f"the site refuses {account}, the account that builds for a department",
            f"该数据中心拒绝了为部门构建资源的账户 {account}",
        ),
        where=site,
        fix=Text(
            "if `state recover` ran on another machine, the new password is in the state there: work with that one;"
            f" if the site has disabled it: `openstack user set --enable {account}`, then run again",
            "如曾在另一台机器上执行 `state recover`，新密码在那台机器的状态中：请使用该状态；"
            f"如该账户已被停用：请执行 `openstack user set --enable {account}`，然后重新执行",
        ),
    )


def trouble(error: BaseException, url: str = "") -> Trouble:
    """Return what is known of a failure, `url` being what was asked."""
    return Trouble(tuple(_chain(error, set())), url)


def row_of(found: Trouble) -> Cause | None:
    """Return the first row that holds."""
    return next((row for row in CAUSES if row.holds(found)), None)


def cause(error: BaseException, site: str, url: str = "") -> GovcloudError | None:
    """Return what a failure means to the user, None when no row names it."""
    found = trouble(error, url)
    row = row_of(found)
    return told(row, found.words, site) if row else None


def told(row: Cause, words: dict[str, str], site: str) -> GovcloudError:
    """Return the failure that a row stands for."""
    what, fix = (Text(text.en.format(**words), text.zh.format(**words)) for text in (row.what, row.fix))
    return row.kind(what, where=site, fix=fix)


def _chain(error: BaseException, seen: set[int]) -> Iterator[BaseException]:
    """Yield an error and all that led to it: the libraries wrap causes in arguments and attributes too."""
    if id(error) in seen:
        return
    seen.add(id(error))
    yield error
    inner = (*error.args, getattr(error, "reason", None), error.__cause__, error.__context__)
    for other in inner:
        if isinstance(other, BaseException):
            yield from _chain(other, seen)
