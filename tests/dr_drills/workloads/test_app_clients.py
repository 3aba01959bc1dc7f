"""The DNS and application clients, against local DNS and application servers."""

import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from dr_drills.workloads.app_clients import CONNECT_TIMEOUT_S, DNS_TIMEOUT_S, ApplicationClient, DnsClient
from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, AttemptOutcome
from health.probes import gslb
from health.probes.http_client import ProbeClient
from tests.dr_drills.pretence import KEYS, Answer, answering, certified, serving, unreachable
from tests.ports import free_port

NAME = "permits.testcity.internal"
A, B = "127.0.0.1", "127.0.0.2"
Town = Callable[..., None]
RECEIVED: Answer = (201, {"receipt": "r", "site": "south", "answered_by": "south"})


@pytest.fixture
def town(monkeypatch: pytest.MonkeyPatch) -> Iterator[Town]:
    """Start DNS servers with the given answers by address; a server with None never responds."""
    with ExitStack() as stack:

        def start(**answers: list[str] | None) -> None:
            port = free_port(A, B)
            for address, said in zip((A, B), answers.values(), strict=False):
                if said is None:
                    line = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
                    line.bind((address, port))
                else:
                    stack.enter_context(answering({NAME: said}, address=address, port=port))
            monkeypatch.setattr(gslb, "PORT", port)

        yield start


def build_dns_client() -> DnsClient:
    return DnsClient("permits-resolver", "door", {A: "north", B: "south"}, NAME)


def build_app_client(port: int) -> ApplicationClient:
    return ApplicationClient("permits-citizen", "permits", [A, B], NAME, ProbeClient(KEYS, 1.0), "drill_1", port)


def test_dns_client_queries_servers_round_robin(town: Town) -> None:
    """Each site's answer is recorded."""
    town(a=["10.0.0.1", "10.0.0.2"], b=["10.0.0.2"])
    one = build_dns_client()
    result = [one.attempt("m") for _ in range(3)]

    assert [(a.where, a.detail) for a in result] == [
        ("north", "10.0.0.1, 10.0.0.2"),
        ("south", "10.0.0.2"),
        ("north", "10.0.0.1, 10.0.0.2"),
    ]
    assert {(a.outcome, a.marker) for a in result} == {(AttemptOutcome.ACKNOWLEDGED, "")}


@pytest.mark.slow
@pytest.mark.parametrize("first", [None, []], ids=["silent", "empty"])
def test_dns_client_falls_back_to_next_server(town: Town, first: Any) -> None:
    """One unreachable site is not a DNS outage."""
    town(a=first, b=["10.0.0.2"])
    result = build_dns_client().attempt("m")

    assert (result.outcome, result.where) == (AttemptOutcome.ACKNOWLEDGED, "south")
    assert result.ended_s - result.began_s < 2 * DNS_TIMEOUT_S


@pytest.mark.slow
def test_dns_client_without_answer_is_refused_in_time(town: Town) -> None:
    """All servers are unreachable, or none returns an address."""
    town(a=None, b=[])
    result = build_dns_client().attempt("m")

    assert result.outcome is AttemptOutcome.REFUSED
    assert result.detail
    assert result.ended_s - result.began_s < 3 * DNS_TIMEOUT_S


def test_app_client_gets_receipt_at_each_address(town: Town) -> None:
    """The marker is the request key, and the addresses are used round-robin."""
    town(a=[A, B], b=[A, B])
    heard: list[tuple[str, str, str]] = []

    def at(site: str) -> Callable[..., Answer]:
        def handle(_method: str, _path: str, body: Any) -> Answer:
            heard.append((site, body["key"], body["applicant"]))
            return 201, {"receipt": f"number of {body['key']}", "site": site, "answered_by": site}

        return handle

    with (
        serving(at("north"), certified(A), address=A, port=free_port(A, B)) as port,
        serving(at("south"), certified(B), address=B, port=port),
    ):
        one = build_app_client(port)
        result = [one.attempt(f"marker-{number}") for number in range(4)]

    assert {a.outcome for a in result} == {AttemptOutcome.ACKNOWLEDGED}
    assert [a.where for a in result] == ["north", "south", "north", "south"]
    assert heard == [(a.where, a.marker, "drill_1") for a in result]


@pytest.mark.parametrize(
    ("answer", "outcome"),
    [
        ((503, {"error": "unavailable"}), AttemptOutcome.REFUSED),
        ((503, {"error": "indeterminate"}), AttemptOutcome.INDETERMINATE),
        ((502, "no JSON"), AttemptOutcome.INDETERMINATE),
    ],
)
def test_app_client_is_refused_only_on_explicit_rejection(town: Town, answer: Answer, outcome: AttemptOutcome) -> None:
    """Any other response without a receipt is indeterminate."""
    town(a=[A])
    with serving(lambda *_: answer, certified(A), address=A) as port:
        result = build_app_client(port).attempt("marker-1")

    assert (result.outcome, result.marker) == (outcome, "marker-1")
    assert result.detail.startswith(A)


@pytest.mark.slow
def test_app_client_without_response_is_indeterminate(town: Town) -> None:
    """The connection was established, so the request may have been read."""
    town(a=[A])
    with socket.create_server((A, 0)) as line:
        result = build_app_client(int(line.getsockname()[1])).attempt("marker-1")

    assert result.outcome is AttemptOutcome.INDETERMINATE
    assert result.ended_s - result.began_s < 2


def test_app_client_falls_back_to_next_address(town: Town) -> None:
    """DNS may still return an unreachable site, so the client tries the next one as a browser would."""
    town(a=[A, B], b=[A, B])
    with unreachable(A, free_port(A, B)) as port, serving(lambda *_: RECEIVED, certified(B), address=B, port=port):
        result = build_app_client(port).attempt("marker-1")

    assert (result.outcome, result.where) == (AttemptOutcome.ACKNOWLEDGED, "south")
    assert CONNECT_TIMEOUT_S <= result.ended_s - result.began_s < ATTEMPT_TIMEOUT_S


@pytest.mark.slow
def test_app_client_reaching_no_site_is_refused_in_time(town: Town) -> None:
    """Nothing was sent, and all addresses are recorded."""
    town(a=[A, B], b=[A, B])
    with unreachable(A, free_port(A, B)) as port, unreachable(B, port):
        result = build_app_client(port).attempt("marker-1")

    assert result.outcome is AttemptOutcome.REFUSED
    assert result.detail.endswith(f" {A}, {B}")
    assert result.ended_s - result.began_s < ATTEMPT_TIMEOUT_S


@pytest.mark.slow
def test_app_client_does_not_resend_unanswered_request(town: Town) -> None:
    """Only a request that was not sent may go to another site."""
    town(a=[A, B], b=[A, B])
    port = free_port(A, B)
    with socket.create_server((A, port)), serving(lambda *_: RECEIVED, certified(B), address=B, port=port):
        result = build_app_client(port).attempt("marker-1")

    assert result.outcome is AttemptOutcome.INDETERMINATE
    assert result.detail.startswith(A)


def test_app_client_without_address_or_open_port_is_refused(town: Town) -> None:
    """Nothing was sent."""
    shut = free_port(A)
    town(a=[A], b=[])
    assert build_app_client(shut).attempt("marker-1").outcome is AttemptOutcome.REFUSED

    town(a=[], b=[])
    result = build_app_client(shut).attempt("marker-2")
    assert (result.outcome, result.detail[:4]) == (AttemptOutcome.REFUSED, "DNS:")
