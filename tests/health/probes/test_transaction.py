"""An application's probe over HTTP and by command, against local servers and processes."""

import json
import socket
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes import step_http
from health.probes.http_client import MAX_RESPONSE_BYTES, ProbeClient
from health.probes.step_sender import EXEC_COMMAND, CommandFailed
from health.probes.transaction import Presence, TransactionProbe, WriteReceipt
from inventories.certificates import create_ca
from inventories.connections import Endpoint
from tests.dr_drills.pretence import NOW, certified, unreachable
from tests.health.tracker import DNS_NAME, INSTANCE, KEYS, PASSWORD, PROBE, Tracker, describe_tracker, serve_requests
from tests.playbooks.host.local_calls import run_probe_here

PRESENT, MISSING, UNKNOWN = Presence
BuildProbe = Callable[..., TransactionProbe]


@pytest.fixture
def tracker() -> Tracker:
    return Tracker()


@pytest.fixture
def build(tracker: Tracker) -> Iterator[BuildProbe]:
    """Serve the tracker, and yield a function that builds its probe with some keys replaced."""
    with serve_requests(tracker) as port:
        yield lambda **changes: TransactionProbe(describe_tracker(port, PROBE | changes), KEYS)


def read_presence(probe: TransactionProbe, receipt: WriteReceipt) -> tuple[Presence, Presence | None]:
    result = probe.read(INSTANCE, receipt)
    return result.record, result.file


def test_record_is_written_read_and_deleted_after_one_login(build: BuildProbe, tracker: Tracker) -> None:
    """The receipt survives JSON, and has neither the secret nor the session token."""
    probe = build()
    probe.check_ready(INSTANCE)
    receipt = WriteReceipt(**json.loads(json.dumps(asdict(probe.write(INSTANCE, "mark-1")))))

    assert set(receipt.kept) == {"file", "id"}
    assert read_presence(probe, receipt) == (PRESENT, PRESENT)
    probe.clean_up(INSTANCE, receipt)
    probe.clean_up(INSTANCE, receipt)
    assert sum(request.path == "/login" for request in tracker.requests) == 1
    assert (tracker.stored, read_presence(probe, receipt)) == ({}, (MISSING, MISSING))


def test_application_gets_its_name_and_no_client_certificate() -> None:
    """A probe cannot change the Host header. The platform's own client is the control: it presents a certificate."""
    tracker = Tracker()
    with serve_requests(tracker, certified(DNS_NAME, "127.0.0.1")) as port:
        steps = {"write": [{"post": "/search", "headers": {"host": "other.example"}}]}
        TransactionProbe(describe_tracker(port, steps), KEYS).write(INSTANCE, "mark")
        ProbeClient(KEYS, 5).get(f"https://127.0.0.1:{port}/ready")

    ours, platform = tracker.requests
    assert [value for name, value in ours.headers.items() if name.lower() == "host"] == [f"{DNS_NAME}:{port}"]
    assert (ours.server_name, ours.has_certificate, platform.has_certificate) == (DNS_NAME, False, True)


@pytest.mark.parametrize("pair", [certified("other.internal"), certified(DNS_NAME, below=create_ca("other", NOW))])
def test_wrong_certificate_receives_no_request(pair: Any, tracker: Tracker) -> None:
    """Neither another name nor another CA is accepted."""
    with serve_requests(tracker, pair) as port, pytest.raises(NotReached):
        TransactionProbe(describe_tracker(port, PROBE), KEYS).write(INSTANCE, "mark")

    assert tracker.requests == []


def test_request_follows_the_route_to_the_instance(tracker: Tracker, monkeypatch: pytest.MonkeyPatch) -> None:
    """Behind a forwarded port, the name is still the application's, and the default port is left out."""
    with serve_requests(tracker) as port:
        monkeypatch.setattr(step_http, "resolve_probe_endpoint", lambda *_: Endpoint("127.0.0.1", port, True))
        TransactionProbe(describe_tracker(443, PROBE), KEYS).check_ready(INSTANCE)

    assert tracker.requests[0].headers["Host"] == DNS_NAME


def test_lost_file_and_lost_record_are_told_apart(build: BuildProbe, tracker: Tracker) -> None:
    """A file whose id comes from a missing record is missing too."""
    probe = build()
    receipt = probe.write(INSTANCE, "mark")
    assert read_presence(probe, replace(receipt, mark="other")) == (MISSING, MISSING)
    del tracker.stored[f"/files/{receipt.kept['file']}"]
    assert read_presence(probe, receipt) == (PRESENT, MISSING)

    chained = build(read=[{**PROBE["read"][0], "keep": {"a": "file"}}, {**PROBE["read"][1], "get": "/files/{a}"}])
    assert read_presence(chained, receipt) == (PRESENT, MISSING)
    tracker.stored.clear()
    assert read_presence(chained, receipt) == (MISSING, MISSING)


@pytest.mark.parametrize("status", [302, 401, 403, 500, 503])
def test_error_response_is_unknown_and_is_not_quoted(build: BuildProbe, tracker: Tracker, status: int) -> None:
    """A redirect is not followed, even if the response has the mark."""
    probe, elsewhere = build(), Tracker()
    receipt = probe.write(INSTANCE, "mark")
    with serve_requests(elsewhere) as port:
        tracker.overrides["GET"] = (status, f"mark {PASSWORD}", {"Location": f"https://127.0.0.1:{port}/ready"})
        result = probe.read(INSTANCE, receipt)

    assert (result.record, result.file, elsewhere.requests) == (UNKNOWN, UNKNOWN, [])
    assert str(status) in result.reason
    assert PASSWORD not in result.reason


def test_failed_login_is_neither_a_write_nor_a_missing_record(build: BuildProbe, tracker: Tracker) -> None:
    """Even a 404 of the login says nothing about the record."""
    receipt = build().write(INSTANCE, "mark")
    tracker.overrides["POST /login"] = (404, "", {})

    assert read_presence(build(), receipt) == (UNKNOWN, UNKNOWN)
    with pytest.raises(NotReached):
        build().write(INSTANCE, "other")


def test_expired_session_is_renewed_by_concurrent_writers(build: BuildProbe, tracker: Tracker) -> None:
    """Each write is stored once and gets its own receipt."""
    probe = build()
    probe.write(INSTANCE, "first")
    tracker.token = "the-second-session-token"
    with ThreadPoolExecutor(4) as pool:
        receipts = list(pool.map(lambda number: probe.write(INSTANCE, f"mark-{number}"), range(8)))

    assert len(tracker.stored) == 2 * 9
    assert {read_presence(probe, receipt) for receipt in receipts} == {(PRESENT, PRESENT)}


@pytest.mark.parametrize("response", [(500, "", {}), (200, "{}", {}), (200, "<html>", {})])
def test_write_that_fails_midway_has_an_unknown_outcome(build: BuildProbe, tracker: Tracker, response: Any) -> None:
    """It must not be repeated at another instance as if nothing had been sent."""
    tracker.overrides["POST /issues"] = response
    with pytest.raises(NoAnswer) as caught:
        build().write(INSTANCE, "mark")

    assert not isinstance(caught.value, NotReached)


def test_unreachable_instance_is_given_up_within_the_connect_timeout() -> None:
    """Nothing was sent, so another instance can be tried."""
    with unreachable() as port:
        probe, started = TransactionProbe(describe_tracker(port, PROBE | {"login": []}), KEYS), time.monotonic()
        with pytest.raises(NotReached):
            probe.write(INSTANCE, "mark", 0.1)

    assert time.monotonic() - started < 2


def test_kept_values_are_sent_only_as_data(build: BuildProbe, tracker: Tracker) -> None:
    """They are quoted in paths, keep their JSON type, and are not searched for placeholders."""
    tracker.overrides["POST /a"] = (200, json.dumps({"text": '../x?y={key} "z"', "number": 7}), {})
    second = {"post": "/search?q={text}", "json_body": {"n": "{number}", "t": "#{number} {text} {other}"}}
    build(write=[{"post": "/a", "keep": {"text": "text", "number": "number"}}, second], read=[]).write(INSTANCE, "mark")

    assert tracker.requests[-1].path == "/search?q=..%2Fx%3Fy%3D%7Bkey%7D%20%22z%22"
    assert json.loads(tracker.requests[-1].body) == {"n": 7, "t": '#7 ../x?y={key} "z" {other}'}


@pytest.mark.parametrize(
    ("value", "step"),
    [
        ("a\r\nX-Added: 1", {"post": "/search", "headers": {"X-Id": "{id}"}}),
        ("..", {"delete": "/issues/{id}"}),
        ("", {"delete": "/issues/{id}"}),
        ("x" * 9000, {"delete": "/issues/{id}"}),
        ("1", {"post": "/search", "body": "{unset}"}),
    ],
    ids=["line-break", "parent", "empty", "long", "secret-not-set"],
)
def test_step_with_an_unusable_value_is_not_sent(build: BuildProbe, tracker: Tracker, value: str, step: Any) -> None:
    """The request that would use the value never reaches the application."""
    tracker.overrides["POST /a"] = (200, json.dumps({"id": value}), {})
    with pytest.raises(NoAnswer):
        build(write=[{"post": "/a", "keep": {"id": "id"}}, step]).write(INSTANCE, "mark")

    assert tracker.requests[-1].path == "/a"


def test_echoed_credentials_stay_out_of_the_receipt(build: BuildProbe, tracker: Tracker) -> None:
    """Receipts are stored in drill evidence."""
    tracker.overrides["POST /a"] = (200, json.dumps({"a": f"x{PASSWORD}", "b": [tracker.token], "c": "plain"}), {})
    receipt = build(write=[{"post": "/a", "keep": {"a": "a", "b": "b", "c": "c"}}]).write(INSTANCE, "mark")

    assert receipt.kept == {"c": "plain"}


def test_cleanup_can_use_a_value_that_a_read_step_finds(build: BuildProbe, tracker: Tracker) -> None:
    """Some applications give a record's id only in a search."""
    tracker.stored["/issues/5"] = "mark"
    tracker.overrides["GET /find"] = (200, '[{"n": 5, "subject": "mark"}]', {})
    read = [{"get": "/find?q={mark}", "contains": "{mark}", "keep": {"n": "0.n"}}]
    build(read=read, cleanup=[{"delete": "/issues/{n}"}]).clean_up(INSTANCE, WriteReceipt("mark", {}))

    assert tracker.stored == {}


@contextmanager
def serve_bytes(parts: Sequence[bytes], pause_s: float) -> Iterator[int]:
    """Answer one connection with these parts, pausing after each."""

    def answer() -> None:
        with suppress(OSError), listener.accept()[0] as connection:
            connection.recv(65536)
            for part in parts:
                connection.sendall(part)
                time.sleep(pause_s)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        Thread(target=answer, daemon=True).start()
        yield listener.getsockname()[1]


OK = b"HTTP/1.1 200 OK\r\n"


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ([OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\nma\r\n", b"2\r\nrk\r\n0\r\n\r\n"], PRESENT),
        ([OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\nma\r\n"], UNKNOWN),
        ([OK + b"Content-Length: 100\r\n\r\ncut off"], UNKNOWN),
        ([OK + b"X-Slow: ", *[b"x"] * 100], UNKNOWN),
        ([OK + b"\r\n", *[b"x"] * 100], UNKNOWN),
        ([OK + b"\r\n" + b"x" * (MAX_RESPONSE_BYTES + 1)], UNKNOWN),
        ([PASSWORD.encode() + b"\r\n"], UNKNOWN),
    ],
    ids=["chunked", "chunks-cut-off", "cut-off", "slow-header", "slow-body", "too-large", "not-http"],
)
def test_incomplete_or_endless_response_is_unknown_in_time(parts: list[bytes], expected: Presence) -> None:
    """A response that lacks the mark only because it is incomplete must not count as a lost record."""
    with serve_bytes(parts, 0.1) as port:
        steps = {"read": [{"get": "/", "contains": "{mark}"}], "timeout": "2s"}
        probe, started = TransactionProbe(describe_tracker(port, steps, tls=False), KEYS), time.monotonic()
        result = probe.read(INSTANCE, WriteReceipt("mark", {}))

    assert (result.record, result.file) == (expected, None)
    assert time.monotonic() - started < 5
    assert PASSWORD not in result.reason


def test_command_steps_go_to_the_host_with_secrets_on_stdin(tmp_path: Path) -> None:
    """An exit code other than 0 is unknown, and an output without the mark is missing."""

    def run_on_host(host: str, argv: Sequence[str], stdin: str, seconds: float) -> str:
        assert (host, argv) == (INSTANCE.name, EXEC_COMMAND)
        return run_probe_here(json.loads(stdin)["argv"], "", seconds)

    file = tmp_path / "records"
    steps = {
        "write": [
            {
                "command": ["sh", "-c", 'echo "$1" >> "$2"; echo 42', "{key}", "{mark}", str(file)],
                "keep": {"id": "body"},
            }
        ],
        "read": [{"command": ["cat", str(file)], "contains": "{mark}"}],
    }
    probe = TransactionProbe(describe_tracker(None, steps), KEYS, run_on_host)
    receipt = probe.write(INSTANCE, "mark; $(false)")

    assert (receipt.kept, probe.read(INSTANCE, receipt).record) == ({"id": "42"}, PRESENT)
    assert probe.read(INSTANCE, replace(receipt, mark="other")).record is MISSING
    file.unlink()
    assert probe.read(INSTANCE, receipt).record is UNKNOWN


def test_command_never_runs_without_a_managed_host() -> None:
    """A failure's output is not shown either."""

    def fail(*_: Any) -> str:
        raise NoAnswer(Text(PASSWORD, PASSWORD))

    application = describe_tracker(None, {"write": [{"command": ["true"]}]})
    for probe in (
        TransactionProbe(application, KEYS),
        TransactionProbe(replace(application, is_managed=False), KEYS, fail),
    ):
        with pytest.raises(NotReached):
            probe.write(INSTANCE, "mark")
    with pytest.raises(CommandFailed) as caught:
        TransactionProbe(application, KEYS, fail).write(INSTANCE, "mark")
    assert PASSWORD not in str(caught.value)


@pytest.mark.parametrize("code", ["import time; time.sleep(60)", "while True: print('x' * 99999)"])
def test_program_that_hangs_or_floods_is_stopped(code: str) -> None:
    """A program that behaves gets its input and returns its output."""
    assert run_probe_here(["cat"], "input", 5) == "input"
    started = time.monotonic()
    with pytest.raises(CommandFailed):
        run_probe_here([sys.executable, "-c", code], "", 1)

    assert time.monotonic() - started < 5
