"""Each place keeps the same promises, on a real server."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing
from pathlib import Path
from unittest.mock import patch

import pytest

from govcloud.errors import InputInvalid
from stacks.store.address import open_state_backend
from stacks.store.backend import StateBackend, StoreSilent
from tests.ports import free_port
from tests.stacks.store.operators import Operator
from tests.stacks.store.places import Place, bucket, database, folder

KINDS = (folder, database, pytest.param(bucket, marks=pytest.mark.slow))


@pytest.fixture(scope="module", params=KINDS, ids=lambda kind: kind.__name__)
def place(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Place]:
    kind: Callable[[Path], AbstractContextManager[Place]] = request.param
    with kind(tmp_path_factory.mktemp("place")) as found, patch.dict(os.environ, found.settings):
        yield found


@pytest.fixture
def store(place: Place) -> StateBackend:
    return open_state_backend(place.address, os.environ)


def test_name_is_given_once(store: StateBackend) -> None:
    """The first content stays, whoever comes later."""
    assert store.create("once/1", b"first")
    assert not store.create("once/1", b"second")

    assert store.read("once/1") == b"first"


def test_name_wanted_by_many_at_once_goes_to_one(place: Place, store: StateBackend) -> None:
    """Of many who add the same version one succeeds, and its content is there."""
    if place.address.startswith("s3:"):
        pytest.skip("this S3 service looks and writes in two steps")
    with ThreadPoolExecutor(12) as pool:
        won = list(pool.map(lambda one: store.create("race/1", b"%d" % one), range(24)))

    assert won.count(True) == 1
    assert store.read("race/1") == b"%d" % won.index(True)


def test_names_are_listed_by_what_they_begin_with(store: StateBackend) -> None:
    """Only what lies below is listed, and nothing once it was deleted; deleting may be repeated."""
    for name in ("list/a/1", "list/a/2", "list/b/1"):
        store.create(name, bytes(100_000))

    store.delete("list/a/2")
    store.delete("list/a/2")

    assert list(store.names("list/a/")) == ["list/a/1"]
    assert store.read("list/a/2") is None


def test_age_is_that_of_the_store(store: StateBackend) -> None:
    """An age grows with time; what is not there has none."""
    store.create("age/1", b"")
    time.sleep(1.1)

    assert 1 <= (store.age("age/1") or 0) < 60
    assert store.age("age/2") is None


def test_cloud_goes_from_one_operator_to_the_next(place: Place, tmp_path: Path) -> None:
    """Two machines share a cloud there; the second one at work is refused."""
    settings = {"GOVCLOUD_STORE": place.address}
    li, wang = Operator(tmp_path / "li", settings), Operator(tmp_path / "wang", settings)

    with closing(li), closing(wang):
        said = [li.work(east="one"), wang.work(west="two"), li.work()]
        with li.holding():
            refused = wang.work()

    assert said == ["", "", ""]
    assert li.state("west") == "two"
    assert "another command is at work" in refused


@pytest.mark.parametrize(
    "address", ["s3://govcloud/state?endpoint=http://127.0.0.1:{}", "postgresql://permits@127.0.0.1:{}/permits"]
)
def test_place_where_nobody_answers_is_silent(address: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """A dark server is one short reason, soon."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "operator")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "of a test")

    with pytest.raises(StoreSilent, match="does not answer"):
        open_state_backend(address.format(free_port()), os.environ).read("any")


@pytest.mark.parametrize(
    ("address", "says"),
    [
        ("postgresql://li:very-secret@127.0.0.1/city", "may hold no password"),
        ("postgresql://127.0.0.1/city?user=li&password=very-secret", "may hold no password"),
        ("s3://li:very-secret@bucket/state", "may hold no password"),
        ("s3://bucket/state", "which server has this bucket"),
        ("s3://bucket/state?endpoint=https://127.0.0.1:9&profile=none", "there are no keys"),
        ("ftp://127.0.0.1/state", "not the address of a store"),
        ("state", "not the address of a store"),
    ],
)
def test_address_that_cannot_be_used_is_refused(address: str, says: str, tmp_path: Path) -> None:
    """What is wrong is named before anything is asked, and a password is not repeated."""
    with pytest.raises(InputInvalid, match=says) as refused:
        open_state_backend(address, {"AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "none")})

    assert "very-secret" not in refused.value.say("en")
