"""One message per site and cause."""

from __future__ import annotations

import pytest

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.messages import deduplicate_errors


def of(kind: type[GovcloudError], where: str, what: str = "wrong") -> GovcloudError:
    return kind(Text(what, "有误"), where=where)


@pytest.mark.parametrize(
    ("failed", "told"),
    [
        pytest.param([("east", of(OutsideFailed, "east"))], ["east: wrong"], id="one"),
        pytest.param([("east", of(OutsideFailed, "east"))] * 2, ["east: wrong (2 stacks)"], id="stacks of a site"),
        pytest.param([("east", of(SiteUnreachable, "east"))] * 2, ["east: wrong"], id="a site that is away"),
        pytest.param(
            [(site, of(OutsideFailed, site)) for site in ("east", "west")], ["east: wrong", "west: wrong"], id="sites"
        ),
        pytest.param(
            [(site, of(InputInvalid, site)) for site in ("east", "west", "west")],
            ["east: wrong", "west: wrong (2 stacks)"],
            id="input at sites",
        ),
        pytest.param(
            [("east", of(InputInvalid, "a.raw")), ("west", of(InputInvalid, "a.raw")), ("east", of(InputInvalid, "b"))],
            ["a.raw: wrong", "b: wrong"],
            id="files",
        ),
    ],
)
def test_distinct_tells_each_cause_once_where_it_is(failed: list[tuple[str, GovcloudError]], told: list[str]) -> None:
    """Each keeps its kind, and so its exit code."""
    found = list(deduplicate_errors(failed))

    assert [error.say("en") for error in found] == told
    assert {type(error) for error in found} == {type(error) for _, error in failed}
