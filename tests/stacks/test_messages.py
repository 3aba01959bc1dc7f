"""Tests of reporting one error per site and cause."""

import pytest

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.messages import deduplicate_errors


def make_error(kind: type[GovcloudError], where: str, what: str = "wrong") -> GovcloudError:
    return kind(Text(what, "有误"), where=where)


@pytest.mark.parametrize(
    ("failed", "expected"),
    [
        pytest.param([("east", make_error(OutsideFailed, "east"))], ["east: wrong"], id="one"),
        pytest.param(
            [("east", make_error(OutsideFailed, "east"))] * 2, ["east: wrong (2 stacks)"], id="stacks of a site"
        ),
        pytest.param([("east", make_error(SiteUnreachable, "east"))] * 2, ["east: wrong"], id="an unreachable site"),
        pytest.param(
            [(site, make_error(OutsideFailed, site)) for site in ("east", "west")],
            ["east: wrong", "west: wrong"],
            id="sites",
        ),
        pytest.param(
            [(site, make_error(InputInvalid, site)) for site in ("east", "west", "west")],
            ["east: wrong", "west: wrong (2 stacks)"],
            id="input at sites",
        ),
        pytest.param(
            [
                ("east", make_error(InputInvalid, "a.raw")),
                ("west", make_error(InputInvalid, "a.raw")),
                ("east", make_error(InputInvalid, "b")),
            ],
            ["a.raw: wrong", "b: wrong"],
            id="files",
        ),
    ],
)
def test_errors_are_deduplicated_by_cause_and_location(
    failed: list[tuple[str, GovcloudError]], expected: list[str]
) -> None:
    """Each error keeps its class, and therefore its exit code."""
    found = list(deduplicate_errors(failed))

    assert [error.say("en") for error in found] == expected
    assert {type(error) for error in found} == {type(error) for _, error in failed}
