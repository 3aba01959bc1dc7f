"""Plain HTTP requests to a lab site's services, to check readiness and measure response times."""

import contextlib
import http.client
import json
import time
from collections.abc import Mapping
from http.client import HTTPMessage

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.namespaces import call_in_namespace
from lab.services import PORTS, SERVICES, OpenStackService
from lab.site import LabSite

RESPONSE_TIMEOUT_S = 5.0
WARM_UP_TIMEOUT_S = 60.0
WARM_UP_PATHS = {
    "keystone": "/v3/projects",
    "placement": "/resource_providers",
    "glance": "/v2/images",
    "neutron": "/v2.0/networks",
    "nova": "/v2.1/servers",
    "cinder": "/v3/types",
}


def measure_response_time(
    site: LabSite, service: OpenStackService, seconds: float = RESPONSE_TIMEOUT_S
) -> float | None:
    """Return the service's response time in seconds, or None if it did not respond."""
    began = time.monotonic()
    connection = http.client.HTTPConnection(site.address, service.port, timeout=seconds)
    try:
        connection.request("GET", "/")
        connection.getresponse().read()
    except OSError, http.client.HTTPException:
        return None
    finally:
        connection.close()
    return time.monotonic() - began


def send_warm_up_requests(site: LabSite, password: str) -> None:
    """Get a token and send one authenticated request to each service; raise OutsideFailed at the first failure."""
    token = _get_token(site, password)
    for service in SERVICES:
        _request(site, service, "GET", WARM_UP_PATHS[service.name], {"X-Auth-Token": token})


def start_server(site: LabSite, password: str, server: str) -> bool:
    """Ask Nova, from inside the site, to start a server.

    Returns False if Nova refuses, for example because it still shows the server as ACTIVE.
    """

    def ask_nova() -> bool:
        headers = {"X-Auth-Token": _get_token(site, password), "Content-Type": "application/json"}
        connection = http.client.HTTPConnection(site.address, PORTS["nova"], timeout=WARM_UP_TIMEOUT_S)
        with contextlib.closing(connection):
            connection.request("POST", f"/v2.1/servers/{server}/action", json.dumps({"os-start": None}), headers)
            return connection.getresponse().status == http.client.ACCEPTED

    return call_in_namespace(site.namespace, ask_nova)


def _get_token(site: LabSite, password: str) -> str:
    domain = {"id": "default"}
    user = {"name": "admin", "domain": domain, "password": password}
    scope = {"project": {"name": "admin", "domain": domain}}
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": scope}}
    headers = {"Content-Type": "application/json"}
    return _request(site, SERVICES[0], "POST", "/v3/auth/tokens", headers, json.dumps(body))["X-Subject-Token"] or ""


def _request(
    site: LabSite,
    service: OpenStackService,
    method: str,
    path: str,
    headers: Mapping[str, str],
    body: str | None = None,
) -> HTTPMessage:
    connection = http.client.HTTPConnection(site.address, service.port, timeout=WARM_UP_TIMEOUT_S)
    try:
        connection.request(method, path, body, dict(headers))
        response = connection.getresponse()
        content = response.read()
    except (OSError, http.client.HTTPException) as error:
        raise _request_error(site, service, str(error)) from error
    finally:
        connection.close()
    if response.status >= http.client.BAD_REQUEST:
        raise _request_error(site, service, f"{response.status} {content.decode(errors='replace')[:300]}")
    return response.headers


def _request_error(site: LabSite, service: OpenStackService, reason: str) -> OutsideFailed:
    log = site.log / f"{service.name}.log"
    return OutsideFailed(
        Text(f"a request to {service.name} failed: {reason}", f"对 {service.name} 的请求失败：{reason}"),
        code="lab-service-request-failed",
        where=site.name,
        fix=Text(f"see {log}", f"请查看 {log}"),
    )
