"""Tests of the HTTP client against a local server that injects faults."""

import logging
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path

import pytest
import urllib3

from stacks.engine.openstack import client as client_module
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.client import (
    FIRST_POLL_FRACTION,
    MAX_FIRST_POLL_S,
    OpenStackClient,
    SiteLimiter,
    WaitTimes,
)
from stacks.engine.openstack.identity import KeystoneTokenCache, describe_unreachable
from stacks.engine.openstack.responses import ApiRequest, RequestNotSent
from stacks.engine.provider import ApiRejected, ResponseLost
from tests.stacks.engine.openstack.certificates import secured
from tests.stacks.engine.openstack.fake_site import TOKEN, FakeSite, answer, reset, slow

NETS = "/network/v2.0/networks"
GET = ApiRequest("GET", "network", "/networks")
POST = ApiRequest("POST", "network", "/networks", body={"network": {"name": "n"}})
KIND = "server creation"


def client_of(site: FakeSite, gates: SiteLimiter | None = None, **inputs: str) -> OpenStackClient:
    given = site.inputs(**inputs)
    return OpenStackClient(given, KeystoneTokenCache(given), gates or SiteLimiter({}), lambda _site: None)


def call(client: OpenStackClient, ask: ApiRequest, seconds: float = 10) -> object:
    return client.call(ask, time.monotonic() + seconds)


def test_successful_call_returns_json_and_counts_the_login(site: FakeSite) -> None:
    """The count is one login plus one request."""
    site.on("GET", NETS, answer(200, {"networks": []}))
    client = client_of(site)
    assert call(client, GET) == {"networks": []}
    assert client.calls == 2


def test_construction_makes_no_request(site: FakeSite) -> None:
    """Authentication is lazy."""
    client_of(site)
    assert site.logins == []
    assert site.seen == []


def test_calls_reuse_connection_and_token(site: FakeSite) -> None:
    """Ten consecutive calls use one login and one connection."""
    site.on("GET", NETS, answer(200, {}))
    client = client_of(site)
    for _ in range(10):
        call(client, GET)
    assert len(site.logins) == 1
    assert len({seen.port for seen in site.seen}) == 1


def test_401_once_logs_in_again_and_repeats(site: FakeSite) -> None:
    """The second attempt has a new token."""
    site.on("POST", NETS, answer(401, {"error": {"message": "expired"}}), answer(201, {"network": {"id": "x"}}))
    client = client_of(site)
    assert call(client, POST) == {"network": {"id": "x"}}
    assert [seen.token for seen in site.seen] == [f"{TOKEN}1", f"{TOKEN}2"]


def test_401_twice_is_refused(site: FakeSite) -> None:
    """A 401 for a fresh token is not retried."""
    site.on("GET", NETS, answer(401, {"error": {"message": "no"}}))
    with pytest.raises(ApiRejected) as caught:
        call(client_of(site), GET)
    assert caught.value.status == 401
    assert len(site.seen) == 2


def test_401_of_many_threads_logs_in_again_once(site: FakeSite) -> None:
    """Threads with the same stale token share one new login."""
    stale = slow(0.2, answer(401, {}))
    site.on(
        "GET",
        NETS,
        lambda request: (stale if request.headers["X-Auth-Token"] == f"{TOKEN}1" else answer(200, {}))(request),
    )
    client = client_of(site)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: call(client, GET), range(8)))
    assert len(site.logins) == 2


@pytest.mark.slow
def test_429_waits_for_retry_after(site: FakeSite) -> None:
    """Retry-After is honoured."""
    site.on("POST", NETS, answer(429, {}, Retry_After="1"), answer(201, {"network": {}}))
    start = time.monotonic()
    call(client_of(site), POST)
    assert time.monotonic() - start >= 1
    assert len(site.seen) == 2


def test_429_beyond_the_deadline_is_refused_at_once(site: FakeSite) -> None:
    """A wait that would exceed the deadline is not started."""
    site.on("GET", NETS, answer(429, {"error": {"message": "slow down"}}, Retry_After="60"))
    start = time.monotonic()
    with pytest.raises(ApiRejected, match="slow down") as caught:
        call(client_of(site), GET, seconds=5)
    assert caught.value.status == 429
    assert time.monotonic() - start < 2


@pytest.mark.slow
def test_503_is_repeated_even_for_post(site: FakeSite) -> None:
    """A 503 means that the request was not processed."""
    site.on("POST", NETS, answer(503), answer(503), answer(201, {"network": {}}))
    call(client_of(site), POST)
    assert len(site.seen) == 3


@pytest.mark.slow
def test_persistent_503_fails_by_the_deadline(site: FakeSite) -> None:
    """The deadline ends the retries."""
    site.on("POST", NETS, answer(503))
    start = time.monotonic()
    with pytest.raises(ResponseLost, match="HTTP 503"):
        call(client_of(site), POST, seconds=2)
    assert 2 <= len(site.seen) < client_module._BUSY_TRIES
    assert time.monotonic() - start < 3


def test_500_on_post_is_lost_and_sent_once(site: FakeSite) -> None:
    """A failed POST may have created the object, so it must not be repeated."""
    site.on("POST", NETS, answer(500, {"NeutronError": {"message": "deadlock"}}), answer(201, {}))
    with pytest.raises(ResponseLost, match="deadlock"):
        call(client_of(site), POST)
    assert len(site.seen) == 1


@pytest.mark.slow
def test_500_on_get_is_repeated(site: FakeSite) -> None:
    """A read is safe to repeat."""
    site.on("GET", NETS, answer(500), answer(200, {"networks": []}))
    assert call(client_of(site), GET) == {"networks": []}


def test_reset_after_post_is_lost_and_sent_once(site: FakeSite) -> None:
    """The request arrived, but no response came."""
    site.on("POST", NETS, reset, answer(201, {}))
    with pytest.raises(ResponseLost, match="connection was lost"):
        call(client_of(site), POST)
    assert len(site.seen) == 1


@pytest.mark.slow
def test_reset_after_get_is_repeated(site: FakeSite) -> None:
    """As a negative control, the same fault on a read is retried."""
    site.on("GET", NETS, reset, answer(200, {"networks": []}))
    assert call(client_of(site), GET) == {"networks": []}
    assert len(site.seen) == 2


@pytest.mark.slow
def test_slow_post_is_lost_at_the_deadline(site: FakeSite) -> None:
    """The deadline limits the whole call."""
    site.on("POST", NETS, slow(3, answer(201, {})))
    client = client_of(site)
    client.get_token(time.monotonic() + 5)
    start = time.monotonic()
    with pytest.raises(ResponseLost):
        call(client, POST, seconds=0.5)
    assert time.monotonic() - start < 1.5


def test_expired_deadline_sends_nothing(site: FakeSite) -> None:
    """An unsent POST is known to have had no effect; an unsent GET has no result."""
    client = client_of(site)
    client.get_token(time.monotonic() + 5)
    with pytest.raises(RequestNotSent, match="not sent"):
        call(client, POST, seconds=0)
    with pytest.raises(ResponseLost, match="not sent"):
        call(client, GET, seconds=0)
    assert site.seen == []


@pytest.mark.parametrize("status", [400, 403, 404, 409, 413])
def test_4xx_is_refused_with_site_request_and_reason(site: FakeSite, status: int) -> None:
    """The message names the request, the site and the reason."""
    site.on("POST", NETS, answer(status, {"NeutronError": {"message": "Quota exceeded for resources: ['network']."}}))
    with pytest.raises(ApiRejected) as caught:
        call(client_of(site), POST)
    recorded = str(caught.value)
    assert caught.value.status == status
    assert not isinstance(caught.value, RequestNotSent)
    assert "network POST /networks" in recorded
    assert "Quota exceeded" in recorded
    assert site.url in recorded


def test_refused_connection_is_reported_as_refused(site: FakeSite) -> None:
    """The request fails at once with status 0, and the message does not claim a timeout."""
    client = client_of(site)
    client.get_token(time.monotonic() + 5)
    site.close()
    with pytest.raises(RequestNotSent, match=r"network API at .* \(Connection refused\)") as caught:
        call(client, POST)
    assert caught.value.status == 0


def test_refused_connection_on_login_is_reported_as_refused() -> None:
    """A site whose Keystone is down fails at the login."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{held.getsockname()[1]}/v3"
        given = {"authUrl": url, "userName": "a", "password": "b", "tenantName": "c"}
        client = OpenStackClient(given, KeystoneTokenCache(given), SiteLimiter({}), lambda _site: None)
        with pytest.raises(RequestNotSent, match=r"identity API at .* \(Connection refused\)"):
            call(client, GET)


@pytest.mark.slow
def test_dead_site_fails_after_one_connect_timeout_for_all_threads(
    site: FakeSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With a full listen backlog, eight waiting threads share one timeout instead of trying in turn."""
    monkeypatch.setattr("stacks.engine.openstack.identity.CONNECT_SECONDS", 0.5)
    with socket.socket() as deaf, socket.socket() as first, socket.socket() as second:
        deaf.bind(("127.0.0.1", 0))
        deaf.listen(0)
        for filler in (first, second):
            filler.setblocking(False)
            filler.connect_ex(deaf.getsockname())
        given = site.inputs(authUrl=f"http://127.0.0.1:{deaf.getsockname()[1]}/v3")
        client = OpenStackClient(given, KeystoneTokenCache(given), SiteLimiter({}), lambda _site: None)
        start = time.monotonic()
        with ThreadPoolExecutor(8) as pool:
            failures = list(pool.map(lambda _: _failure(client), range(8)))
    assert all(isinstance(failure, RequestNotSent) for failure in failures)
    assert time.monotonic() - start < 2


def test_connect_timeout_is_reported_as_timeout() -> None:
    """The message gives the connect timeout when that is the cause."""
    error = urllib3.exceptions.ConnectTimeoutError("timed out")

    assert describe_unreachable("east", "network", "http://127.0.0.1", error).endswith("(connect timeout 5 s)")


def _failure(client: OpenStackClient) -> BaseException | None:
    try:
        call(client, GET)
    except ApiRejected as refused:
        return refused
    return None


def test_wrong_password_is_refused_without_the_password(site: FakeSite) -> None:
    """The error for a rejected login contains no secret."""
    site.login_status = 401
    with pytest.raises(ApiRejected) as caught:
        call(client_of(site), GET)
    assert caught.value.status == 401
    assert "hunter2" not in str(caught.value)
    assert "openstack user set --enable builder" in str(getattr(caught.value.meaning, "fix", ""))


def test_message_that_repeats_a_secret_hides_it(site: FakeSite) -> None:
    """Keystone quotes a password that violates its policy."""
    site.on("POST", "/identity/v3/users", answer(400, {"error": {"message": "password 's3cret-word' is too short"}}))
    ask = ApiRequest("POST", "identity", "/users", body={"user": {"name": "u", "password": "s3cret-word"}})
    with pytest.raises(ApiRejected, match="too short") as caught:
        call(client_of(site), ask)
    assert "s3cret-word" not in str(caught.value)


def test_log_has_no_token_and_no_password(site: FakeSite, caplog: pytest.LogCaptureFixture) -> None:
    """This holds at debug level, including the logs of libraries."""
    caplog.set_level(logging.DEBUG)
    site.on("POST", NETS, answer(201, {"network": {}}))
    call(client_of(site), POST)
    assert caplog.text
    assert TOKEN not in caplog.text
    assert "hunter2" not in caplog.text


@pytest.mark.slow
def test_limiter_covers_all_clients_of_a_site(site: FakeSite, clouds_yaml: str) -> None:
    """An account given by URL shares the limit and name of the clouds.yaml entry with the same Keystone."""
    site.on("GET", NETS, slow(0.1, answer(200, {})))
    gates = SiteLimiter({"east": 2, "missing": 1})
    by_entry = {"cloud": clouds_yaml}
    clients = [
        client_of(site, gates),
        OpenStackClient(by_entry, KeystoneTokenCache(by_entry), gates, lambda _site: None),
    ]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: call(clients[number % 2], GET), range(8)))
    assert site.most_under_way == 2
    assert {client.site for client in clients} == {"east"}


def test_calls_without_limit_run_concurrently(site: FakeSite) -> None:
    """This is the negative control for the limiter."""
    site.on("GET", NETS, slow(0.2, answer(200, {})))
    client = client_of(site)
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda _: call(client, GET), range(6)))
    assert site.most_under_way > 2


@pytest.mark.slow
def test_request_callback_sees_every_request(site: FakeSite) -> None:
    """The progress of a site also counts logins and retries."""
    site.on("GET", NETS, answer(503), answer(200, {}))
    recorded: list[str] = []
    given = site.inputs()
    client = OpenStackClient(given, KeystoneTokenCache(given), SiteLimiter({}), recorded.append)
    call(client, GET)
    assert len(recorded) == client.calls == 3


def test_missing_service_sends_no_request(site: FakeSite) -> None:
    """Nothing is sent if the catalog lacks the service."""
    client = client_of(site)
    client.get_token(time.monotonic() + 5).endpoints.pop("network")  # type: ignore[attr-defined]  # a dict underneath
    with pytest.raises(RequestNotSent, match="catalog has no network service") as caught:
        call(client, GET)
    assert caught.value.meaning is not None
    assert caught.value.meaning.code == "catalog-service-missing"
    assert all(detail in caught.value.meaning.what.en for detail in ("Neutron", "east", "public"))


def test_certificate_and_proxy_failures_are_explained(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The cause is identified both at the login and at a later API call."""
    tls, authority = secured(tmp_path)
    site = FakeSite(tls)
    site.on("GET", NETS, answer(200, {}))
    with pytest.raises(RequestNotSent) as caught:
        call(client_of(site), GET)
    client = client_of(site, cacertFile=str(authority))
    call(client, GET)
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:9")
    monkeypatch.setenv("no_proxy", "")
    with pytest.raises(RequestNotSent) as through:
        call(client, GET)
    site.close()
    codes = [error.meaning and error.meaning.code for error in (caught.value, through.value)]
    assert codes == ["api-certificate-untrusted", "api-proxy-failed"]
    assert "timeout" not in f"{caught.value} {through.value}"
    assert "http://127.0.0.1:9" in str(through.value.meaning)


def api_of(site: FakeSite, gates: SiteLimiter, seconds: float = 10.0) -> OpenStackApi:
    given = site.inputs()
    return OpenStackApi(OpenStackClient(given, KeystoneTokenCache(given), gates, lambda _site: None), seconds)


def test_first_pause_is_a_fraction_of_the_last_duration() -> None:
    """Another site, another kind or a first wait starts polling at once."""
    paces = WaitTimes()
    paces.record("east", KIND, 8.0)
    paces.record("east", KIND, 4.0)
    assert paces.first_poll_delay("east", KIND) == pytest.approx(4.0 * FIRST_POLL_FRACTION)
    assert (paces.first_poll_delay("west", KIND), paces.first_poll_delay("east", "resize")) == (0.0, 0.0)


def test_first_pause_is_capped() -> None:
    """One server that took minutes does not delay the following ones as long."""
    paces = WaitTimes()
    paces.record("east", KIND, 600.0)
    assert paces.first_poll_delay("east", KIND) == MAX_FIRST_POLL_S


def test_poll_of_known_kind_delays_its_first_request(site: FakeSite) -> None:
    """Clients of a site share their timings, and a poll without a kind starts at once."""
    gates = SiteLimiter({})
    looks = count(1)
    api_of(site, gates).poll(lambda: True if next(looks) == 4 else None, "the first", wait_kind=KIND)

    began = time.monotonic()
    assert api_of(site, gates).poll(lambda: time.monotonic() - began, "the second", wait_kind=KIND) >= 0.9
    began = time.monotonic()
    assert api_of(site, gates).poll(lambda: time.monotonic() - began, "the third") < 0.3


def test_poll_of_known_kind_respects_its_deadline(site: FakeSite) -> None:
    """The last request is made at the deadline, however long the previous wait took."""
    gates = SiteLimiter({})
    api = api_of(site, gates, seconds=0.4)
    gates.wait_times.record(api.site, KIND, 600.0)
    began = time.monotonic()
    with pytest.raises(ResponseLost, match=r"timed out .* the server"):
        api.poll(lambda: None, "the server", wait_kind=KIND)
    assert time.monotonic() - began < 2.0
