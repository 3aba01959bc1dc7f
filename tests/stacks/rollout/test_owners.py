"""Whose an object is, by what is written into it."""

from __future__ import annotations

import pytest

from stacks.engine.provider import CloudObject
from stacks.engine.record import ResourceError
from stacks.rollout.owners import (
    OWNERSHIP_RULES,
    Ownership,
    OwnershipQuery,
    determine_ownership,
    parse_owner,
    select_owned_object,
)

PROJECT, NETWORK = "openstack:identity/project:Project", "openstack:networking/network:Network"
SERVER, IMAGE = "openstack:compute/instance:Instance", "openstack:images/image:Image"
ADDRESS = "openstack:networking/floatingIp:FloatingIp"
STACK = "quanzhou.donghai.health"
CASES = {
    "own": [
        (NETWORK, f"govcloud {STACK}", Ownership.OWN),
        (PROJECT, f"govcloud {STACK} (do not rename)", Ownership.OWN),
    ],
    "older": [
        (PROJECT, "govcloud quanzhou health", Ownership.LEGACY),
        (PROJECT, "govcloud quanzhou", Ownership.LEGACY),
    ],
    "others": [
        (NETWORK, "govcloud quanzhou.anxi.health", Ownership.FOREIGN),
        (NETWORK, "govcloud quanzhou2", Ownership.FOREIGN),
        (PROJECT, "govcloud xiamen health", Ownership.FOREIGN),
    ],
    "older-address": [(ADDRESS, "desk-1", Ownership.LEGACY)],
    "unmarked": [(NETWORK, "", Ownership.LEGACY)],
    "nobodys": [
        (PROJECT, "", Ownership.UNOWNED),
        (NETWORK, "of Wang", Ownership.UNOWNED),
        (ADDRESS, "desk-2", Ownership.UNOWNED),
    ],
}


@pytest.mark.parametrize("row", OWNERSHIP_RULES, ids=lambda row: row.id)
def test_claim_of_what_is_written_follows_its_row(row: object) -> None:
    """Each row decides its own cases and no other row does."""
    for type_, told, wanted in CASES[row.id]:
        decided = next(
            each for each in OWNERSHIP_RULES if each.matches(OwnershipQuery(type_, told.split(), STACK, "desk-1"))
        )
        assert (decided.id, determine_ownership(type_, told, STACK, "desk-1")) == (row.id, wanted), told


@pytest.mark.parametrize(
    ("told", "whose"),
    [(f"govcloud {STACK}", STACK), ("govcloud xiamen a", "xiamen"), ("of Wang", ""), ("govcloud ", "")],
)
def test_owner_in_a_description_is_named(told: str, whose: str) -> None:
    """The stack, or the cloud that an older version wrote; nothing where there is no mark."""
    assert parse_owner(told) == whose


def found(id_: str, **outputs: object) -> CloudObject:
    return CloudObject(id_, outputs)


OWN, OLDER = "govcloud quanzhou.donghai.health", ""


@pytest.mark.parametrize(
    ("type_", "there", "chosen"),
    [
        (NETWORK, [], None),
        (NETWORK, [found("a", description=OLDER)], "a"),
        (NETWORK, [found("a", description=OLDER), found("b", description=OWN)], "b"),
        (NETWORK, [found("a", description="of Wang"), found("b", description=OWN)], "b"),
        (PROJECT, [found("a", description="renamed by hand", tags=["quanzhou", "govcloud"])], "a"),
        (SERVER, [found("a", metadata={}, allMetadata={"govcloud": OWN})], "a"),
        (IMAGE, [found("a", metadata={}, properties={"govcloud": OWN}), found("b", properties={})], "a"),
        (ADDRESS, [found("a", description=f"{OWN} desk-2"), found("b", description=f"{OWN} desk-1")], "b"),
        (ADDRESS, [found("a", description="desk-2"), found("b", description="desk-1")], "b"),
        (ADDRESS, [found("a", description="desk-2")], None),
    ],
)
def test_choice_among_what_stands_follows_the_marks(type_: str, there: list[CloudObject], chosen: str | None) -> None:
    """Today's mark comes before an older one; others of the name do not hinder it."""
    one = select_owned_object(STACK, type_, "desk-1", there)
    assert (one and one.id) == chosen


@pytest.mark.parametrize(
    ("there", "words"),
    [
        ([found("a", description=OWN), found("b", description=OWN)], "several could be it: a, b; give the right one"),
        (
            [found("b", description=OLDER), found("a", description=OLDER)],
            "several could be it: a, b; give the right one",
        ),
        ([found("a", description="govcloud xiamen.a.b")], "a has its name and is of xiamen.a.b"),
        ([found("a", description="of Wang")], "a has its name and is of an unknown owner"),
    ],
)
def test_choice_that_is_unclear_is_refused(there: list[CloudObject], words: str) -> None:
    """The objects are named, with whose they are or how to tell them apart."""
    with pytest.raises(ResourceError, match=words):
        select_owned_object(STACK, NETWORK, "health-extranet", there)
