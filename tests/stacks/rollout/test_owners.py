"""Tests of determining an object's owner from its ownership mark."""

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
def test_ownership_is_decided_by_the_expected_rule(row: object) -> None:
    """Each rule is the first to match its own cases."""
    for type_, description, wanted in CASES[row.id]:
        decided = next(
            each
            for each in OWNERSHIP_RULES
            if each.matches(OwnershipQuery(type_, description.split(), STACK, "desk-1"))
        )
        assert (decided.id, determine_ownership(type_, description, STACK, "desk-1")) == (row.id, wanted), description


@pytest.mark.parametrize(
    ("description", "whose"),
    [(f"govcloud {STACK}", STACK), ("govcloud xiamen a", "xiamen"), ("of Wang", ""), ("govcloud ", "")],
)
def test_owner_is_parsed_from_a_description(description: str, whose: str) -> None:
    """The owner is a stack, a cloud for a legacy mark, or empty without a mark."""
    assert parse_owner(description) == whose


def cloud_object(id_: str, **outputs: object) -> CloudObject:
    return CloudObject(id_, outputs)


OWN, OLDER = "govcloud quanzhou.donghai.health", ""


@pytest.mark.parametrize(
    ("type_", "candidates", "chosen"),
    [
        (NETWORK, [], None),
        (NETWORK, [cloud_object("a", description=OLDER)], "a"),
        (NETWORK, [cloud_object("a", description=OLDER), cloud_object("b", description=OWN)], "b"),
        (NETWORK, [cloud_object("a", description="of Wang"), cloud_object("b", description=OWN)], "b"),
        (PROJECT, [cloud_object("a", description="renamed by hand", tags=["quanzhou", "govcloud"])], "a"),
        (SERVER, [cloud_object("a", metadata={}, allMetadata={"govcloud": OWN})], "a"),
        (IMAGE, [cloud_object("a", metadata={}, properties={"govcloud": OWN}), cloud_object("b", properties={})], "a"),
        (
            ADDRESS,
            [cloud_object("a", description=f"{OWN} desk-2"), cloud_object("b", description=f"{OWN} desk-1")],
            "b",
        ),
        (ADDRESS, [cloud_object("a", description="desk-2"), cloud_object("b", description="desk-1")], "b"),
        (ADDRESS, [cloud_object("a", description="desk-2")], None),
    ],
)
def test_existing_object_is_selected_by_its_mark(type_: str, candidates: list[CloudObject], chosen: str | None) -> None:
    """A current mark wins over a legacy one, and unrelated objects are ignored."""
    selected = select_owned_object(STACK, type_, "desk-1", candidates)
    assert (selected and selected.id) == chosen


@pytest.mark.parametrize(
    ("candidates", "pattern"),
    [
        (
            [cloud_object("a", description=OWN), cloud_object("b", description=OWN)],
            "a, b; .*govcloud quanzhou.donghai.health",
        ),
        (
            [cloud_object("b", description=OLDER), cloud_object("a", description=OLDER)],
            "a, b; .*govcloud quanzhou.donghai.health",
        ),
        ([cloud_object("a", description="govcloud xiamen.a.b")], "^a .* xiamen.a.b"),
        ([cloud_object("a", description="of Wang")], "^a .* unknown owner"),
    ],
)
def test_ambiguous_or_foreign_object_is_refused(candidates: list[CloudObject], pattern: str) -> None:
    """The error names the objects and their owner, or the mark to set."""
    with pytest.raises(ResourceError, match=pattern):
        select_owned_object(STACK, NETWORK, "health-extranet", candidates)
