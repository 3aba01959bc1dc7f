"""Tests of a state backend with three replicas, some of which are unavailable."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.stacks.store.operators import CLOUD, Operator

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

    assert outputs == ["", ""]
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
