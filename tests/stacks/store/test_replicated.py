"""A cloud shared at three places: one may be dark, and what is left of them can be read."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.stacks.store.operators import CLOUD, Operator

SITES = ("donghai", "anxi", "changle")


@pytest.fixture
def places(tmp_path: Path) -> list[Path]:
    for site in SITES:
        (tmp_path / site).mkdir()
    return [tmp_path / site for site in SITES]


@pytest.fixture
def operators(tmp_path: Path, places: list[Path]) -> Iterator[tuple[Operator, Operator]]:
    """Yield two operators who share at all three."""
    settings = {"GOVCLOUD_STORE": " ".join(f"file://{place}" for place in places)}
    with ExitStack() as stack:
        yield (
            stack.enter_context(closing(Operator(tmp_path / "li", settings))),
            stack.enter_context(closing(Operator(tmp_path / "wang", settings))),
        )


def dark(place: Path) -> None:
    place.rename(place.with_suffix(".dark"))


def back(place: Path) -> None:
    place.with_suffix(".dark").rename(place)


def contents(place: Path) -> set[str]:
    return {str(path.relative_to(place)) for path in place.rglob("*") if path.is_file()} - {"clock"}


def test_copy_that_is_dark_holds_nobody_up_and_gets_what_it_lacks(
    operators: tuple[Operator, Operator], places: list[Path]
) -> None:
    """Two of three are enough; after its return the third one alone has everything."""
    li, wang = operators
    li.work(east="one")
    dark(places[2])
    said = [li.work(east="two", west="new"), wang.work()]
    back(places[2])
    li.work()
    li.work(middle="last")
    alone = Operator(li.home.with_name("chen"), {"GOVCLOUD_STORE": f"file://{places[2]}"})

    alone.work()

    assert said == ["", ""]
    assert (wang.state("east"), wang.state("west")) == ("two", "new")
    assert (alone.state("east"), alone.state("west"), alone.state("middle")) == ("two", "new", "last")


def test_one_copy_of_three_is_read_and_changes_are_refused(
    operators: tuple[Operator, Operator], places: list[Path]
) -> None:
    """Both city sites are dark: who names the one that is left goes on, and the others get it when they are back."""
    li, wang = operators
    li.work(east="one")
    dark(places[0])
    dark(places[1])

    refused = wang.work(east="two")
    left = Operator(wang.home, {"GOVCLOUD_STORE": f"file://{places[2]}"})
    went = left.work(east="three")
    back(places[0])
    back(places[1])
    li.work()

    assert "1 of 3 copies answer, 2 are needed" in refused
    assert went == ""
    assert li.state("east") == "three"


def test_operators_at_work_at_three_places_keep_each_other_out(
    operators: tuple[Operator, Operator], places: list[Path]
) -> None:
    """The holder is named, also by those who do not see the place that the holder sees."""
    li, wang = operators
    li.work(east="one")

    with li.holding():
        dark(places[0])
        refused = wang.work(east="two")
        back(places[0])

    assert "another command is at work" in refused
    assert wang.work() == ""
    assert wang.state("east") == "one"
    assert contents(places[1]) == contents(places[2])
    assert any(CLOUD in name for name in contents(places[0]))
