"""The HTTP client of the probes, which connects by address and verifies TLS certificates."""

import socket
import time
from threading import Timer
from typing import Any

import pytest

from govcloud.parallel import NoAnswer, NotReached
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient, RequestTimeouts
from inventories.certificates import create_ca
from tests.dr_drills.pretence import KEYS, NOW, Answer, certified, serving, unreachable
from tests.ports import free_port


def echo(method: str, path: str, body: Any) -> Answer:
    return 200, {"method": method, "path": path, "body": body}


def test_host_with_a_certificate_from_the_cloud_ca_is_accepted() -> None:
    """The certificate only has to cover the address; no name is resolved."""
    with serving(echo, certified("db-1", "127.0.0.1")) as port:
        page = ProbeClient(KEYS, 5).post(f"https://127.0.0.1:{port}/x", {"a": 1})

    assert page.parse_json() == {"method": "POST", "path": "/x", "body": {"a": 1}}


@pytest.mark.parametrize("defect", ["foreign", "other-name"])
def test_untrusted_certificate_raises_no_answer(defect: str) -> None:
    """A certificate from another CA or for another host is rejected."""
    other_ca = create_ca("testcity", NOW)
    pair = certified("127.0.0.1", below=other_ca) if defect == "foreign" else certified("db-2", "127.0.0.2")
    with serving(echo, pair) as port, pytest.raises(NoAnswer) as caught:
        ProbeClient(KEYS, 5).get(f"https://127.0.0.1:{port}/")
    assert caught.value.code == "probe-tls-failed"


def test_client_presents_the_operator_certificate() -> None:
    """A server that requires a client certificate rejects a client without one."""
    with serving(echo, certified("127.0.0.1"), client=True) as port:
        url = f"https://127.0.0.1:{port}/"
        assert ProbeClient(KEYS, 5).get(url).status == 200
        with pytest.raises(NoAnswer):
            ProbeClient(ProbeCredentials(KEYS.ca_certificate), 5).get(url)


def test_client_without_a_ca_allows_only_plain_http() -> None:
    """No certificate is trusted by default."""
    with serving(echo) as port:
        assert ProbeClient(None, 5).get(f"http://127.0.0.1:{port}/").status == 200
        with pytest.raises(NoAnswer) as caught:
            ProbeClient(None, 5).get(f"https://127.0.0.1:{port}/")
        assert caught.value.code == "probe-ca-missing"


def test_closed_port_is_reported_as_refused() -> None:
    """A refused connection shows that the host is up."""
    port = free_port()

    with pytest.raises(NoAnswer, match="Connection refused") as caught:
        ProbeClient(KEYS, 5).get(f"http://127.0.0.1:{port}/")

    assert caught.value.is_refused


@pytest.mark.slow
def test_silent_server_times_out() -> None:
    """A server that accepts the connection and sends nothing does not count as refusing it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        started = time.monotonic()
        with pytest.raises(NoAnswer) as caught:
            ProbeClient(KEYS, 0.3).get(f"http://127.0.0.1:{listener.getsockname()[1]}/")

    assert time.monotonic() - started < 3
    assert not caught.value.is_refused


def test_unreachable_address_raises_not_reached_quickly() -> None:
    """The caller has time left for other addresses, and knows that nothing was sent."""
    started = time.monotonic()
    with unreachable() as port, pytest.raises(NotReached):
        ProbeClient(KEYS, 5).post(f"https://127.0.0.1:{port}/", {}, RequestTimeouts(0.1, 5))

    assert time.monotonic() - started < 1


def test_connect_timeout_does_not_limit_the_tls_handshake() -> None:
    """A busy host is not mistaken for an unreachable one."""
    with serving(echo, certified("127.0.0.1")) as port, socket.create_connection(("127.0.0.1", port)) as idler:
        Timer(0.4, idler.close).start()
        page = ProbeClient(KEYS, 5).post(f"https://127.0.0.1:{port}/x", {}, RequestTimeouts(0.1, 5))

    assert page.status == 200


def test_invalid_json_response_raises_no_answer() -> None:
    """The message includes the HTTP status."""
    with serving(lambda *_: (502, "<html>")) as port, pytest.raises(NoAnswer, match="502") as caught:
        ProbeClient(KEYS, 5).get(f"http://127.0.0.1:{port}/").parse_json()
    assert caught.value.code == "probe-response-not-json"
