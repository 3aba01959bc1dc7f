"""Review rules that find dependencies on the internet, which the cloud's hosts cannot reach."""

import re
from collections.abc import Iterator
from urllib.parse import urlsplit

from govcloud.text import Text
from topology.diagnostics.rules import Path, Problem
from topology.model import Cloud
from topology.review.command_lines import list_host_commands
from topology.review.context import ReviewContext, warning_rule
from topology.review.hosts import is_internet_host, is_loopback_host

_URL_HOST = re.compile(r"\b(?:https?|ftp|git)://(?:[^\s/]{1,200}@)?([A-Za-z0-9.-]{1,253})")
_PROMETHEUS_FIX = Text("name a Prometheus in the government network", "请填写政务网内的 Prometheus")
_BUNDLE_FIX = Text(
    "install software through `program.packages` or `program.artifacts`, and reach other services through a relay "
    "in the government network",
    "请通过 `program.packages` 或 `program.artifacts` 安装软件；其他服务请经政务网内的中转服务访问",
)


def _report_unreachable(cloud: Cloud, host: str, path: Path, fix: Text) -> Iterator[Problem]:
    if is_internet_host(cloud, host):
        yield Problem(path, _describe_internet_host(host), fix)
    elif is_loopback_host(host):
        message = Text(
            f"{host} is a loopback address, and the cloud's hosts do not run this service locally",
            f"{host} 是环回地址，而云内主机本机没有该服务",
        )
        yield Problem(path, message, fix)


def _describe_internet_host(host: str) -> Text:
    return Text(
        f"{host} is outside the cloud's networks and `internal_domains`, and hosts cannot reach the internet",
        f"{host} 不属于本云的网络或 `internal_domains`，而云内主机无法访问互联网",
    )


def _find_public_time_servers(context: ReviewContext) -> Iterator[Problem]:
    fix = Text("name an NTP server in the site or the government network", "请填写本中心或政务网内的 NTP 服务器")
    for name, site in context.cloud.sites.items():
        for index, server in enumerate(site.time_servers):
            yield from _report_unreachable(context.cloud, server, ("sites", name, "time_servers", index), fix)


def _find_public_webhooks(context: ReviewContext) -> Iterator[Problem]:
    fix = Text(
        "post to a relay in the management network, which forwards alerts to chat or SMS",
        "请推送到运维网内的中转服务，由其转发到即时通信或短信",
    )
    for name, service in context.cloud.declared_services.items():
        if host := urlsplit(service.webhook or "").hostname:
            yield from _report_unreachable(context.cloud, host, ("services", name, "webhook"), fix)
        for key, destination in service.remote_write.items():
            host, path = urlsplit(destination.url).hostname or "", ("services", name, "remote_write", key, "url")
            yield from _report_unreachable(context.cloud, host, path, _PROMETHEUS_FIX)


def _find_internet_url(cloud: Cloud, text: str) -> str | None:
    return next((host for host in _URL_HOST.findall(text) if is_internet_host(cloud, host)), None)


def _find_downloads(context: ReviewContext) -> Iterator[Problem]:
    for command in list_host_commands(context.cloud):
        if host := _find_internet_url(context.cloud, command.text):
            yield Problem(command.path, _describe_internet_host(host), _BUNDLE_FIX)


REACHABILITY_REVIEWS = (
    warning_rule(
        "T851",
        "Time servers are reachable without the internet; otherwise clocks drift, and certificates and logs with them.",
        "时间服务器须不经互联网即可访问；否则时钟漂移，影响证书校验与日志。",
        _find_public_time_servers,
    ),
    warning_rule(
        "T852",
        "A webhook or `remote_write` URL is reachable without the internet; otherwise nothing is delivered.",
        "webhook 和 `remote_write` 的 URL 须不经互联网即可访问；否则无法送达。",
        _find_public_webhooks,
    ),
    warning_rule(
        "T853",
        "The commands of hooks, jobs and probes name no URL on the internet; only `govcloud bundle` downloads.",
        "钩子、定时任务与探针的命令不得使用互联网上的 URL；只有 `govcloud bundle` 负责下载。",
        _find_downloads,
    ),
)
