"""Probes an object store: reads server status, and reads and writes objects over S3 with the operator's account."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields
from datetime import timedelta
from functools import cache
from typing import Literal

from obstore import sign
from obstore.store import S3Store

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.fleet import Fleet, Place
from health.probes.trust import Keys
from health.probes.web import UNTRUSTED, Page, Web
from inventories.settings.object_store import CHECKS, OPERATOR, access_key, secret_name

SITE_ONLY = {"X-Site-Only": "true"}
VALID = timedelta(minutes=5)


@dataclass(frozen=True)
class ServerReading:
    """The status that one object store server reports.

    `in_sync` means all its objects are replicated. `alone` means its site acknowledges writes without replication.
    `takeover` means it does so automatically because the DR site was promoted; older versions do not report this.
    """

    version: str
    unreachable: Collection[str]
    in_sync: bool
    free_bytes: int
    alone: bool
    takeover: bool = False


def object_stores(fleet: Fleet, keys: Keys | None = None) -> dict[str, tuple[Place, ...]]:
    """Return the servers of each object store; with `keys`, skip older backup-only stores with no operator account."""
    places = fleet.running("object_store_port")
    names = (p.service for p in places if keys is None or secret_name(p.service, OPERATOR) in keys.passwords)
    return {name: tuple(place for place in places if place.service == name) for name in names}


def read_server(web: Web, place: Place) -> ServerReading:
    """Return a server's status; if it looks healthy, also check that it serves a signed request. Raises NoAnswer."""
    page = web.get(f"{_endpoint(place)}/_status")
    if page.status != 200:
        raise NoAnswer(
            Text("the govcloud-objects service is not running", "govcloud-objects 服务未运行"),
            code="object-service-down",
            shut=True,
        )
    said = {"takeover": False, **page.document()}
    reading = ServerReading(*(said[field.name] for field in fields(ServerReading)))
    if reading.free_bytes and not reading.unreachable:
        _request(web, place, "HEAD", "", {200})
    return reading


def put_object(web: Web, place: Place, name: str, content: bytes) -> None:
    """Upload an object through one server. Raises NotReached if nothing was sent, NoAnswer if it may be stored."""
    _request(web, place, "PUT", name, {200}, content)


def copy_at(web: Web, place: Place, name: str) -> bytes | None:
    """Return an object from the replica at the server's own site, or None if it is not there. Raises NoAnswer."""
    page = _request(web, place, "GET", name, {200, 404}, headers=SITE_ONLY)
    return page.body if page.status == 200 else None


def delete_object(web: Web, place: Place, name: str) -> None:
    """Delete an object at all sites. Raises NoAnswer."""
    _request(web, place, "DELETE", name, {204})


def _request(
    web: Web,
    place: Place,
    method: Literal["GET", "HEAD", "PUT", "DELETE"],
    name: str,
    expected: Collection[int],
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
) -> Page:
    """Send a signed S3 request. obstore only signs it; `web` sends it, as it knows the cloud's CA and jump hosts."""
    if web.keys is None:
        raise NoAnswer(UNTRUSTED, code="probe-ca-missing")
    for secret in web.keys.passwords_of(secret_name(place.service, OPERATOR)):
        page = web.request(method, sign(_bucket(_endpoint(place), secret), method, name, VALID), body, headers)
        if page.status != 403:
            break
    if page.status not in expected:
        why = " ".join([str(page.status), *re.findall(r"<Code>(\w+)", page.body.decode(errors="replace"))])
        raise NoAnswer(
            Text(f"{place.host} refused {method} ({why})", f"{place.host} 拒绝 {method}（{why}）"),
            code="object-request-rejected",
        )
    return page


def _endpoint(place: Place) -> str:
    return f"https://{place.address}:{place.own['object_store_port']}"


@cache
def _bucket(endpoint: str, secret: str) -> S3Store:
    return S3Store(
        CHECKS,
        endpoint=endpoint,
        region="us-east-1",
        virtual_hosted_style_request=False,
        access_key_id=access_key(OPERATOR),
        secret_access_key=secret,
    )
