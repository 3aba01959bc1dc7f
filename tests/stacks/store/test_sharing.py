"""Two machines share a cloud through a store: what one does the other has, and they never work at once."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from stacks.store.history import StateVersion
from stacks.store.lease import RemoteChanges, WorkingCopy
from tests.stacks.store.operators import CLOUD, Operator, kill, say, until

Machine = Callable[..., Operator]


@pytest.fixture
def store(tmp_path: Path) -> Path:
    (tmp_path / "store").mkdir()
    return tmp_path / "store"


@pytest.fixture
def machine(tmp_path: Path, store: Path) -> Iterator[Machine]:
    """Return what makes the machine of one more operator."""
    with ExitStack() as stack:

        def made(name: str, lease: float = 30, **environ: str) -> Operator:
            given = {"GOVCLOUD_STORE": f"file://{store}", **environ}
            return stack.enter_context(closing(Operator(tmp_path / name, given, lease)))

        yield made


def test_change_by_one_is_there_for_the_other(machine: Machine) -> None:
    """What one operator built the next one has, and back again."""
    li, wang = machine("li"), machine("wang")

    li.work(east="one", west="two")
    wang.work(east="three")
    li.work()

    assert (li.state("east"), li.state("west")) == ("three", "two")


def test_store_holds_nothing_that_can_be_read(machine: Machine, store: Path) -> None:
    """Neither contents nor names of stacks leave a machine in clear."""
    machine("li").work(east="a word that nobody else knows")

    found = b"".join(path.read_bytes() + str(path).encode() for path in store.rglob("*") if path.is_file())

    assert b"nobody else" not in found
    assert b"east" not in found


def test_second_operator_is_refused_while_the_first_is_at_work(machine: Machine) -> None:
    """The holder's command, machine and person are named."""
    li, wang = machine("li"), machine("wang")
    first = li.begin()
    until(first, "at work")

    said = wang.work(east="other")

    assert f"another command is at work on this cloud: govcloud deploy (pid {first.pid}, " in said
    assert not wang.path("east").exists()


def test_one_of_two_that_a_store_let_in_at_once_goes_back(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    """Some stores look and write in two steps: the word that stands there a moment later counts."""
    news, wang = WorkingCopy.fetch_changes, machine("wang")
    wang.work(east="one")

    def overtaken(copy: WorkingCopy, last: StateVersion) -> RemoteChanges:
        number = max(copy.history.numbers())
        copy.history.prune([number])
        copy.history.add(StateVersion(number, last.files, "govcloud deploy of Li", "turn", "seat"))
        return news(copy, last)

    monkeypatch.setattr(WorkingCopy, "fetch_changes", overtaken)

    said = wang.work(east="two")

    assert "another command is at work on this cloud: govcloud deploy of Li" in said
    assert wang.state("east") == "one"


def test_place_of_a_killed_command_is_free_after_its_lease(machine: Machine) -> None:
    """What it had shared is there, and the next operator is told that its last seconds may be missing."""
    li, wang = machine("li", lease=3), machine("wang", lease=3)
    first = li.begin()
    until(first, "at work")
    say(first, f"write states/{CLOUD}.east.json begun")
    say(first, "share")
    until(first, "done")
    until(first, "done")
    kill(first)
    refused = wang.work()
    while "at work on this cloud" in refused:
        refused = wang.work()

    assert "last heard of" in refused
    assert wang.state("east") == "begun"


def test_command_after_a_kill_on_the_same_machine_goes_on_at_once(machine: Machine) -> None:
    """The kernel has freed the lock here, and what was not shared yet is not lost."""
    li, wang = machine("li"), machine("wang")
    first = li.begin()
    until(first, "at work")
    kill(first)
    li.path("east").write_text("the last second")

    said = li.work(west="next")
    wang.work()

    assert said == ""
    assert (wang.state("east"), wang.state("west")) == ("the last second", "next")


def test_changes_on_both_sides_keep_theirs_and_set_ours_aside(machine: Machine) -> None:
    """A stack that both changed is as the store has it; the other version is kept beside, other stacks are merged."""
    li, wang = machine("li"), machine("wang")
    li.work(east="one")
    wang.work(east="two")
    li.path("east").write_text("mine")
    li.path("west").write_text("new")

    said = li.work()

    assert "changed here and by others" in said
    assert (li.state("east"), li.state("west")) == ("two", "new")
    assert [path.read_text() for path in (li.folder / "replaced").rglob("*.json")] == ["mine"]


def test_store_that_is_gone_is_one_refusal_and_the_next_command_goes_on(machine: Machine, store: Path) -> None:
    """Nothing is begun while nobody can tell who else is at work; a person may say that it is nobody."""
    li, wang = machine("li"), machine("wang")
    li.work(east="one")
    store.rename(store.with_name("away"))

    refused, alone = li.work(east="two"), machine("li", GOVCLOUD_STORE="local").work(east="three")
    store.with_name("away").rename(store)
    li.work()
    wang.work()

    assert "others may be at work" in refused
    assert alone == ""
    assert wang.state("east") == "three"


def test_store_that_goes_dark_amid_work_loses_nothing(machine: Machine, store: Path) -> None:
    """The command goes on and says so once; new work ends when others could take over; the next one gives all."""
    li, wang = machine("li", lease=2), machine("wang", lease=2)
    first = li.begin()
    until(first, "at work")
    store.rename(store.with_name("away"))
    store.write_text("no folder")
    say(first, f"write states/{CLOUD}.east.json later")
    say(first, "stopped")
    said = until(first, "stopped") + first.communicate(timeout=60)[0]
    store.unlink()
    store.with_name("away").rename(store)

    li.work()
    wang.work()

    assert said.count("going on, what changes is kept here") == 1
    assert "stopped True" in said
    assert "the last changes are on this machine only" in said
    assert wang.state("east") == "later"


def test_store_set_back_gets_what_is_here(machine: Machine, store: Path) -> None:
    """A store restored from an old copy takes nothing away."""
    li, wang = machine("li"), machine("wang")
    li.work(east="one")
    shutil.copytree(store, store.with_name("copy"))
    li.work(east="two")
    li.work(east="three")
    shutil.rmtree(store)
    store.with_name("copy").rename(store)

    said = li.work()
    wang.work()

    assert "the store is older" in said
    assert wang.state("east") == "three"


def test_other_passphrase_is_refused(machine: Machine) -> None:
    """Who does not know the passphrase neither reads nor writes."""
    machine("li").work(east="one")

    said = machine("wang", PULUMI_CONFIG_PASSPHRASE="another").work(east="two")

    assert "the passphrase does not open this state" in said


def test_machine_without_passphrase_makes_none(machine: Machine) -> None:
    """A key made anew would open nothing: the one of the others has to be brought."""
    machine("li").work(east="one")
    wang = machine("wang", PULUMI_CONFIG_PASSPHRASE="")

    said = wang.work()

    assert "the passphrase that seals this cloud's state is not here" in said
    assert not (wang.home / "passphrase").exists()


def test_damaged_store_changes_nothing_here(machine: Machine, store: Path) -> None:
    """What was altered outside is noticed and named."""
    li = machine("li")
    li.work(east="one")
    newest = max((store / "versions" / CLOUD).iterdir())
    newest.write_bytes(newest.read_bytes()[:-1] + b"?")

    said = li.work()

    assert "is not what was put there" in said
    assert li.state("east") == "one"


def test_home_of_before_is_taken_over(machine: Machine) -> None:
    """A folder that was never shared goes to the store as it is."""
    li, wang = machine("li", GOVCLOUD_STORE=""), machine("wang")
    li.work(east="one")
    assert not (li.folder / "shared.json").exists()

    machine("li").work()
    wang.work()

    assert wang.state("east") == "one"
    assert os.environ.get("GOVCLOUD_STORE") is None
