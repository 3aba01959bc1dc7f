"""Tests of a state backend with three replicas, some of which are unavailable."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from stacks.store.sharing import pull_state
from tests.stacks.store.operators import CLOUD, Operator, read_tree

pytestmark = pytest.mark.usefixtures("fast_backend")
SITES = ("donghai", "anxi", "changle")


@pytest.fixture
def replicas(tmp_path: Path) -> list[Path]:
    for site in SITES:
        (tmp_path / site).mkdir()
    return [tmp_path / site for site in SITES]


@pytest.fixture
def operators(tmp_path: Path, replicas: list[Path]) -> Iterator[tuple[Operator, Operator]]:
    """Yield two operators who use all three replicas."""
    settings = {"GOVCLOUD_STORE": " ".join(f"file://{replica}" for replica in replicas)}
    with ExitStack() as stack:
        yield (
            stack.enter_context(closing(Operator(tmp_path / "li", settings))),
            stack.enter_context(closing(Operator(tmp_path / "wang", settings))),
        )


def take_offline(replica: Path) -> None:
    replica.rename(replica.with_suffix(".dark"))


def bring_online(replica: Path) -> None:
    replica.with_suffix(".dark").rename(replica)


def contents(replica: Path) -> set[str]:
    return {str(path.relative_to(replica)) for path in replica.rglob("*") if path.is_file()} - {"clock"}


def test_unavailable_replica_is_tolerated_and_repaired(
    operators: tuple[Operator, Operator], replicas: list[Path]
) -> None:
    """Two replicas are enough, and the third catches up when it returns."""
    li, wang = operators
    li.work(east="one")
    take_offline(replicas[2])
    outputs = [li.work(east="two", west="new"), wang.work()]
    bring_online(replicas[2])
    li.work()
    li.work(middle="last")
    alone = Operator(li.home.with_name("chen"), {"GOVCLOUD_STORE": f"file://{replicas[2]}"})

    alone.work()

    assert [output.count(f"file://{replicas[2]}") for output in outputs] == [1, 1]
    assert (wang.state("east"), wang.state("west")) == ("two", "new")
    assert (alone.state("east"), alone.state("west"), alone.state("middle")) == ("two", "new", "last")


def test_writes_without_a_majority_are_refused(operators: tuple[Operator, Operator], replicas: list[Path]) -> None:
    """An operator can continue with the last replica by naming only that one."""
    li, wang = operators
    li.work(east="one")
    take_offline(replicas[0])
    take_offline(replicas[1])

    refused = wang.work(east="two")
    left = Operator(wang.home, {"GOVCLOUD_STORE": f"file://{replicas[2]}"})
    output = left.work(east="three")
    bring_online(replicas[0])
    bring_online(replicas[1])
    li.work()

    assert "backend-lock-unavailable" in refused
    assert "1 of 3" in refused
    assert output == ""
    assert li.state("east") == "three"


def test_lease_excludes_others_while_a_replica_is_unavailable(
    operators: tuple[Operator, Operator], replicas: list[Path]
) -> None:
    """The lease is seen by an operator who reaches only two of the replicas."""
    li, wang = operators
    li.work(east="one")

    with li.holding():
        take_offline(replicas[0])
        refused = wang.work(east="two")
        bring_online(replicas[0])

    assert "backend-lease-held" in refused
    assert wang.work() == ""
    assert wang.state("east") == "one"
    assert contents(replicas[1]) == contents(replicas[2])
    assert any(CLOUD in name for name in contents(replicas[0]))


def empty(replica: Path) -> None:
    shutil.rmtree(replica)
    replica.mkdir()


def replace_with_another_backend(replica: Path) -> None:
    empty(replica)
    stranger = Operator(replica.with_name("stranger"), {}).using(replica)
    for count in range(3):
        stranger.work(east=f"of a stranger {count}")


def overwrite(pattern: str) -> Callable[[Path], None]:
    def damage(replica: Path) -> None:
        for path in replica.glob(pattern):
            path.write_bytes(b"<html>")

    return damage


def add_bogus_version(replica: Path) -> None:
    (replica / "versions" / CLOUD / "000000009999").write_bytes(b"")


def replace_with_file(replica: Path) -> None:
    shutil.rmtree(replica / "versions")
    (replica / "versions").write_text("no folder")


FAULTS = {
    "offline": take_offline,
    "empty": empty,
    "another backend": replace_with_another_backend,
    "corrupt key": overwrite("keys/*"),
    "corrupt versions": overwrite("versions/*/*"),
    "corrupt contents": overwrite("contents/*/*"),
    "missing contents": lambda replica: shutil.rmtree(replica / "contents"),
    "bogus version": add_bogus_version,
    "input and output errors": replace_with_file,
}


@pytest.mark.parametrize("fault", FAULTS)
def test_one_broken_replica_blocks_neither_join_nor_recover(
    fault: str, operators: tuple[Operator, Operator], replicas: list[Path]
) -> None:
    """A new machine gets the current state, and its recovery is shared through the other two replicas."""
    li, wang = operators
    li.work(east="one")
    FAULTS[fault](replicas[0])

    joined = wang.run(lambda home, note: pull_state(home, wang.environ["GOVCLOUD_STORE"], note))
    assert (joined, wang.states()) == ("", {"east": "one"})
    wang.recover(west="recovered")
    li.work()

    assert li.states() == {"east": "one", "west": "recovered"}


def test_empty_replica_is_filled_only_on_request(operators: tuple[Operator, Operator], replicas: list[Path]) -> None:
    """It may be a mount point, so it gets no data and no vote until an operator runs `state sync`."""
    li, wang = operators
    li.work(east="one")
    empty(replicas[0])

    warning = li.work(east="two")
    take_offline(replicas[1])
    refused = li.work(east="three")
    bring_online(replicas[1])
    assert read_tree(replicas[0]) == {}

    assert "govcloud state sync" in warning
    assert refused.startswith("backend-state-missing")
    assert [li.sync(), li.work(), wang.using(replicas[0]).work()] == ["", "", ""]
    assert wang.states() == {"east": "two"}


def test_replicas_used_separately_are_merged_on_request(
    operators: tuple[Operator, Operator], replicas: list[Path]
) -> None:
    """Neither the majority nor the higher counter wins. A recovery is not blocked in the meantime."""
    li, wang = operators
    li.work(east="one")
    wang.using(replicas[2]).work(west="at the DR site")
    for count in range(3):
        li.using(*replicas[:2]).work(east=f"in the city {count}")
    alone = read_tree(replicas[2])

    assert [operator.work().partition(":")[0] for operator in operators] == ["backend-diverged"] * 2
    assert "state sync" in li.recover(middle="recovered")
    assert read_tree(replicas[2]) == alone
    assert [li.sync(), wang.work()] == ["", ""]
    assert li.states() == wang.states() == {"east": "in the city 2", "west": "at the DR site", "middle": "recovered"}


def test_two_addresses_of_one_folder_are_refused(operators: tuple[Operator, Operator], replicas: list[Path]) -> None:
    """They would form a majority that is lost with one disk."""
    replicas[1].rmdir()
    replicas[1].symlink_to(replicas[0])

    assert operators[0].work(east="one").startswith("backend-replicas-identical")
    assert operators[0].states() == {}


def test_new_backend_is_not_set_up_while_a_replica_is_unreachable(
    operators: tuple[Operator, Operator], replicas: list[Path]
) -> None:
    """The unreachable replica might hold the cloud's real history."""
    take_offline(replicas[2])

    assert operators[0].work(east="one").startswith("backend-lock-unavailable")
    assert read_tree(replicas[0]) == read_tree(replicas[1]) == {}
