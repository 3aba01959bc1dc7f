"""Tests of two machines that share a cloud's state through a backend, one at a time."""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from stacks.store.version import StateVersion
from stacks.store.working_copy import RemoteChanges, WorkingCopy
from tests.stacks.store.operators import CLOUD, Operator, kill, read_until, send_line

Machine = Callable[..., Operator]


@pytest.fixture
def store(tmp_path: Path) -> Path:
    (tmp_path / "store").mkdir()
    return tmp_path / "store"


@pytest.fixture
def machine(tmp_path: Path, store: Path) -> Iterator[Machine]:
    """Yield a factory of operator machines."""
    with ExitStack() as stack:

        def create_machine(name: str, lease: float = 30, **environ: str) -> Operator:
            given = {"GOVCLOUD_STORE": f"file://{store}", **environ}
            return stack.enter_context(closing(Operator(tmp_path / name, given, lease)))

        yield create_machine


def test_changes_reach_the_other_operator(machine: Machine) -> None:
    """Changes are synchronized in both directions."""
    li, wang = machine("li"), machine("wang")

    li.work(east="one", west="two")
    wang.work(east="three")
    li.work()

    assert (li.state("east"), li.state("west")) == ("three", "two")


def test_backend_contains_no_plaintext(machine: Machine, store: Path) -> None:
    """Neither contents nor stack names are uploaded unencrypted."""
    machine("li").work(east="a word that nobody else knows")

    found = b"".join(path.read_bytes() + str(path).encode() for path in store.rglob("*") if path.is_file())

    assert b"nobody else" not in found
    assert b"east" not in found


def test_second_operator_is_refused_while_the_lease_is_held(machine: Machine) -> None:
    """The error names the holder's command and process."""
    li, wang = machine("li"), machine("wang")
    first = li.begin()
    read_until(first, "at work")

    output = wang.work(east="other")

    assert output.startswith("backend-lease-held")
    assert f"govcloud deploy (pid {first.pid}, " in output
    assert not wang.path("east").exists()


def test_lease_taken_during_the_download_is_respected(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of two commands that both found the lease free, only the first to write gets it."""
    fetch_changes, li, wang = WorkingCopy.fetch_changes, machine("li"), machine("wang")
    wang.work(east="one")

    def overtaken(copy: WorkingCopy, latest: StateVersion) -> RemoteChanges:
        read_until(li.begin(), "at work")
        return fetch_changes(copy, latest)

    monkeypatch.setattr(WorkingCopy, "fetch_changes", overtaken)

    output = wang.work(east="two")

    assert output.startswith("backend-lease-held")
    assert f"pid {li.started[0].pid}, " in output
    assert wang.state("east") == "one"


def test_lease_of_a_killed_command_expires(machine: Machine) -> None:
    """The next operator gets the uploaded state and a warning about the final changes."""
    li, wang = machine("li", lease=3), machine("wang", lease=3)
    first = li.begin()
    read_until(first, "at work")
    send_line(first, f"write states/{CLOUD}.east.json begun")
    send_line(first, "share")
    read_until(first, "done")
    read_until(first, "done")
    kill(first)
    refused = wang.work()
    while "backend-lease-held" in refused:
        refused = wang.work()

    assert f"pid {first.pid}, " in refused
    assert "govcloud drift" in refused
    assert wang.state("east") == "begun"


def test_same_machine_resumes_immediately_after_a_kill(machine: Machine) -> None:
    """The lease is recognized as its own, and unshared changes are kept."""
    li, wang = machine("li"), machine("wang")
    first = li.begin()
    read_until(first, "at work")
    kill(first)
    li.path("east").write_text("the last second")

    output = li.work(west="next")
    wang.work()

    assert output == ""
    assert (wang.state("east"), wang.state("west")) == ("the last second", "next")


def test_conflict_keeps_the_remote_file_and_backs_up_the_local_one(machine: Machine) -> None:
    """Stacks that changed on only one side are merged."""
    li, wang = machine("li"), machine("wang")
    li.work(east="one")
    wang.work(east="two")
    li.path("east").write_text("mine")
    li.path("west").write_text("new")

    output = li.work()

    assert f"states/{CLOUD}.east.json" in output
    assert str(li.folder / "replaced") in output
    assert (li.state("east"), li.state("west")) == ("two", "new")
    assert [path.read_text() for path in (li.folder / "replaced").rglob("*.json")] == ["mine"]


def test_unavailable_backend_is_refused_unless_local_mode_is_set(machine: Machine, store: Path) -> None:
    """Changes made with GOVCLOUD_STORE=local are uploaded later."""
    li, wang = machine("li"), machine("wang")
    li.work(east="one")
    store.rename(store.with_name("away"))

    refused, alone = li.work(east="two"), machine("li", GOVCLOUD_STORE="local").work(east="three")
    store.with_name("away").rename(store)
    li.work()
    wang.work()

    assert "backend-lock-unavailable" in refused
    assert alone == ""
    assert wang.state("east") == "three"


def test_backend_outage_during_a_command_loses_nothing(machine: Machine, store: Path) -> None:
    """The command warns once and stops at lease expiry, and the next one uploads."""
    li, wang = machine("li", lease=2), machine("wang", lease=2)
    first = li.begin()
    read_until(first, "at work")
    store.rename(store.with_name("away"))
    store.write_text("no folder")
    send_line(first, f"write states/{CLOUD}.east.json later")
    send_line(first, "stopped")
    output = read_until(first, "stopped") + first.communicate(timeout=60)[0]
    store.unlink()
    store.with_name("away").rename(store)

    li.work()
    wang.work()

    assert output.count("saved locally") == 1
    assert "stopped True" in output
    assert "only on this machine" in output
    assert wang.state("east") == "later"


def test_wrong_passphrase_is_refused(machine: Machine) -> None:
    """An operator without the right passphrase can neither read nor write."""
    machine("li").work(east="one")

    output = machine("wang", PULUMI_CONFIG_PASSPHRASE="another").work(east="two")

    assert "stack-passphrase-wrong" in output


def test_machine_without_a_passphrase_does_not_generate_one(machine: Machine) -> None:
    """A new key could not decrypt the shared state."""
    machine("li").work(east="one")
    wang = machine("wang", PULUMI_CONFIG_PASSPHRASE="")

    output = wang.work()

    assert "passphrase-missing" in output
    assert not (wang.home / "passphrase").exists()


def test_corrupt_backend_leaves_local_state_unchanged(machine: Machine, store: Path) -> None:
    """A modified object is detected and reported."""
    li = machine("li")
    li.work(east="one")
    newest = max((store / "versions" / CLOUD).iterdir())
    newest.write_bytes(newest.read_bytes()[:-1] + b"?")

    output = li.work()

    assert "backend-object-corrupt" in output
    assert li.state("east") == "one"


def test_existing_local_state_is_uploaded(machine: Machine) -> None:
    """A state directory that was never shared is uploaded as it is."""
    li, wang = machine("li", GOVCLOUD_STORE=""), machine("wang")
    li.work(east="one")
    assert not (li.folder / "shared.json").exists()

    machine("li").work()
    wang.work()

    assert wang.state("east") == "one"
    assert os.environ.get("GOVCLOUD_STORE") is None
