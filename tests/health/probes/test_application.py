"""The probes for the example application."""

from typing import Any

import pytest

from govcloud.parallel import NoAnswer
from health.probes.application import HealthReading, ReceiptReading, look_up_receipt, read_health, submit_form
from health.probes.http_client import ProbeClient
from tests.dr_drills.pretence import KEYS, Answer, certified, serving

RECEIPT = {"receipt": "20261122-0123456789-A", "site": "anxi", "answered_by": "donghai"}


def test_health_response_with_status_503_is_still_parsed() -> None:
    """An instance that is not ready reports its state with status 503."""
    with serving(lambda *_: (503, {"state": "standby", "site": "changle"})) as port:
        assert read_health(ProbeClient(KEYS, 5), "127.0.0.1", port) == HealthReading("standby", "changle", "")


def test_submit_form_sends_the_key_and_returns_the_receipt() -> None:
    """The idempotency key keeps a retry from creating a second submission."""
    requests: list[Any] = []

    def handle(method: str, path: str, body: Any) -> Answer:
        requests.append((method, path, body["key"], body["applicant"]))
        return 201, RECEIPT

    with serving(handle, certified("127.0.0.1")) as port:
        receipt = submit_form(ProbeClient(KEYS, 5), "127.0.0.1", "verify-1", "somebody", port)

    assert receipt == ReceiptReading("20261122-0123456789-A", "anxi", "donghai")
    assert requests == [("POST", "/api/applications", "verify-1", "somebody")]


@pytest.mark.parametrize("status", [409, 500, 503])
def test_rejected_receipt_lookup_raises_no_answer(status: int) -> None:
    """An error status shows neither that the receipt exists nor that it is missing."""
    with (
        serving(lambda *_: (status, {"error": "indeterminate"}), certified("127.0.0.1")) as port,
        pytest.raises(NoAnswer, match=f"{status}.*indeterminate") as caught,
    ):
        look_up_receipt(ProbeClient(KEYS, 5), "127.0.0.1", "x", port)
    assert caught.value.code == "submission-outcome-unknown"


def test_lookup_of_an_unknown_receipt_returns_none() -> None:
    """Status 404 is a valid answer."""
    with serving(lambda *_: (404, {"error": "missing"}), certified("127.0.0.1")) as port:
        assert look_up_receipt(ProbeClient(KEYS, 5), "127.0.0.1", "x", port) is None


def test_receipt_number_is_quoted_in_the_url() -> None:
    """Special characters cannot change the request path."""
    paths: list[str] = []

    def handle(_method: str, path: str, _body: Any) -> Answer:
        paths.append(path)
        return 200, RECEIPT

    with serving(handle, certified("127.0.0.1")) as port:
        look_up_receipt(ProbeClient(KEYS, 5), "127.0.0.1", "../../x?y", port)

    assert paths == ["/api/receipts/..%2F..%2Fx%3Fy"]
