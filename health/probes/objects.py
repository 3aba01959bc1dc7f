"""Probes an object store: reads server status, and reads and writes objects over S3 with the operator's account."""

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
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import CA_MISSING, HttpResponse, ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet, Host
from inventories.settings.object_store import CHECKS_BUCKET, OPERATOR_ACCOUNT, access_key, secret_name

SITE_ONLY_HEADER = {"X-Site-Only": "true"}
SIGNATURE_LIFETIME = timedelta(minutes=5)


@dataclass(frozen=True)
class ObjectServerReading:
    """The status that one object store server reports.

    `in_sync` means all its objects are replicated. `alone` means its site acknowledges writes without replication.
    `takeover` means it does so automatically because the DR site was promoted.
    `history_percent` is the largest share of its limit that the history of a bucket or folder uses.
    """

    version: str
    unreachable: Collection[str]
    in_sync: bool
    free_bytes: int
    alone: bool
    takeover: bool = False
    history_percent: int = 0


def list_object_stores(fleet: Fleet, keys: ProbeCredentials | None = None) -> dict[str, tuple[Host, ...]]:
    """Return the servers of each object store, by service name.

    If `keys` is given, stores without an operator account in `keys` are skipped. The first deployment of a store
    creates that account.
    """
    hosts = fleet.running(Component.OBJECT_STORE)
    names = (
        host.service for host in hosts if keys is None or secret_name(host.service, OPERATOR_ACCOUNT) in keys.passwords
    )
    return {name: tuple(server for server in hosts if server.service == name) for name in names}


def read_object_server(web: ProbeClient, server: Host) -> ObjectServerReading:
    """Return a server's status; if it looks healthy, also check that it serves a signed request. Raises NoAnswer."""
    response = web.get(f"{_endpoint(server)}/_status")
    if response.status != 200:
        raise NoAnswer(
            Text("the govcloud-objects service is not running", "govcloud-objects 服务未运行"),
            code="object-service-down",
            is_refused=True,
        )
    payload = response.parse_json()
    reading = ObjectServerReading(*(payload[field.name] for field in fields(ObjectServerReading)))
    if reading.free_bytes and not reading.unreachable:
        _send_s3_request(web, server, "HEAD", "", {200})
    return reading


def put_object(web: ProbeClient, server: Host, name: str, content: bytes) -> None:
    """Upload an object through one server. Raises NotReached if nothing was sent, NoAnswer if it may be stored."""
    _send_s3_request(web, server, "PUT", name, {200}, content)


def get_local_object(web: ProbeClient, server: Host, name: str) -> bytes | None:
    """Return an object from the replica at the server's own site, or None if it is not there. Raises NoAnswer."""
    response = _send_s3_request(web, server, "GET", name, {200, 404}, headers=SITE_ONLY_HEADER)
    return response.body if response.status == 200 else None


def delete_object(web: ProbeClient, server: Host, name: str) -> None:
    """Delete an object at all sites. Raises NoAnswer."""
    _send_s3_request(web, server, "DELETE", name, {204})


def _send_s3_request(
    web: ProbeClient,
    server: Host,
    method: Literal["GET", "HEAD", "PUT", "DELETE"],
    name: str,
    expected: Collection[int],
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
) -> HttpResponse:
    """Sign an S3 request with the operator's account, send it to one object store server, and return the response.

    The obstore library only signs. `web` sends the request, because it knows the cloud's CA and jump hosts.
    """
    if web.keys is None:
        raise NoAnswer(CA_MISSING, code="probe-ca-missing")
    for secret in web.keys.passwords_of(secret_name(server.service, OPERATOR_ACCOUNT)):
        response = web.request(
            method, sign(_bucket(_endpoint(server), secret), method, name, SIGNATURE_LIFETIME), body, headers
        )
        if response.status != 403:
            break
    if response.status not in expected:
        why = " ".join([str(response.status), *re.findall(r"<Code>(\w+)", response.body.decode(errors="replace"))])
        raise NoAnswer(
            Text(f"{server.name} refused {method} ({why})", f"{server.name} 拒绝 {method}（{why}）"),
            code="object-request-rejected",
        )
    return response


def _endpoint(server: Host) -> str:
    return f"https://{server.address}:{server.object_store.port}"


@cache
def _bucket(endpoint: str, secret: str) -> S3Store:
    return S3Store(
        CHECKS_BUCKET,
        endpoint=endpoint,
        region="us-east-1",
        virtual_hosted_style_request=False,
        access_key_id=access_key(OPERATOR_ACCOUNT),
        secret_access_key=secret,
    )
