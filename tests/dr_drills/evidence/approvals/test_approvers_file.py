"""A list of approvers that the supervising party signed with a real key, and everything that is not one."""

from __future__ import annotations

import pytest

from dr_drills.evidence.approvals.approvers_file import get_signed_approvers_digest, load_approvers
from govcloud.errors import GateRefused
from tests.dr_drills.evidence.approvals.conftest import CHEN, DAY, OFFICE, QUANZHOU, City, public
from topology.load import load_cloud


def test_approver_whom_the_supervising_party_listed_counts(city: City) -> None:
    """The run keeps who vouches for him, and the list with its signature."""
    city.sign(city.line(CHEN))
    kept = city.approved().document()["approvers"]

    assert (kept["party"], kept["list"]) == (OFFICE, city.line(CHEN))
    assert kept["sha256"] == get_signed_approvers_digest(city.path, city.cloud, city.path.parent)


def test_approver_whom_the_operator_added_is_refused_by_name(city: City) -> None:
    """A fresh key on a further line counts for nobody, nor does a list without a signature."""
    city.sign(city.line(CHEN))
    with city.file.open("a", encoding="utf-8") as file:
        file.write(city.line("li.na@digital-office"))

    with pytest.raises(GateRefused, match=r"li.na@digital-office may not approve: .* not the one that digital-office"):
        city.approved("li.na@digital-office")
    assert not get_signed_approvers_digest(city.path, city.cloud, city.path.parent)
    city.file.with_suffix(".approvers.sig").unlink()
    with pytest.raises(GateRefused, match="digital-office has not signed"):
        city.approved()


@pytest.mark.parametrize(("by", "cloud", "why"), [("lin.wei", "quanzhou", "signed the list"), (OFFICE, "x", "not the")])
def test_list_signed_by_the_operator_or_for_another_cloud_is_refused(by: str, cloud: str, why: str, city: City) -> None:
    """Whose signature it is counts, and what it was given for."""
    city.sign(city.line(CHEN), by=by, cloud=cloud)

    with pytest.raises(GateRefused, match=why):
        city.approved()


@pytest.mark.parametrize(
    ("who", "until", "why"),
    [
        (CHEN, 'valid-before="20200101Z"', "counted until 2020-01-01"),
        (CHEN, "", "without a last day"),
        ("wang.fang@cloud-provider", DAY, "no party that supervises or uses"),
        ("wang.fang", DAY, "no party that supervises or uses"),
    ],
)
def test_approver_who_is_expired_or_of_the_operating_party_is_refused(
    who: str, until: str, why: str, city: City
) -> None:
    """Also where the supervising party signed it."""
    city.sign(city.line(who, until))

    with pytest.raises(GateRefused, match=why):
        city.approved(who)


def test_list_where_the_topology_names_no_key_counts_as_before(city: City) -> None:
    """An unsigned file of plain names goes on working, and its worth is told."""
    city.file.write_text(f"chen.jing {public(city.keys('chen.jing'))}", encoding="utf-8")
    unnamed = City(city.path, load_cloud(QUANZHOU), city.keys)

    assert unnamed.approved("chen.jing").approvers["party"] == ""
    found = load_approvers(city.path, unnamed.cloud, city.path.parent, "chen.jing")
    assert "nobody vouches" in found.trust_note.en
    assert not get_signed_approvers_digest(city.path, unnamed.cloud, city.path.parent)
