"""Tests that every type of state backend behaves the same, against real servers."""

import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from stacks.store.address import open_replica, open_state_backend
from stacks.store.backend import StateBackend, StoreSilent
from tests.ports import free_port
from tests.stacks.store.operators import Operator
from tests.stacks.store.places import RunningBackend, bucket, database, folder

KINDS = (folder, database, pytest.param(bucket, marks=pytest.mark.slow))


@pytest.fixture(scope="module", params=KINDS, ids=lambda kind: kind.__name__)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningBackend]:
    kind: Callable[[Path], AbstractContextManager[RunningBackend]] = request.param
    with kind(tmp_path_factory.mktemp("server")) as found:
        yield found


@pytest.fixture
def running_backend(server: RunningBackend, monkeypatch: pytest.MonkeyPatch) -> RunningBackend:
    for name, value in server.settings.items():
        monkeypatch.setenv(name, value)
    return server


@pytest.fixture
def store(running_backend: RunningBackend) -> StateBackend:
    return open_replica(running_backend.address, os.environ)


def test_name_is_created_only_once(store: StateBackend) -> None:
    """A second create fails and leaves the first content."""
    assert store.create("once/1", b"first")
    assert not store.create("once/1", b"second")

    assert store.read("once/1") == b"first"


def test_concurrent_creates_have_one_winner(store: StateBackend) -> None:
    """Exactly one writer succeeds, and its content is stored."""
    with ThreadPoolExecutor(12) as pool:
        won = list(pool.map(lambda one: store.create("race/1", b"%d" % one), range(24)))

    assert won.count(True) == 1
    assert store.read("race/1") == b"%d" % won.index(True)


def test_names_are_listed_by_prefix(store: StateBackend) -> None:
    """Deleted names are not listed, and deleting twice is allowed."""
    for name in ("list/a/1", "list/a/2", "list/b/1"):
        store.create(name, bytes(100_000))

    store.delete("list/a/2")
    store.delete("list/a/2")

    assert list(store.names("list/a/")) == ["list/a/1"]
    assert store.read("list/a/2") is None


def test_age_is_measured_by_the_backend(store: StateBackend) -> None:
    """An object's age grows, and a missing object has none."""
    store.create("age/1", b"")
    time.sleep(1.1)

    assert 1 <= (store.age("age/1") or 0) < 60
    assert store.age("age/2") is None


def test_state_passes_between_operators(running_backend: RunningBackend, tmp_path: Path) -> None:
    """Two machines share a cloud, and the second is refused while the first holds the lease."""
    settings = {"GOVCLOUD_STORE": running_backend.address}
    li, wang = Operator(tmp_path / "li", settings), Operator(tmp_path / "wang", settings)

    with closing(li), closing(wang):
        outputs = [li.work(east="one"), wang.work(west="two"), li.work()]
        with li.holding():
            refused = wang.work()

    assert outputs == ["", "", ""]
    assert li.state("west") == "two"
    assert "backend-lease-held" in refused


@pytest.mark.parametrize(
    "address", ["s3://govcloud/state?endpoint=http://127.0.0.1:{}", "postgresql://permits@127.0.0.1:{}/permits"]
)
def test_unreachable_backend_is_unavailable(address: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """A closed port is reported as an unavailable backend."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "operator")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "of a test")

    with pytest.raises(StoreSilent) as caught:
        open_replica(address.format(free_port()), os.environ).read("any")
    assert caught.value.code == "backend-unavailable"


@pytest.mark.parametrize(
    ("address", "code"),
    [
        ("postgresql://li:very-secret@127.0.0.1/city", "backend-url-has-password"),
        ("postgresql://127.0.0.1/city?user=li&password=very-secret", "backend-url-has-password"),
        ("s3://li:very-secret@bucket/state", "backend-url-has-password"),
        ("s3://bucket/state", "backend-endpoint-missing"),
        ("s3://bucket/state?endpoint=https://127.0.0.1:9&profile=none", "backend-credentials-missing"),
        ("postgresql://li:very-secret/2@127.0.0.1/city", "backend-url-has-password"),
        ("postgresql://127.0.0.1/city?sslpassword=very-secret", "backend-url-has-password"),
        ("s3://bucket?endpoint=https://li:very-secret@127.0.0.1:9", "backend-url-has-password"),
        ("s3://bucket?endpoint=http://127.0.0.1:9", "backend-credentials-missing"),
        ("s3://bucket?endpoint=127.0.0.1:9&disableSSL=true&s3ForcePathStyle=true", "backend-url-invalid"),
        ("s3://bucket?endpoint=127.0.0.1:9", "backend-url-invalid"),
        ("s3://bucket?endpoint=http://127.0.0.1:99999", "backend-url-invalid"),
        ("s3://bucket?endpoint=http://127.0.0.999", "backend-url-invalid"),
        ("s3://bucket?endpoint=http://127.0.0.1:9&addressing=virtual", "backend-url-invalid"),
        ("s3://bucket?endpoint=http://127.0.0.1:9&addressing=host", "backend-url-invalid"),
        ("s3://bucket?endpoint=http://127.0.0.1:9&secret_key=very-secret", "backend-url-invalid"),
        ("s3://bucket/a/../b?endpoint=http://127.0.0.1:9", "backend-url-invalid"),
        ("s3:///state?endpoint=http://127.0.0.1:9", "backend-url-invalid"),
        ("s3://[bucket", "backend-url-invalid"),
        ("postgresql://127.0.0.1:9/city?pool=very-secret", "backend-url-invalid"),
        ("file://mnt/shared", "backend-url-invalid"),
        ("file:///mnt/shared?create_dir=true", "backend-url-invalid"),
        ("file:///mnt/shared file:///mnt/shared", "backend-replicas-identical"),
        ("ftp://127.0.0.1/state", "backend-url-invalid"),
        ("state", "backend-url-invalid"),
    ],
)
def test_unusable_backend_url_is_refused(address: str, code: str, tmp_path: Path) -> None:
    """The URL is rejected before any request, and its password is not shown."""
    with pytest.raises(InputInvalid) as refused:
        open_state_backend(address, {"AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "none")}).names("")

    assert refused.value.code == code
    assert "very-secret" not in refused.value.say("en")
