"""Determines the owner of an OpenStack object from its mark, `govcloud <stack>`, or from a legacy mark."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from stacks.engine.provider import Found
from stacks.engine.record import Broken
from stacks.names import PROJECT as MARK
from stacks.names import owner_mark

ALWAYS_MARKED = frozenset(
    {"openstack:identity/project:Project", "openstack:identity/groupV3:GroupV3", "openstack:identity/user:User"}
)
"""The types that every govcloud version marks. An unmarked object of such a type is not ours."""
FLOATING_ADDRESS = "openstack:networking/floatingIp:FloatingIp"
"""A floating IP has no name. Its description ends with its server's name; a legacy one holds only that name."""


class Claim(StrEnum):
    """Who owns an object, from the point of view of one stack."""

    OWN = "own"
    OLDER = "older"
    """Created by an earlier govcloud version. The next deploy adds the current mark in place."""
    OTHERS = "others"
    NOBODYS = "nobody's"

    @property
    def is_ours(self) -> bool:
        return self in {Claim.OWN, Claim.OLDER}


@dataclass(frozen=True)
class Question:
    """The input of an ownership check: an object's mark split into words, and the stack resource it may belong to."""

    type: str
    told: Sequence[str]
    stack: str
    name: str = ""

    @property
    def cloud(self) -> str:
        return self.stack.partition(".")[0]


@dataclass(frozen=True)
class Row:
    """A rule that determines ownership. The first matching rule applies; `id` and `reason` identify it in tests."""

    id: str
    reason: str
    claim: Claim
    holds: Callable[[Question], bool]


ROWS = (
    Row("own", "its mark names the stack", Claim.OWN, lambda q: q.told[:2] == [MARK, q.stack]),
    Row("older", "a legacy mark names the cloud", Claim.OLDER, lambda q: q.told[:2] == [MARK, q.cloud]),
    Row("others", "its mark names another owner", Claim.OTHERS, lambda q: q.told[:1] == [MARK] and len(q.told) > 1),
    Row(
        "older-address",
        "a legacy floating IP is described by its server's name",
        Claim.OLDER,
        lambda q: q.type == FLOATING_ADDRESS and q.told == [q.name],
    ),
    Row(
        "unmarked",
        "earlier versions did not mark this type",
        Claim.OLDER,
        lambda q: not q.told and q.type not in ALWAYS_MARKED,
    ),
    Row("nobodys", "it has no ownership mark", Claim.NOBODYS, lambda _: True),
)


def claim(type_: str, told: str, stack: str, name: str = "") -> Claim:
    """Return who owns an object with this type and mark, from the point of view of the stack that would create it."""
    question = Question(type_, told.split(), stack, name)
    return next(row.claim for row in ROWS if row.holds(question))


def owner(told: str) -> str:
    """Return the stack or cloud that a mark names, or "" if the text is not a mark."""
    mark, _, whose = told.partition(" ")
    return whose.split()[0] if mark == MARK and whose.strip() else ""


def told_by(shown: Mapping[str, Any]) -> str:
    """Return an object's ownership mark from its metadata or description, or from its tags if both were edited."""
    description, tags = str(shown.get("description") or ""), shown.get("tags") or ()
    maps = (shown.get(key) for key in ("allMetadata", "metadata", "properties"))
    marks = [str(held[MARK]) for held in maps if isinstance(held, Mapping) and held.get(MARK)]
    if not marks and not owner(description) and MARK in tags:
        marks = [" ".join([MARK, *(tag for tag in tags if tag != MARK)])]
    return next(iter(marks), description)


def choose(stack: str, type_: str, name: str, found: Sequence[Found]) -> Found | None:
    """Return the object in `found` that belongs to the stack's resource, or None if nothing was found.

    A current mark takes precedence over a legacy one. Raises Broken if several match or all belong to other owners.
    """
    if type_ == FLOATING_ADDRESS:
        found = [one for one in found if told_by(one.outputs).split()[-1:] == [name]]
    claims = [(claim(type_, told_by(one.outputs), stack, name), one) for one in found]
    ours = [one for held, one in claims if held is Claim.OWN] or [one for held, one in claims if held is Claim.OLDER]
    if len(ours) > 1:
        ids = ", ".join(sorted(one.id for one in ours))
        raise Broken(f"several objects match: {ids}; set the description of the right one to '{owner_mark(stack)}'")
    if found and not ours:
        whose = owner(told_by(found[0].outputs))
        raise Broken(f"{found[0].id} has the same name but belongs to {whose or 'an unknown owner'}")
    return ours[0] if ours else None
