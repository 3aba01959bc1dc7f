"""Parses quota errors to report which quota was exceeded, its usage and its limit."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.openstack.responses import ApiRequest
from stacks.engine.provider import ApiRejected, ResponseLost

ApiGetter = Callable[[str, str, Mapping[str, str]], Any]
"""A function that sends a GET request, given the service, path and query, and returns the decoded body."""

_QUOTA_ERROR_PATTERNS = tuple(
    re.compile(text)
    for text in (
        r"Quota exceeded for (?P<names>[^:]+): Requested .* already used (?P<used>[\d, ]+) of (?P<limits>[\d, ]+\d)",
        r"Quota exceeded for resources: \[(?P<names>[^]]+)\]",
        r"Quota exceeded, too many (?P<names>server groups|servers in group|key pairs)",
        r"exceeds allowed (?P<names>\w+) quota\. Requested .*, quota is (?P<limits>\d+)G and (?P<used>\d+)G has been",
        r"\((?P<limits>\d+)\) exceeded for quota '(?P<names>\w+)'",
        r"(?P<names>[\w:]+) is over limit of (?P<limits>\d+) due to current usage (?P<used>\d+)",
    )
)
"""Quota error formats of Nova, Neutron, Nova, Cinder, Cinder and Keystone unified limits, in that order."""
_KEYS = {"servers in group": "server_group_members"}
_UNCOUNTED = frozenset({"server_group_members", "key_pairs"})
"""Nova's per-group and per-user quotas, for which Nova always reports a usage of 0."""


@dataclass(frozen=True)
class ExceededQuota:
    name: str
    used: int | None = None
    limit: int | None = None


@dataclass(frozen=True)
class UsageEndpoint:
    """Where an OpenStack service reports quota usage: the URL path template, and the JSON keys to read."""

    path: str
    key: str
    used: str
    query: Mapping[str, str]


_USAGE_ENDPOINTS = {
    "network": UsageEndpoint("/quotas/{}/details", "quota", "used", {}),
    "compute": UsageEndpoint("/os-quota-sets/{}/detail", "quota_set", "in_use", {}),
    "block-storage": UsageEndpoint("/os-quota-sets/{}", "quota_set", "in_use", {"usage": "true"}),
}


def parse_quota_error(message: str) -> tuple[ExceededQuota, ...]:
    """Return the quotas named in an error message, or () if it is not a quota error."""
    match = next((found for pattern in _QUOTA_ERROR_PATTERNS if (found := pattern.search(message))), None)
    if match is None:
        return ()
    names, parts = _split_names(match["names"]), match.groupdict()
    used, limits = ([int(n) for n in _split_names(parts.get(key) or "")] for key in ("used", "limits"))
    return tuple(
        ExceededQuota(name, used[i] if i < len(used) else None, limits[i] if i < len(limits) else None)
        for i, name in enumerate(names)
    )


def explain_quota_error(
    site: str, request: ApiRequest, message: str, project: str, read: ApiGetter
) -> OutsideFailed | None:
    """Convert an API's "quota exceeded" message into a user-facing error; return None for any other message.

    If the message omits the usage or the limit, they are queried from the service.
    """
    named = parse_quota_error(message)
    if not named:
        return None
    if any(quota.limit is None or quota.used is None for quota in named):
        named = tuple(_add_usage(request.service, named, _get_request_project(request) or project, read))
    shown = [_format_quota(quota) for quota in named]
    return OutsideFailed(
        Text(
            f"project quota exceeded: {', '.join(text.en for text in shown)}",
            f"超出项目配额：{'、'.join(text.zh for text in shown)}",
        ),
        code="project-quota-exceeded",
        where=site,
        fix=Text(
            "raise the department's `quota` in the topology or with `openstack quota set`, or delete unused resources",
            "请提高配额（拓扑中部门的 `quota`，否则使用 `openstack quota set`），或删除不再需要的资源",
        ),
    )


def _add_usage(
    service: str, named: tuple[ExceededQuota, ...], project: str, read: ApiGetter
) -> Iterator[ExceededQuota]:
    """Yield the quotas with usage and limit queried from the service. A failed query is ignored."""
    usage, reported = _USAGE_ENDPOINTS.get(service), dict[str, Any]()
    if usage:
        try:
            reported = read(service, usage.path.format(project), usage.query).get(usage.key) or {}
        except ApiRejected, ResponseLost:
            reported = {}
    for quota in named:
        row = reported.get(quota.name)
        if not usage or not isinstance(row, Mapping):
            yield quota
        else:
            used = None if quota.name in _UNCOUNTED else row.get(usage.used)
            yield replace(quota, used=used if quota.used is None else quota.used, limit=row.get("limit", quota.limit))


def _split_names(text: str) -> list[str]:
    names = [part.strip(" '\"") for part in text.split(",")]
    return [_KEYS.get(name, name.replace(" ", "_")) for name in names if name]


def _get_request_project(request: ApiRequest) -> str:
    """Return the project named in the request body. An administrator can create objects in other projects."""
    bodies = [body for body in (request.body or {}).values() if isinstance(body, Mapping)] if request.body else []
    return next((str(body[key]) for body in bodies for key in ("project_id", "tenant_id") if body.get(key)), "")


def _format_quota(quota: ExceededQuota) -> Text:
    if quota.limit is None:
        return Text(quota.name, quota.name)
    used = "?" if quota.used is None else quota.used
    return Text(f"{quota.name} ({used} of {quota.limit} used)", f"{quota.name}（上限 {quota.limit}，已用 {used}）")
