"""Tests that only an approvers list signed by the supervising party is trusted."""

import pytest

from dr_drills.evidence.approvals.approvers_file import get_signed_approvers_digest, load_approvers
from govcloud.errors import GateRefused
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.approvals.conftest import (
    CHEN,
    OFFICE,
    QUANZHOU,
    VALID_UNTIL,
    SupervisedCloud,
    read_public_key,
)
from topology.load import load_cloud


def test_approver_on_the_signed_list_is_accepted(city: SupervisedCloud) -> None:
    """The run records the signing party and the list itself."""
    city.sign(city.line(CHEN))
    recorded = city.approved().document()["approvers"]

    assert (recorded["party"], recorded["list"]) == (OFFICE, city.line(CHEN))
    assert recorded["sha256"] == get_signed_approvers_digest(city.path, city.cloud, city.path.parent)


def test_approver_added_by_the_operator_is_refused(city: SupervisedCloud) -> None:
    """Neither a list changed after signing nor an unsigned list is accepted."""
    city.sign(city.line(CHEN))
    with city.file.open("a", encoding="utf-8") as file:
        file.write(city.line("li.na@digital-office"))

    with raises_code(GateRefused, "approvers-list-unsigned", match=r"li.na@digital-office .* differs .*digital-office"):
        city.approved("li.na@digital-office")
    assert not get_signed_approvers_digest(city.path, city.cloud, city.path.parent)
    city.file.with_suffix(".approvers.sig").unlink()
    with raises_code(GateRefused, "approvers-list-unsigned", match="not signed"):
        city.approved()


@pytest.mark.parametrize(("by", "cloud", "detail"), [("lin.wei", "quanzhou", "SHA256:"), (OFFICE, "x", "differs")])
def test_list_signed_by_the_operator_or_for_another_cloud_is_refused(
    by: str, cloud: str, detail: str, city: SupervisedCloud
) -> None:
    """Both the signing key and the signature's namespace are checked."""
    city.sign(city.line(CHEN), by=by, cloud=cloud)

    with raises_code(GateRefused, "approvers-list-unsigned", match=detail):
        city.approved()


@pytest.mark.parametrize(
    ("who", "until", "detail"),
    [
        (CHEN, 'valid-before="20200101Z"', "2020-01-01"),
        (CHEN, "", "valid-before"),
        ("wang.fang@cloud-provider", VALID_UNTIL, "NAME@PARTY"),
        ("wang.fang", VALID_UNTIL, "NAME@PARTY"),
    ],
)
def test_approver_who_is_expired_or_of_the_operating_party_is_refused(
    who: str, until: str, detail: str, city: SupervisedCloud
) -> None:
    """This holds even if the supervising party signed the list."""
    city.sign(city.line(who, until))

    with raises_code(GateRefused, "approver-not-authorized", match=detail):
        city.approved(who)


def test_unsigned_list_is_accepted_if_the_topology_names_no_key(city: SupervisedCloud) -> None:
    """A note says that the list is unsigned."""
    city.file.write_text(f"chen.jing {read_public_key(city.keys('chen.jing'))}", encoding="utf-8")
    unnamed = SupervisedCloud(city.path, load_cloud(QUANZHOU), city.keys)

    assert unnamed.approved("chen.jing").approvers["party"] == ""
    approvers = load_approvers(city.path, unnamed.cloud, city.path.parent, "chen.jing")
    assert "#who-may-approve" in approvers.trust_note.en
    assert not get_signed_approvers_digest(city.path, unnamed.cloud, city.path.parent)
