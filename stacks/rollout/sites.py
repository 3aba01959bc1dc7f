"""Asks the sites of a cloud through clouds.yaml, all at once, each within a time limit."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from importlib import import_module
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any, TypeVar
from urllib.parse import urlsplit

from urllib3.exceptions import ProxyError

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.budget import REACH_SECONDS, budget
from stacks.connections import proxy_of, shown
from stacks.engine.openstack.answers import reason
from stacks.engine.openstack.causes import cause, trouble
from stacks.engine.openstack.login import plain_method

T = TypeVar("T")
Connection = Any
"""An openstack.connection.Connection."""
_PORTS = {"http": 80, "https": 443}


def connect(entry: str, seconds: float) -> Connection:
    """Return a connection to an entry of clouds.yaml whose calls end after so many seconds.

    It is not logged in yet. Raises GovcloudError where nothing takes a connection, and what openstacksdk raises.
    """
    import openstack.config  # noqa: PLC0415 - half a second, only where a site is asked
    from openstack.connection import Connection as SdkConnection  # noqa: PLC0415 - as above

    config = openstack.config.OpenStackConfig()
    method = plain_method(config.get_one(cloud=entry).config)
    region = config.get_one(cloud=entry, api_timeout=seconds, auth_type=method)
    reach(str(region.auth.get("auth_url") or ""))
    return SdkConnection(config=region)


def ask_all(
    sites: Mapping[str, str], question: Callable[[str, Connection], T], seconds: Mapping[str, float]
) -> dict[str, T | GovcloudError]:
    """Return each site's answer, or why there is none; `sites` maps names to entries of clouds.yaml.

    `seconds` are what each may take for one answer. A site that takes no connection is given up soon; one that takes it
    and is silent to the end counts as unreachable, and its thread is left behind.
    """
    import_module("openstack.connection")  # before the clock starts: it takes half a second
    given = budget({site: seconds[site] for site in sites})
    answers: SimpleQueue[tuple[str, T | GovcloudError]] = SimpleQueue()
    for site, entry in sites.items():
        asked = partial(_asked, site, entry, question, seconds[site])
        Thread(target=_answer, args=(answers, site, asked), daemon=True).start()
    found: dict[str, T | GovcloudError] = {}
    while len(found) < len(sites):
        try:
            site, answer = answers.get(timeout=given.left)
        except Empty:
            break
        found[site] = answer
    return {site: found.get(site) or _silent(site, seconds[site]) for site in sites}


def _silent(site: str, seconds: float) -> SiteUnreachable:
    what = Text(f"no answer within {seconds:g} s", f"{seconds:g} 秒内没有应答")
    fix = Text(
        f"if it always takes long, allow it more: sites.{site}.limits.api in the topology",
        f"如其一向较慢，请在拓扑中放宽 sites.{site}.limits.api",
    )
    return SiteUnreachable(what, where=site, fix=fix)


def failures(sites: Mapping[str, str], seconds: Mapping[str, float]) -> dict[str, GovcloudError]:
    """Return why each site that cannot be worked on cannot: no answer, or our credentials are refused."""
    answers = ask_all(sites, _log_in, seconds)
    return {site: answer for site, answer in answers.items() if isinstance(answer, GovcloudError)}


def _log_in(_: str, connection: Connection) -> bool:
    connection.session.get_token()
    return True


def _answer(answers: SimpleQueue[tuple[str, T | GovcloudError]], site: str, call: Callable[[], T]) -> None:
    try:
        answers.put((site, understood(site, call)))
    except Exception as error:  # noqa: BLE001 - one odd answer must not make all others wait
        detail = f"{type(error).__name__}: {error}"
        what = Text(f"the site's answer cannot be read: {detail}", f"该数据中心的应答无法解读：{detail}")
        answers.put((site, OutsideFailed(what, where=site)))


def _asked(site: str, entry: str, question: Callable[[str, Connection], T], seconds: float) -> T:
    return question(site, connect(entry, seconds))


def reach(url: str, seconds: float = REACH_SECONDS) -> None:
    """Return once something takes a connection at this address, or at the proxy to it. Raises GovcloudError."""
    proxy = proxy_of(url)
    parts = urlsplit(proxy or url)
    try:
        _look_up(parts.hostname or "", seconds)
        socket.create_connection((parts.hostname or "", parts.port or _PORTS.get(parts.scheme, 80)), seconds).close()
    except OSError as error:
        host = parts.netloc.rpartition("@")[2]
        raise cause(ProxyError(shown(proxy), error) if proxy else error, "", url) or _dark(
            host, seconds, error
        ) from error


def _look_up(name: str, seconds: float) -> None:
    """Raise TimeoutError for a name whose servers are silent: nothing else limits how long they are asked."""
    found: SimpleQueue[None] = SimpleQueue()

    def ask() -> None:
        with suppress(OSError):  # connecting will say it
            socket.getaddrinfo(name, None)
        found.put(None)

    Thread(target=ask, daemon=True).start()
    try:
        found.get(timeout=seconds)
    except Empty:
        raise TimeoutError from None


def _dark(host: str, seconds: float, error: OSError) -> SiteUnreachable:
    if error.strerror:
        return SiteUnreachable(
            Text(f"the site is dark: {host}: {error.strerror}", f"该数据中心无响应：{host}：{error.strerror}")
        )
    return SiteUnreachable(
        Text(
            f"the site is dark: {host} takes no connection within {seconds:g} s",
            f"该数据中心无响应：{host} 在 {seconds:g} 秒内无法建立连接",
        )
    )


def answered(service: str, response: Any) -> Any:
    """Return what an API says in its response; raises the failure that a status of 400 or more means."""
    if response.status_code >= 400:
        raise refusal(service, response)
    return response.json()


def refusal(service: str, response: Any) -> OutsideFailed:
    """Return what a response of 400 or more means: from 500 on the service is at fault."""
    status, why = response.status_code, reason(response.content) or response.reason or "-"
    if status >= 500:
        return SiteUnreachable(
            Text(f"{service} answers {status}: {why}", f"{service} 应答 {status}：{why}"),
            fix=Text(
                f"try again; if it stays so, the log of {service} at the site says why",
                f"请重试；如仍如此，请查看该中心 {service} 的日志",
            ),
        )
    what = Text(f"{service} refuses to tell ({status}): {why}", f"{service} 拒绝查询（{status}）：{why}")
    return OutsideFailed(what, fix=Text("an administrator's account", "请使用管理员账户"))


def understood(site: str, call: Callable[[], T]) -> T | GovcloudError:
    """Return what `call` returns, or the failure that its exception means."""
    from keystoneauth1 import exceptions as k  # noqa: PLC0415 - only where a site is asked
    from openstack import exceptions as o  # noqa: PLC0415 - as above

    try:
        return call()
    except GovcloudError as error:
        error.where = error.where or site
        return error
    except (k.MissingRequiredOptions, o.ConfigException) as error:
        return _no_entry(site, error)
    except (k.ClientException, o.SDKException, OSError) as error:
        return cause(error, site) or _unnamed(site, error)


def _no_entry(site: str, error: Exception) -> InputInvalid:
    detail = "" if str(error).endswith("was not found.") else str(error)
    what = Text(
        "no usable entry in clouds.yaml" + f": {detail}" * bool(detail),
        "clouds.yaml 中没有可用的条目" + f"：{detail}" * bool(detail),
    )
    fix = Text(
        "set OS_CLIENT_CONFIG_FILE, or add what `openstack` of the site names",
        "请设置 OS_CLIENT_CONFIG_FILE，或添加中心的 `openstack` 所指的条目",
    )
    return InputInvalid(what, where=site, fix=fix)


def _unnamed(site: str, error: Exception) -> OutsideFailed:
    first = str(error).partition("\n")[0]
    if trouble(error).status:
        return OutsideFailed(Text(f"the site answered: {first}", f"该数据中心应答：{first}"), where=site)
    return SiteUnreachable(Text(f"the site does not answer: {first}", f"该数据中心没有应答：{first}"), where=site)
