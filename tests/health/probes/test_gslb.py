"""DNS queries to a GSLB server, against a fake name server."""

import socket
from concurrent.futures import ThreadPoolExecutor

import dns.message
import pytest

from govcloud.parallel import NoAnswer
from health.probes import gslb
from health.probes.gslb import DnsReading, resolve_name
from tests.dr_drills.pretence import answering

NAME = "certificates.testcity.internal"


def resolve(monkeypatch: pytest.MonkeyPatch, port: int, seconds: float = 5) -> DnsReading:
    monkeypatch.setattr(gslb, "PORT", port)
    return resolve_name("127.0.0.1", NAME, seconds)


def test_resolve_returns_sorted_addresses_and_the_ttl(monkeypatch: pytest.MonkeyPatch) -> None:
    """This is the answer that a client's resolver would get."""
    with answering({NAME: ["10.66.0.2", "10.64.0.2"]}, ttl=5) as port:
        assert resolve(monkeypatch, port) == DnsReading(("10.64.0.2", "10.66.0.2"), 5)


def test_name_without_addresses_resolves_to_an_empty_reading(monkeypatch: pytest.MonkeyPatch) -> None:
    """An empty answer is a reading, not a probe failure."""
    with answering({NAME: []}) as port:
        assert resolve(monkeypatch, port) == DnsReading((), None)


def test_unknown_name_raises_with_the_response_code(monkeypatch: pytest.MonkeyPatch) -> None:
    """The message includes NXDOMAIN."""
    with answering({}) as port, pytest.raises(NoAnswer, match="NXDOMAIN") as caught:
        resolve(monkeypatch, port)
    assert caught.value.code == "dns-query-rejected"


@pytest.mark.slow
def test_resolve_retries_once_after_a_lost_datagram(monkeypatch: pytest.MonkeyPatch) -> None:
    """The query fails if the retry is lost as well."""
    with answering({NAME: ["10.64.0.2"]}, deaf=1) as port:
        assert resolve(monkeypatch, port, 2).addresses == ("10.64.0.2",)
    with answering({NAME: ["10.64.0.2"]}, deaf=9) as port, pytest.raises(NoAnswer, match=r"0\.4 s") as caught:
        resolve(monkeypatch, port, 0.4)
    assert caught.value.code == "dns-no-response"


@pytest.mark.slow
def test_answer_that_arrives_after_the_retry_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    """A busy server would otherwise look dead, and the queries would move to the next server and overload it too."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server, ThreadPoolExecutor() as pool:
        server.bind(("127.0.0.1", 0))
        server.settimeout(30)
        reading = pool.submit(resolve, monkeypatch, server.getsockname()[1], 3)
        (first, sender), _retry = server.recvfrom(512), server.recvfrom(512)
        server.sendto(dns.message.make_response(dns.message.from_wire(first)).to_wire(), sender)

        assert reading.result() == DnsReading((), None)
