"""Maps exceptions from the HTTP libraries and OpenStack APIs to user-facing errors with a cause and a fix."""

import socket
import ssl
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from urllib.parse import urlsplit

import requests
import urllib3

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.connections import proxy_for_url, redact_url

LOGIN_PATH = "/auth/tokens"
_NO_PATH = "invalid path: "
"""The text that precedes the path in the error that requests raises for a missing certificate file."""
_NO_TLS = frozenset({"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG"})
_UNTRUSTED = frozenset({18, 19, 20, 21})
_NAME_MISMATCH = frozenset({62, 64})
_WRONG_URL_STATUSES = frozenset({300, 404, 405})
_NOT_YET, _EXPIRED = 9, 10
"""Error codes of OpenSSL's X509_verify_cert."""


class HttpStatusError(Exception):
    """An API returned an error status. `kind` is the service's own error type, if any."""

    def __init__(self, status: int, reason: str, kind: str = "") -> None:
        super().__init__(reason)
        self.status_code, self.kind = status, kind


@dataclass(frozen=True)
class CallFailure:
    """A failed OpenStack API call: its chain of exceptions, outermost first, and the requested URL if known."""

    errors: tuple[BaseException, ...]
    requested_url: str = ""

    def find_error[Raised: BaseException](self, kind: type[Raised]) -> Raised | None:
        return next((error for error in self.errors if isinstance(error, kind)), None)

    def has_error_named(self, kind: str) -> bool:
        """Return whether the chain has an exception with this class name. Avoids the slow import of keystoneauth."""
        return any(type(error).__name__ == kind for error in self.errors)

    @cached_property
    def url(self) -> str:
        """The requested URL, taken from the exceptions or else from the caller."""
        requests_ = (getattr(error, "request", None) for error in self.errors)
        urls = [getattr(error, "url", None) for error in self.errors] + [getattr(r, "url", None) for r in requests_]
        # urllib3's exceptions report only the path of the URL.
        url = next((url for url in urls if isinstance(url, str) and "://" in url), self.requested_url)
        return redact_url(url).removesuffix(LOGIN_PATH)

    @property
    def is_login(self) -> bool:
        """Whether the failed call was a login."""
        return any(str(getattr(error, "url", "")).endswith(LOGIN_PATH) for error in self.errors)

    @property
    def is_connect_timeout(self) -> bool:
        """Whether the TCP connect timed out.

        Exact classes are compared, because urllib3's "connection refused" error is a subclass of its timeout error.
        """
        return any(type(error) is urllib3.exceptions.ConnectTimeoutError for error in self.errors)

    @cached_property
    def status(self) -> int:
        """The HTTP status, or 0 if there was no response."""
        statuses = (getattr(e, "http_status", 0) or getattr(e, "status_code", 0) for e in self.errors)
        return next((int(status) for status in statuses if status), 0)

    @cached_property
    def verify_code(self) -> int:
        """OpenSSL's certificate verification error code, or 0 if verification did not fail."""
        error = self.find_error(ssl.SSLCertVerificationError)
        return int(error.verify_code) if error else 0

    @cached_property
    def placeholders(self) -> dict[str, str]:
        """The details of this failure, such as host and reason, to fill into the error message templates."""
        innermost, parts = self.errors[-1], urlsplit(self.url)
        reason = str(getattr(innermost, "verify_message", "") or getattr(innermost, "strerror", "") or innermost)
        lines = [line for line in reason.splitlines() if line] or [type(innermost).__name__]
        return {
            "url": self.url,
            "host": parts.netloc or "?",
            "proxy": redact_url(proxy_for_url(self.url)) if self.url else "",
            "reason": lines[0].rpartition(">: ")[2],
            "path": next((str(e).partition(_NO_PATH)[2] for e in self.errors if _NO_PATH in str(e)), ""),
            "message": str(self.errors[0]).partition("\n")[0],
        }


@dataclass(frozen=True)
class FailureCause:
    """A known cause of a failed API call, with the error message and the fix to show for it.

    The first cause that matches a failure is used. The texts may contain the keys of `CallFailure.placeholders`.
    """

    id: str
    matches: Callable[[CallFailure], object]
    kind: type[GovcloudError]
    what: Text
    fix: Text
    code: str


_ENTRY = Text("`auth_url` of the site's entry in clouds.yaml", "clouds.yaml 中该条目的 `auth_url`")

CAUSES = (
    FailureCause(
        "no-file",
        lambda failure: any(_NO_PATH in str(error) for error in failure.errors if isinstance(error, OSError)),
        InputInvalid,
        Text("certificate file not found: {path}", "证书文件不存在：{path}"),
        Text(
            "correct `cacert`, `cert` or `key` in the site's clouds.yaml entry",
            "请更正 clouds.yaml 中该条目的 `cacert`、`cert` 或 `key`",
        ),
        code="api-certificate-file-missing",
    ),
    FailureCause(
        "proxy",
        lambda failure: (
            failure.find_error(urllib3.exceptions.ProxyError) or failure.find_error(requests.exceptions.ProxyError)
        ),
        OutsideFailed,
        Text(
            "cannot reach {host} through the proxy {proxy} set in the environment: {reason}",
            "无法通过环境变量指定的代理 {proxy} 访问 {host}：{reason}",
        ),
        Text(
            "correct HTTP_PROXY or HTTPS_PROXY, or add the host to NO_PROXY",
            "请更正 HTTP_PROXY 或 HTTPS_PROXY，或将该主机加入 NO_PROXY",
        ),
        code="api-proxy-failed",
    ),
    FailureCause(
        "authority",
        lambda failure: failure.verify_code in _UNTRUSTED,
        OutsideFailed,
        Text(
            "the certificate of {host} is signed by a CA that this machine does not trust ({reason})",
            "{host} 的证书由本机不信任的 CA 签发（{reason}）",
        ),
        Text(
            "set `cacert` in the site's clouds.yaml entry to that CA's certificate file",
            "请在 clouds.yaml 中该条目的 `cacert` 填写该 CA 的证书文件",
        ),
        code="api-certificate-untrusted",
    ),
    FailureCause(
        "expired",
        lambda failure: failure.verify_code == _EXPIRED,
        OutsideFailed,
        Text("the certificate of {host} has expired", "{host} 的证书已过期"),
        Text(
            "renew the certificate at the site, or correct this machine's clock", "请在该中心更新证书，或校正本机时钟"
        ),
        code="api-certificate-expired",
    ),
    FailureCause(
        "not-yet",
        lambda failure: failure.verify_code == _NOT_YET,
        OutsideFailed,
        Text("the certificate of {host} is not valid yet", "{host} 的证书尚未生效"),
        Text("correct this machine's clock, or wait until the certificate is valid", "请校正本机时钟，或等待其生效"),
        code="api-certificate-premature",
    ),
    FailureCause(
        "other-name",
        lambda failure: failure.verify_code in _NAME_MISMATCH,
        OutsideFailed,
        Text(
            "the certificate of {host} does not match its host name ({reason})",
            "{host} 的证书与主机名不匹配（{reason}）",
        ),
        Text(
            f"use a name listed in the certificate in {_ENTRY.en}, or reissue the certificate",
            f"请在 {_ENTRY.zh} 中使用证书所含的名称，或重新签发证书",
        ),
        code="api-certificate-name-mismatch",
    ),
    FailureCause(
        "no-tls",
        lambda failure: (error := failure.find_error(ssl.SSLError)) and error.reason in _NO_TLS,
        OutsideFailed,
        Text("{host} does not use TLS, but its URL starts with https", "{host} 不使用 TLS，而其地址以 https 开头"),
        Text(f"if plain HTTP is intended, use http:// in {_ENTRY.en}", f"如确属如此，请在 {_ENTRY.zh} 中写 http://"),
        code="api-tls-not-offered",
    ),
    FailureCause(
        "tls",
        lambda failure: failure.find_error(ssl.SSLError),
        OutsideFailed,
        Text("the TLS connection to {host} failed: {reason}", "与 {host} 的 TLS 连接失败：{reason}"),
        Text(
            f"check with openssl s_client -connect {{host}}; if it does not use TLS, use http:// in {_ENTRY.en}",
            f"如其不使用 TLS，请在 {_ENTRY.zh} 中写 http://；可用 openssl s_client -connect {{host}} 查看详情",
        ),
        code="api-tls-failed",
    ),
    FailureCause(
        "no-name",
        lambda failure: failure.find_error(socket.gaierror),
        SiteUnreachable,
        Text("cannot resolve {host}: {reason}", "无法解析 {host}：{reason}"),
        Text(f"check {_ENTRY.en}, and this machine's DNS", f"请检查 {_ENTRY.zh}，以及本机的 DNS"),
        code="api-name-unresolved",
    ),
    FailureCause(
        "refused",
        lambda failure: failure.find_error(ConnectionRefusedError),
        SiteUnreachable,
        Text("connection to {host} refused", "{host} 拒绝连接"),
        Text(f"check that the API is running, and check {_ENTRY.en}", f"请查看其 API 是否运行，并检查 {_ENTRY.zh}"),
        code="api-connection-refused",
    ),
    FailureCause(
        "silent",
        lambda failure: (
            failure.find_error(urllib3.exceptions.ReadTimeoutError)
            or failure.find_error(requests.exceptions.ReadTimeout)
        ),
        SiteUnreachable,
        Text("{host} accepted the connection but did not respond in time", "{host} 可以连接，但响应超时"),
        Text(
            "if the site is always slow, raise its timeout in the topology, for example `limits: {{api: 30s}}`",
            "如其一向较慢，请在拓扑中为该中心设置 `limits: {{api: 30s}}` 等更长的时限",
        ),
        code="api-response-timeout",
    ),
    FailureCause(
        "no-keystone",
        lambda failure: (
            (failure.status in _WRONG_URL_STATUSES and failure.is_login) or failure.has_error_named("DiscoveryFailure")
        ),
        InputInvalid,
        Text("there is no Keystone at {url}", "{url} 处没有 Keystone"),
        Text(
            f"correct {_ENTRY.en}: it usually ends in /v3, often after a path such as /identity",
            f"请更正 {_ENTRY.zh}：通常以 /v3 结尾，之前常有 /identity 之类的路径",
        ),
        code="keystone-not-found",
    ),
    FailureCause(
        "credentials",
        lambda failure: failure.status == 401,
        OutsideFailed,
        Text("the site rejected the credentials: {message}", "该数据中心拒绝了凭据：{message}"),
        Text(
            "check the user, password, project and domains in the site's clouds.yaml entry",
            "请检查 clouds.yaml 中该条目的账户、密码、项目与域",
        ),
        code="api-credentials-rejected",
    ),
    FailureCause(
        "role",
        lambda failure: failure.status == 403,
        OutsideFailed,
        Text("the account is not authorized for this operation: {message}", "该账户无权执行此操作：{message}"),
        Text(
            "grant the account the role the site requires (usually `admin`), or use another account in clouds.yaml",
            "请授予其该中心要求的角色（通常为 `admin`），或在 clouds.yaml 中改用其他账户",
        ),
        code="api-permission-denied",
    ),
    FailureCause(
        "rate-limit",
        lambda failure: failure.status == 429,
        OutsideFailed,
        Text("the site limits the rate of requests: {message}", "该数据中心限制了请求速率：{message}"),
        Text("try again later, or ask the site's team for a higher limit", "请稍后重试，或请该中心的运维团队放宽限制"),
        code="api-rate-limited",
    ),
    FailureCause(
        "no-service",
        lambda failure: failure.has_error_named("EndpointNotFound"),
        OutsideFailed,
        Text("a service is missing from the site's catalog: {message}", "该中心的服务目录缺少服务：{message}"),
        Text(
            "compare `region_name` and `interface` in the site's clouds.yaml entry with `openstack catalog list`",
            "请检查 clouds.yaml 中该条目的 `region_name` 与 `interface`，并查看 `openstack catalog list`",
        ),
        code="catalog-service-missing",
    ),
    FailureCause(
        "no-networks",
        lambda failure: (
            isinstance(failure.errors[0], HttpStatusError) and failure.errors[0].kind.startswith("NoNetwork")
        ),
        OutsideFailed,
        Text("Neutron has run out of tenant network segments: {message}", "Neutron 已无可分配的租户网络：{message}"),
        Text(
            "extend the ML2 range (`network_vlan_ranges` or `vni_ranges`), or delete unused networks",
            "请扩大其范围（ML2 的 `network_vlan_ranges` 或 `vni_ranges`），或删除不再需要的网络",
        ),
        code="tenant-networks-exhausted",
    ),
)


_SERVICES = {
    "identity": Text("identity (Keystone)", "身份服务（Keystone）"),
    "network": Text("networking (Neutron)", "网络服务（Neutron）"),
    "compute": Text("compute (Nova)", "计算服务（Nova）"),
    "image": Text("image (Glance)", "镜像服务（Glance）"),
    "block-storage": Text("block storage (Cinder)", "块存储服务（Cinder）"),
}


def missing_service_error(site: str, service: str, region: str, interface: str) -> OutsideFailed:
    """Return the error for a service that is missing from the site's catalog."""
    name = _SERVICES[service]
    return OutsideFailed(
        Text(
            f"the site's catalog has no {name.en} service for region {region or '-'}, interface {interface}",
            f"其服务目录中没有{name.zh}（区域 {region or '-'}，接口 {interface}）",
        ),
        code="catalog-service-missing",
        where=site,
        fix=Text(
            "if the site has this service, correct `region_name` or `interface` in its clouds.yaml entry"
            " (see `openstack catalog list`)",
            "如确有该服务，请更正 clouds.yaml 中该条目的 `region_name` 或 `interface`（参见 `openstack catalog list`）",
        ),
    )


def rejected_account_error(site: str, account: str) -> OutsideFailed:
    """Return the error for a department's deployment account that the site rejects."""
    return OutsideFailed(
        Text(
            f"the site rejected the login of {account}, a department's deployment account",
            f"该数据中心拒绝了部门部署账户 {account} 的登录",
        ),
        code="department-account-rejected",
        where=site,
        fix=Text(
            "if `state recover` ran on another machine, use that machine's state, which has the new password;"
            f" if the account is disabled, run `openstack user set --enable {account}` and try again",
            "如曾在另一台机器上执行 `state recover`，新密码在那台机器的状态中：请使用该状态；"
            f"如该账户已被停用：请执行 `openstack user set --enable {account}`，然后重新执行",
        ),
    )


def collect_failure(error: BaseException, url: str = "") -> CallFailure:
    """Collect the exception chain of a failed request to `url`."""
    return CallFailure(tuple(_iter_causes(error, set())), url)


def match_cause(failure: CallFailure) -> FailureCause | None:
    """Return the first known cause that matches the failure."""
    return next((cause for cause in CAUSES if cause.matches(failure)), None)


def explain_failure(error: BaseException, site: str, url: str = "") -> GovcloudError | None:
    """Return the user-facing error for a failure, or None if no known cause matches."""
    failure = collect_failure(error, url)
    cause = match_cause(failure)
    return make_cause_error(cause, failure.placeholders, site) if cause else None


def make_cause_error(cause: FailureCause, placeholders: dict[str, str], site: str) -> GovcloudError:
    """Return the error for a known cause, with its placeholders filled in."""
    what, fix = (
        Text(text.en.format(**placeholders), text.zh.format(**placeholders)) for text in (cause.what, cause.fix)
    )
    return cause.kind(what, code=cause.code, where=site, fix=fix)


def _iter_causes(error: BaseException, seen: set[int]) -> Iterator[BaseException]:
    """Yield an error and all its causes, including those that libraries wrap in arguments and attributes."""
    if id(error) in seen:
        return
    seen.add(id(error))
    yield error
    inner = (*error.args, getattr(error, "reason", None), error.__cause__, error.__context__)
    for other in inner:
        if isinstance(other, BaseException):
            yield from _iter_causes(other, seen)
