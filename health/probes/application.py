"""A client for a service of `kind: app`: reads its health, submits forms and looks up their receipts."""

from dataclasses import dataclass
from urllib.parse import quote

from urllib3 import encode_multipart_formdata

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import HttpResponse, ProbeClient, RequestTimeouts
from health.probes.service_probe import load_service_probe

HEALTH_PORT = 8080


class NotReceived(NoAnswer):
    """The service reported that it did not store a submitted form."""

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
    """The receipt that the service issues for a submitted form.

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
    label: str,
    port: int = 443,
    timeouts: RequestTimeouts | None = None,
    scan: bytes = b"",
) -> ReceiptReading:
    """Submit a form through one instance and return the receipt. `key` makes the request idempotent.

    `label` is stored with the record, so that all records of one test can be found. Raises NotReached or NotReceived if
    the form was not stored, and NoAnswer if the outcome is unknown.
    """
    api = load_service_probe().http
    fields = {name: value.format(key=key, label=label) for name, value in api.form.items()}
    url = _build_url(address, port, api.submit_path)
    if scan:
        body, content_type = encode_multipart_formdata({**fields, api.scan_field: ("scan.pdf", scan)})
        return _parse_receipt(web.request("POST", url, body, {"Content-Type": content_type}))
    return _parse_receipt(web.post(url, fields, timeouts))


def fetch_scan(web: ProbeClient, address: str, number: str, key: str, port: int = 443) -> HttpResponse:
    """Download the scan attached to a submission and return the HTTP response. Raises NoAnswer."""
    return web.get(_build_url(address, port, load_service_probe().http.scan_path, number=number, key=key))


def look_up_receipt(web: ProbeClient, address: str, number: str, port: int = 443) -> ReceiptReading | None:
    """Look up a receipt through one instance; return None if it does not exist. Raises NoAnswer."""
    response = web.get(_build_url(address, port, load_service_probe().http.receipt_path, number=number))
    return None if response.status == 404 else _parse_receipt(response)


def _build_url(address: str, port: int, path: str, **values: str) -> str:
    return f"https://{address}:{port}" + path.format_map({name: quote(text, safe="") for name, text in values.items()})


def _parse_receipt(response: HttpResponse) -> ReceiptReading:
    api, payload = load_service_probe().http, response.parse_json()
    if response.status not in {200, 201}:
        reason = payload.get(api.error_field)
        is_indeterminate = reason == api.indeterminate_error
        failure = NoAnswer if is_indeterminate else NotReceived
        raise failure(
            Text(
                f"request failed with HTTP {response.status}: {reason}", f"请求失败（HTTP {response.status}）：{reason}"
            ),
            code="submission-outcome-unknown" if is_indeterminate else "submission-rejected",
        )
    names = api.number_field, api.accepting_site_field, api.answering_site_field
    return ReceiptReading(*(str(payload[name]) for name in names))
