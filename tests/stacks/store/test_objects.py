"""Tests of the S3 state backend against MinIO, and against a mock for the faults that MinIO does not have."""

import itertools
import os
import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import cast

import pytest

from govcloud.errors import GovcloudError
from stacks.store.address import open_replica
from stacks.store.directory import DirectoryBackend
from stacks.store.objects import BucketBackend
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.ports import free_port
from tests.stacks.store.operators import Operator, format_address
from tests.stacks.store.places import DOMAIN, KEYS, bucket

pytestmark = pytest.mark.usefixtures("fast_backend")
TOKEN = "token-of-a-test"


@pytest.fixture(scope="module")
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Yield the endpoint of a MinIO whose certificate is from a private CA."""
    with bucket(tmp_path_factory.mktemp("minio"), certified("127.0.0.1")) as running:
        yield running.settings["AWS_ENDPOINT_URL"]


@pytest.fixture(autouse=True)
def ca_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Set the test keys, and return a file with the private CA, which nothing trusts yet."""
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    for name in ("REQUESTS_CA_BUNDLE", "SSL_CERT_DIR"):
        monkeypatch.delenv(name, raising=False)
    (tmp_path / "ca.pem").write_text(AUTHORITY.certificate)
    return tmp_path / "ca.pem"


def open_bucket(address: str) -> BucketBackend:
    return cast("BucketBackend", open_replica(address, os.environ))


def list_errors(backend: BucketBackend) -> list[GovcloudError]:
    """Return the errors of a write, a read, a listing and a listing of versions, all of which must fail."""
    errors = []
    for request in (lambda name: backend.create(name, b""), backend.read, backend.names, backend.ever):
        with pytest.raises(GovcloudError) as caught:
            request("any")
        errors.append(caught.value)
    return errors


@contextmanager
def answering(status: int, body: str, resets: int = 0) -> Iterator[str]:
    """Yield the endpoint of a server that resets some connections, and then gives this answer to every request."""
    requests = itertools.count()

    class Handler(BaseHTTPRequestHandler):
        def answer(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if next(requests) < resets:
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.connection.close()
                return
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        do_GET = do_PUT = do_DELETE = answer  # noqa: N815 - the names that the base class calls

        def log_message(self, *_: object) -> None:
            """Keep the test's output clean."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.mark.slow
@pytest.mark.parametrize("setting", ["AWS_CA_BUNDLE", "SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "ca"])
def test_private_ca_is_trusted_by_every_request(
    setting: str, minio: str, ca_file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Writing and listing versions use different clients, and each setting applies to both."""
    if setting != "ca":
        monkeypatch.setenv(setting, str(ca_file))
    backend = open_bucket(f"s3://govcloud?endpoint={minio}{f'&ca={ca_file}' if setting == 'ca' else ''}")

    assert backend.create(f"{setting}/1", b"one")
    assert list(backend.ever(f"{setting}/")) == [f"{setting}/1"]


@pytest.mark.slow
def test_untrusted_certificate_is_named_as_the_cause(minio: str) -> None:
    """It is not reported as an outage."""
    for error in list_errors(open_bucket(f"s3://govcloud?endpoint={minio}")):
        assert error.code == "backend-request-rejected"
        assert "certificate" in error.what.en.lower()
        assert "AWS_CA_BUNDLE" in error.fix.en


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "variable", "reason"),
    [
        ("mistyped", "", "NoSuchBucket"),
        ("govcloud", "AWS_SECRET_ACCESS_KEY", "SignatureDoesNotMatch"),
        ("govcloud", "AWS_ACCESS_KEY_ID", "InvalidAccessKeyId"),
    ],
)
def test_refusal_gives_the_reason_of_the_service(
    name: str, variable: str, reason: str, minio: str, ca_file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The message has the bucket and the S3 error code, and neither a secret nor the library's dump."""
    if variable:
        monkeypatch.setenv(variable, "wrong-value")

    for error in list_errors(open_bucket(f"s3://{name}?endpoint={minio}&ca={ca_file}")):
        assert error.code == "backend-request-rejected"
        assert all(word in error.what.en for word in (name, reason))
        assert not any(word in error.say("en") for word in (os.environ["AWS_SECRET_ACCESS_KEY"], "Debug", "X-Amz"))


@pytest.mark.slow
def test_address_takes_precedence_over_the_environment(
    minio: str, ca_file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The client library would prefer AWS_ENDPOINT_URL_S3, and add another account's session token to a profile."""
    lines = ["[site]", *(f"{name.lower()} = {value}" for name, value in KEYS.items())]
    (tmp_path / "credentials").write_text("\n".join(lines))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", f"https://127.0.0.1:{free_port()}")
    monkeypatch.setenv("AWS_SESSION_TOKEN", TOKEN)

    assert open_bucket(f"s3://govcloud?endpoint={minio}&ca={ca_file}&profile=site").create("precedence", b"")


@pytest.mark.slow
def test_one_bucket_under_two_addresses_is_refused(minio: str, ca_file: Path, tmp_path: Path) -> None:
    """The addresses differ only in how they are written."""
    addresses = " ".join(f"s3://govcloud/twice?ca={ca_file}&endpoint={minio}{end}" for end in ("", "/"))

    assert Operator(tmp_path / "li", {"GOVCLOUD_STORE": addresses}).work().startswith("backend-replicas-identical")


@pytest.mark.slow
def test_missing_bucket_of_one_replica_blocks_nothing(minio: str, ca_file: Path, tmp_path: Path) -> None:
    """Two replicas in MinIO carry a recovery and a plan, and the warning names the third one's bucket."""
    first, second, third, lost = (
        f"s3://{name}?endpoint={minio}&ca={ca_file}" for name in ("govcloud/a", "govcloud/b", "govcloud/c", "lost")
    )
    assert Operator(tmp_path / "li", {"GOVCLOUD_STORE": f"{first} {second} {third}"}).work(east="one") == ""
    li, wang = (Operator(tmp_path / name, {"GOVCLOUD_STORE": f"{lost} {second} {third}"}) for name in ("li", "wang"))

    outputs = [wang.recover(west="recovered"), li.plan()]

    assert all("NoSuchBucket" in output and "s3://lost" in output for output in outputs)
    assert li.states() == {"east": "one", "west": "recovered"}


@pytest.mark.slow
def test_virtual_host_addressing_puts_the_bucket_in_the_host_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """MinIO also serves as the HTTP proxy, so that the host name needs no DNS."""
    with bucket(tmp_path) as running:
        endpoint = running.settings["AWS_ENDPOINT_URL"]
        by_path = open_bucket(f"s3://govcloud?endpoint={endpoint}")
        monkeypatch.setenv("http_proxy", endpoint)
        by_host = open_bucket(f"s3://govcloud?endpoint={endpoint.replace('127.0.0.1', DOMAIN)}&addressing=virtual")

        assert by_host.create("virtual/1", b"one")
        assert list(by_host.names("virtual/")) == list(by_host.ever("virtual/")) == ["virtual/1"]
        assert by_path.read("virtual/1") == b"one"
        assert f"//govcloud.{DOMAIN}:" in by_host._settings.url


@pytest.mark.parametrize(
    ("status", "reason", "code"),
    [
        (501, "NotImplemented", "backend-locking-unsupported"),
        (400, "NotImplemented", "backend-locking-unsupported"),
        (403, "RequestTimeTooSkewed", "backend-request-rejected"),
        (503, "SlowDown", "backend-unavailable"),
    ],
)
def test_failed_write_is_classified_by_its_answer(
    status: int, reason: str, code: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The service's code and message are kept, but not the session token that it echoes."""
    monkeypatch.setenv("AWS_SESSION_TOKEN", TOKEN)
    body = f"<Error><Code>{reason}</Code><Message>its words - {TOKEN}</Message><Token>{TOKEN}</Token></Error>"

    with answering(status, body) as endpoint, pytest.raises(GovcloudError) as caught:
        open_bucket(f"s3://govcloud?endpoint={endpoint}").create("any", b"")

    assert caught.value.code == code
    assert f"{reason}: its words" in caught.value.what.en
    assert TOKEN not in caught.value.say("en")


@pytest.mark.parametrize("text", [None, "", "-----BEGIN CERTIFICATE-----\nbroken\n-----END CERTIFICATE-----\n"])
def test_unusable_ca_file_is_invalid_input(text: str | None, tmp_path: Path) -> None:
    """A file that is missing or holds no certificate is named before any request is sent."""
    path = tmp_path / "other.pem"
    if text is not None:
        path.write_text(text)

    with pytest.raises(GovcloudError) as caught:
        open_bucket(f"s3://govcloud?endpoint=https://127.0.0.1:{free_port()}&ca={path}")

    assert (caught.value.code, caught.value.where) == ("backend-ca-unreadable", str(path))


def test_write_is_repeated_after_a_connection_reset() -> None:
    """MinIO resets connections when writers compete, which must not count as an outage."""
    with answering(412, "", resets=3) as endpoint:
        assert not open_bucket(f"s3://govcloud?endpoint={endpoint}").create("any", b"data")


def test_404_of_a_gateway_is_an_outage_not_a_missing_object() -> None:
    """Otherwise a dead back end would look like an empty bucket."""
    with answering(404, "<html>no route</html>") as endpoint:
        errors = list_errors(open_bucket(f"s3://govcloud?endpoint={endpoint}"))

    assert {error.code for error in errors} == {"backend-unavailable"}


def test_recover_needs_no_keys_for_the_other_sites(tmp_path: Path) -> None:
    """A machine that can open only its own site's replica reads the state there, and continues with a warning."""
    (tmp_path / "dr").mkdir()
    Operator(tmp_path / "li", {}).using(tmp_path / "dr").work(east="one")
    others = " ".join(
        f"s3://{site}?endpoint=http://127.0.0.1:{free_port()}&profile=none" for site in ("north", "south")
    )
    settings = {
        "GOVCLOUD_STORE": f"{others} file://{tmp_path}/dr",
        "AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "none"),
    }
    wang = Operator(tmp_path / "wang", settings)

    assert wang.recover(west="recovered")
    assert wang.states() == {"east": "one", "west": "recovered"}


def test_replica_that_overwrites_gets_no_vote(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each replica is probed by itself at every command, so one that starts to ignore If-None-Match is found."""
    replicas, create = [tmp_path / name for name in ("good", "also-good", "bad")], DirectoryBackend.create
    for replica in replicas:
        replica.mkdir()
    li = Operator(tmp_path / "li", {}).using(*replicas)
    assert li.work() == ""

    def overwrite(backend: DirectoryBackend, name: str, data: bytes) -> bool:
        if backend._root.name == "bad":
            backend.delete(name)
        return create(backend, name, data)

    monkeypatch.setattr(DirectoryBackend, "create", overwrite)

    assert format_address(replicas[2]) in li.work()
    replicas[0].rename(tmp_path / "away")
    assert li.work().startswith("backend-locking-unsupported")
    assert li.using(replicas[2]).work().startswith("backend-locking-unsupported")
