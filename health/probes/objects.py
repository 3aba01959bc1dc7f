"""Uses an object store over S3 with the operator's account, and asks its servers how they are."""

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
    """`in_sync`: the others have all that it holds; `alone`: its site acknowledges writes without the others.

    `takeover`: it does so by itself because the DR site was promoted; servers of older versions do not report it.
    """

    version: str
    unreachable: Collection[str]
    in_sync: bool
    free_bytes: int
    alone: bool
    takeover: bool = False


def object_stores(fleet: Fleet, keys: Keys | None = None) -> dict[str, tuple[Place, ...]]:
    """Return the servers of each store; given `keys`, not of a store that an older version set up for backups only."""
    places = fleet.running("object_store_port")
    names = (p.service for p in places if keys is None or secret_name(p.service, OPERATOR) in keys.passwords)
    return {name: tuple(place for place in places if place.service == name) for name in names}


def read_server(web: Web, place: Place) -> ServerReading:
    """Return what a server says of itself, once it has answered a signed S3 request. Raises NoAnswer."""
    page = web.get(f"{_endpoint(place)}/_status")
    if page.status != 200:
        raise NoAnswer(Text("its unit govcloud-objects is not running", "govcloud-objects 服务未运行"), shut=True)
    said = {"takeover": False, **page.document()}
    reading = ServerReading(*(said[field.name] for field in fields(ServerReading)))
    if reading.free_bytes and not reading.unreachable:
        _request(web, place, "HEAD", "", {200})
    return reading


def put_object(web: Web, place: Place, name: str, content: bytes) -> None:
    """Write through one server. Raises NotReached when nothing was sent, else NoAnswer: it may be stored or not."""
    _request(web, place, "PUT", name, {200}, content)


def copy_at(web: Web, place: Place, name: str) -> bytes | None:
    """Return an object as the server's own site holds it, None when it has none. Raises NoAnswer."""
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
    """Only the signature is obstore's: `web` knows the cloud's authority and the way through jump hosts."""
    if web.keys is None:
        raise NoAnswer(UNTRUSTED)
    for secret in web.keys.passwords_of(secret_name(place.service, OPERATOR)):
        page = web.request(method, sign(_bucket(_endpoint(place), secret), method, name, VALID), body, headers)
        if page.status != 403:
            break
    if page.status not in expected:
        why = " ".join([str(page.status), *re.findall(r"<Code>(\w+)", page.body.decode(errors="replace"))])
        raise NoAnswer(Text(f"{place.host} refused {method} ({why})", f"{place.host} 拒绝 {method}（{why}）"))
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
