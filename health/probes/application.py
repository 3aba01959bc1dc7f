"""A client for the example certificate service: checks health, submits a form and looks up its receipt."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote

from urllib3 import encode_multipart_formdata

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.web import Page, Patience, Web

HEALTH_PORT = 8080
MAYBE = "indeterminate"
"""The error that the service returns when it does not know whether a submission was stored."""


class NotReceived(NoAnswer):
    """The service reported that it did not store the submission."""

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
    """The receipt for a submission. `site` accepted the submission; `answered_by` is the site that responded."""

    number: str
    site: str
    answered_by: str


def read_health(web: Web, address: str, port: int = HEALTH_PORT) -> HealthReading:
    """Return the health that the application instance at an address reports. Raises NoAnswer."""
    said = web.get(f"http://{address}:{port}/health").document()
    return HealthReading(*(str(said.get(name, "")) for name in ("state", "site", "primary")))


def apply(
    web: Web,
    address: str,
    key: str,
    applicant: str,
    port: int = 443,
    patience: Patience | None = None,
    scan: bytes = b"",
) -> ReceiptReading:
    """Submit a certificate application through one instance and return the receipt; `key` makes it idempotent.

    Raises NotReached or NotReceived if it was not stored, and NoAnswer if the outcome is unknown.
    """
    fields = {"key": key, "kind": "residence", "applicant": applicant, "contact": ""}
    url = f"https://{address}:{port}/api/applications"
    if scan:
        body, content_type = encode_multipart_formdata({**fields, "scan": ("scan.pdf", scan)})
        return _receipt(web.request("POST", url, body, {"Content-Type": content_type}))
    return _receipt(web.post(url, fields, patience))


def fetch_scan(web: Web, address: str, number: str, key: str, port: int = 443) -> Page:
    """Download the scan attached to a submission and return the HTTP response. Raises NoAnswer."""
    return web.get(f"https://{address}:{port}/api/receipts/{quote(number, safe='')}/scan?key={key}")


def look_up(web: Web, address: str, number: str, port: int = 443) -> ReceiptReading | None:
    """Look up a receipt through one instance; return None if it does not exist. Raises NoAnswer."""
    page = web.get(f"https://{address}:{port}/api/receipts/{quote(number, safe='')}")
    return None if page.status == 404 else _receipt(page)


def _receipt(page: Page) -> ReceiptReading:
    said = page.document()
    if page.status not in {200, 201}:
        reason = said.get("error")
        failure = NoAnswer if reason == MAYBE else NotReceived
        raise failure(
            Text(f"request failed with HTTP {page.status}: {reason}", f"请求失败（HTTP {page.status}）：{reason}"),
            code="submission-outcome-unknown" if reason == MAYBE else "submission-rejected",
        )
    return ReceiptReading(str(said["receipt"]), str(said["site"]), str(said["answered_by"]))
