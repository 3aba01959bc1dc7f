"""A client for the example application, where citizens apply for certificates: checks health and submits forms."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote

from urllib3 import encode_multipart_formdata

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import HttpResponse, ProbeClient, RequestTimeouts

HEALTH_PORT = 8080
INDETERMINATE = "indeterminate"
"""The error that the service returns when it does not know whether a submission was stored."""


class NotReceived(NoAnswer):
    """The example application reported that it did not store a submitted form."""

    code = "submission-rejected"


@dataclass(frozen=True)
class HealthReading:
    """An application instance's response to `/health`.

    `state` is ready, standby, unavailable or draining; `primary` is the address of the database it writes to.
    """

    state: str
    site: str
    primary: str


@dataclass(frozen=True)
class ReceiptReading:
    """The receipt that the example application issues for a submitted form.

    `site` is the site that accepted the form; `answered_by` is the site that sent this response.
    """

    number: str
    site: str
    answered_by: str


def read_health(web: ProbeClient, address: str, port: int = HEALTH_PORT) -> HealthReading:
    """Return the health that the application instance at an address reports. Raises NoAnswer."""
    payload = web.get(f"http://{address}:{port}/health").parse_json()
    return HealthReading(*(str(payload.get(name, "")) for name in ("state", "site", "primary")))


def submit_form(
    web: ProbeClient,
    address: str,
    key: str,
    applicant: str,
    port: int = 443,
    timeouts: RequestTimeouts | None = None,
    scan: bytes = b"",
) -> ReceiptReading:
    """Submit a certificate application through one instance and return the receipt; `key` makes it idempotent.

    Raises NotReached or NotReceived if it was not stored, and NoAnswer if the outcome is unknown.
    """
    fields = {"key": key, "kind": "residence", "applicant": applicant, "contact": ""}
    url = f"https://{address}:{port}/api/applications"
    if scan:
        body, content_type = encode_multipart_formdata({**fields, "scan": ("scan.pdf", scan)})
        return _parse_receipt(web.request("POST", url, body, {"Content-Type": content_type}))
    return _parse_receipt(web.post(url, fields, timeouts))


def fetch_scan(web: ProbeClient, address: str, number: str, key: str, port: int = 443) -> HttpResponse:
    """Download the scan attached to a submission and return the HTTP response. Raises NoAnswer."""
    return web.get(f"https://{address}:{port}/api/receipts/{quote(number, safe='')}/scan?key={key}")


def look_up_receipt(web: ProbeClient, address: str, number: str, port: int = 443) -> ReceiptReading | None:
    """Look up a receipt through one instance; return None if it does not exist. Raises NoAnswer."""
    response = web.get(f"https://{address}:{port}/api/receipts/{quote(number, safe='')}")
    return None if response.status == 404 else _parse_receipt(response)


def _parse_receipt(response: HttpResponse) -> ReceiptReading:
    payload = response.parse_json()
    if response.status not in {200, 201}:
        reason = payload.get("error")
        failure = NoAnswer if reason == INDETERMINATE else NotReceived
        raise failure(
            Text(
                f"request failed with HTTP {response.status}: {reason}", f"请求失败（HTTP {response.status}）：{reason}"
            ),
            code="submission-outcome-unknown" if reason == INDETERMINATE else "submission-rejected",
        )
    return ReceiptReading(str(payload["receipt"]), str(payload["site"]), str(payload["answered_by"]))
