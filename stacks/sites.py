"""Queries the OpenStack APIs of a cloud's sites in parallel, each with a timeout."""

import socket
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from importlib import import_module
from typing import Any
from urllib.parse import urlsplit

from urllib3.exceptions import ProxyError

from govcloud.errors import GovcloudError, OutsideFailed, SiteUnreachable
from govcloud.parallel import BackgroundCalls
from govcloud.text import NOTHING, Text
from stacks.budget import SITE_CONNECT_TIMEOUT_S, start_budget
from stacks.clouds_yaml.regions import load_region
from stacks.connections import proxy_for_url, redact_url
from stacks.engine.openstack.causes import HttpStatusError, collect_failure, explain_failure
from stacks.engine.openstack.responses import extract_error_message
from stacks.paging import Query, list_all_pages

Connection = Any
"""An openstack.connection.Connection."""
_DEFAULT_PORTS = {"http": 80, "https": 443}


def connect(entry: str, seconds: float, project: str = "") -> Connection:
    """Return an unauthenticated connection to a clouds.yaml entry, with an API timeout of `seconds`.

    `project` is the ID of a project that replaces the entry's.
    Raises InputInvalid if the entry is unusable, and another GovcloudError if the endpoint accepts no TCP connection.
    """
    from openstack.connection import Connection as SdkConnection  # noqa: PLC0415 - the import takes half a second

    region = load_region(entry, api_timeout=seconds, **({"auth": {"project_id": project}} if project else {}))
    require_reachable(str(region.auth.get("auth_url") or ""))
    return SdkConnection(config=region)


def query_sites[T](
    sites: Mapping[str, str], query: Callable[[str, Connection], T], seconds: Mapping[str, float]
) -> dict[str, T | GovcloudError]:
    """Run a query at every site and return each result or error. `sites` maps names to clouds.yaml entries.

    `seconds` is each site's timeout for one request. A site that accepts no connection fails quickly. One that accepts
    the connection but never responds counts as unreachable, and its thread is abandoned.
    """
    import_module("openstack.connection")  # takes half a second, so import it before the timeout starts
    budget = start_budget({site: seconds[site] for site in sites})
    calls = {site: partial(_query_site, site, entry, query, seconds[site]) for site, entry in sites.items()}
    results = BackgroundCalls(calls).collect(budget.remaining)
    return {
        site: _convert_unexpected(site, results[site]) if site in results else _timeout_error(site, seconds[site])
        for site in sites
    }


def _timeout_error(site: str, seconds: float) -> SiteUnreachable:
    what = Text(f"the site's API sent no response within {seconds:g} s", f"该中心的 API 在 {seconds:g} 秒内没有响应")
    fix = Text(
        f"if the site is always slow, increase sites.{site}.limits.api in the topology",
        f"如其一向较慢，请在拓扑中放宽 sites.{site}.limits.api",
    )
    return SiteUnreachable(what, code="site-api-timeout", where=site, fix=fix)


def check_site_logins(sites: Mapping[str, str], seconds: Mapping[str, float]) -> dict[str, GovcloudError]:
    """Log in to each site and return the errors of those that are unreachable or reject the credentials."""
    answers = query_sites(sites, _log_in, seconds)
    return {site: answer for site, answer in answers.items() if isinstance(answer, GovcloudError)}


def _log_in(_: str, connection: Connection) -> bool:
    connection.session.get_token()
    return True


def _query_site[T](site: str, entry: str, query: Callable[[str, Connection], T], seconds: float) -> T | GovcloudError:
    return call_catching_errors(site, lambda: query(site, connect(entry, seconds)))


def _convert_unexpected[T](site: str, result: T | Exception) -> T | GovcloudError:
    """Return a query's result or GovcloudError unchanged. Turn any other exception into a "cannot parse" error."""
    if isinstance(result, GovcloudError):
        return result
    if isinstance(result, Exception):
        detail = f"{type(result).__name__}: {result}"
        what = Text(f"cannot parse the site's response: {detail}", f"无法解析该数据中心的响应：{detail}")
        return OutsideFailed(what, code="site-response-invalid", where=site)
    return result


def require_reachable(url: str, seconds: float = SITE_CONNECT_TIMEOUT_S) -> None:
    """Check that the URL's host, or its proxy, accepts a TCP connection. Raises GovcloudError if it does not."""
    proxy = proxy_for_url(url)
    parts = urlsplit(proxy or url)
    try:
        _resolve_with_timeout(parts.hostname or "", seconds)
        socket.create_connection(
            (parts.hostname or "", parts.port or _DEFAULT_PORTS.get(parts.scheme, 80)), seconds
        ).close()
    except OSError as error:
        host = parts.netloc.rpartition("@")[2]
        raise explain_failure(ProxyError(redact_url(proxy), error) if proxy else error, "", url) or _unreachable_error(
            host, seconds, error
        ) from error


def _resolve_with_timeout(name: str, seconds: float) -> None:
    """Raise TimeoutError if DNS does not respond in time. `getaddrinfo` has no timeout of its own."""
    # A lookup error is ignored here, because the connection attempt reports it.
    if BackgroundCalls({name: partial(socket.getaddrinfo, name, None)}).take_next(seconds) is None:
        raise TimeoutError


def _unreachable_error(host: str, seconds: float, error: OSError) -> SiteUnreachable:
    if error.strerror:
        return SiteUnreachable(
            Text(f"the site is unreachable: {host}: {error.strerror}", f"该数据中心不可达：{host}：{error.strerror}"),
            code="site-unreachable",
        )
    return SiteUnreachable(
        Text(
            f"the site is unreachable: connecting to {host} timed out after {seconds:g} s",
            f"该数据中心不可达：{host} 在 {seconds:g} 秒内无法建立连接",
        ),
        code="site-unreachable",
    )


def response_json(service: str, response: Any) -> Any:
    """Return the JSON body of an API response. Raises an error for a status of 400 or higher."""
    if response.status_code >= 400:
        raise http_error(service, response)
    return response.json()


def list_objects(connection: Connection, service: str, key: str, query: Query) -> Iterator[Any]:
    """Yield the objects of the collection `key`, such as Neutron's `subnets`, from all its pages."""
    adapter = getattr(connection, service)
    return list_all_pages(lambda params: response_json(service, adapter.get(f"/{key}", params=params)), key, query)


class QueryRejected(OutsideFailed):
    """An OpenStack API answered with this 4xx `status`."""

    code = "site-query-rejected"
    json_kind = OutsideFailed.__name__

    def __init__(self, status: int, what: Text, fix: Text = NOTHING) -> None:
        super().__init__(what, fix=fix)
        self.status = status


def http_error(service: str, response: Any) -> OutsideFailed:
    """Return the error for an HTTP status of 400 or higher. A 5xx status counts as an unreachable site."""
    status, reason = response.status_code, extract_error_message(response.content) or response.reason or "-"
    if status >= 500:
        return SiteUnreachable(
            Text(f"{service} returned HTTP {status}: {reason}", f"{service} 返回 HTTP {status}：{reason}"),
            code="site-api-server-error",
            fix=Text(
                f"try again; if the error persists, check the site's {service} log",
                f"请重试；如仍如此，请查看该中心 {service} 的日志",
            ),
        )
    if status == 429 and isinstance(limited := explain_failure(HttpStatusError(status, reason), ""), OutsideFailed):
        return limited
    what = Text(
        f"{service} rejected the query (HTTP {status}): {reason}", f"{service} 拒绝查询（HTTP {status}）：{reason}"
    )
    fix = (
        Text("use an administrator account", "请使用管理员账户")
        if status in {401, 403}
        else Text(f"check the site's {service} endpoint and log", f"请检查该中心 {service} 的端点和日志")
    )
    return QueryRejected(status, what, fix)


def call_catching_errors[T](site: str, call: Callable[[], T]) -> T | GovcloudError:
    """Return the result of `call`, or the GovcloudError that corresponds to the exception it raises."""
    from keystoneauth1 import exceptions as keystone_errors  # noqa: PLC0415 - slow import
    from openstack import exceptions as sdk_errors  # noqa: PLC0415 - as above

    try:
        return call()
    except GovcloudError as error:
        error.where = error.where or site
        return error
    except (keystone_errors.ClientException, sdk_errors.SDKException, OSError) as error:
        return explain_failure(error, site) or _generic_api_error(site, error)


def _generic_api_error(site: str, error: Exception) -> OutsideFailed:
    first_line = str(error).partition("\n")[0]
    if collect_failure(error).status:
        return OutsideFailed(
            Text(f"the site returned an error: {first_line}", f"该数据中心返回错误：{first_line}"),
            code="site-api-error",
            where=site,
        )
    what = Text(f"the site does not respond: {first_line}", f"该数据中心没有响应：{first_line}")
    return SiteUnreachable(what, code="site-unreachable", where=site)
