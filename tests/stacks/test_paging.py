"""Tests of reading OpenStack listings page by page."""

from typing import Any

import pytest

from govcloud.errors import OutsideFailed
from stacks.paging import Query, list_all_pages

LINK = "http://elsewhere.invalid/v2/things?marker=a&fields=id&fields=name"


@pytest.mark.parametrize(
    "link",
    [
        {"things_links": [{"rel": "previous", "href": "?marker=z"}, {"rel": "next", "href": LINK}]},
        {"links": {"next": LINK}},
        {"next": LINK.removeprefix("http://elsewhere.invalid")},
    ],
)
def test_next_page_is_requested_with_the_links_query(link: dict[str, Any]) -> None:
    """Each service's link format is understood, and the caller's filter stays in force."""
    pages, queries = [{"things": ["a"], **link}, {"things": ["b"], "links": {"next": None}}], []

    def get_page(query: Query) -> Any:
        queries.append(query)
        return pages.pop(0)

    assert list(list_all_pages(get_page, "things", {"shared": "true"})) == ["a", "b"]
    assert queries == [{"shared": "true"}, {"shared": "true", "marker": ["a"], "fields": ["id", "name"]}]


def test_listing_that_repeats_a_page_is_an_error() -> None:
    """A proxy that drops the query returns the first page for ever."""
    with pytest.raises(OutsideFailed) as caught:
        list(list_all_pages(lambda _: {"things": ["a"], "next": LINK}, "things"))
    assert caught.value.code == "site-listing-endless"
