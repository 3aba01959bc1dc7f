"""Determines which stack owns an OpenStack object from its ownership mark: `govcloud <stack>`, or an older format."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from stacks.engine.provider import CloudObject
from stacks.engine.record import ResourceError
from stacks.names import PROJECT as MARK
from stacks.names import owner_mark

ALWAYS_MARKED = frozenset(
    {"openstack:identity/project:Project", "openstack:identity/groupV3:GroupV3", "openstack:identity/user:User"}
)
"""The resource types that every govcloud version labels with their owner, so an unlabelled one is not govcloud's."""
FLOATING_ADDRESS = "openstack:networking/floatingIp:FloatingIp"
"""The Pulumi type of a floating IP, which has no name and is identified by the server name in its description."""


class Ownership(StrEnum):
    """Whether an OpenStack object belongs to a given stack, to another stack or cloud, or to no known owner."""

    OWN = "own"
    LEGACY = "older"
    """Created by an earlier govcloud version. The next deploy updates the object's ownership mark in place."""
    FOREIGN = "others"
    UNOWNED = "nobody's"

    @property
    def is_ours(self) -> bool:
        return self in {Ownership.OWN, Ownership.LEGACY}


@dataclass(frozen=True)
class OwnershipQuery:
    """The input of an ownership check: the words of an object's owner label, and the resource it may belong to."""

    type: str
    mark_words: Sequence[str]
    stack: str
    name: str = ""

    @property
    def cloud(self) -> str:
        return self.stack.partition(".")[0]


@dataclass(frozen=True)
class OwnershipRule:
    """A rule that decides who owns an OpenStack object. The first matching rule applies.

    `id` and `reason` identify the rule in tests.
    """

    id: str
    reason: str
    claim: Ownership
    matches: Callable[[OwnershipQuery], bool]


OWNERSHIP_RULES = (
    OwnershipRule("own", "its mark names the stack", Ownership.OWN, lambda q: q.mark_words[:2] == [MARK, q.stack]),
    OwnershipRule(
        "older", "a legacy mark names the cloud", Ownership.LEGACY, lambda q: q.mark_words[:2] == [MARK, q.cloud]
    ),
    OwnershipRule(
        "others",
        "its mark names another owner",
        Ownership.FOREIGN,
        lambda q: q.mark_words[:1] == [MARK] and len(q.mark_words) > 1,
    ),
    OwnershipRule(
        "older-address",
        "a legacy floating IP is described by its server's name",
        Ownership.LEGACY,
        lambda q: q.type == FLOATING_ADDRESS and q.mark_words == [q.name],
    ),
    OwnershipRule(
        "unmarked",
        "earlier versions did not mark this type",
        Ownership.LEGACY,
        lambda q: not q.mark_words and q.type not in ALWAYS_MARKED,
    ),
    OwnershipRule("nobodys", "it has no ownership mark", Ownership.UNOWNED, lambda _: True),
)


def determine_ownership(type_: str, mark_text: str, stack: str, name: str = "") -> Ownership:
    """Return whether an object belongs to `stack` or to someone else, judging by its type and owner label."""
    question = OwnershipQuery(type_, mark_text.split(), stack, name)
    return next(rule.claim for rule in OWNERSHIP_RULES if rule.matches(question))


def parse_owner(mark_text: str) -> str:
    """Return the stack or cloud named in an ownership mark (`govcloud <owner>`), or "" for any other text."""
    mark, _, owner_name = mark_text.partition(" ")
    return owner_name.split()[0] if mark == MARK and owner_name.strip() else ""


def read_mark(shown: Mapping[str, Any]) -> str:
    """Return an object's ownership mark (`govcloud <stack>`) from its metadata or description, else from its tags."""
    description, tags = str(shown.get("description") or ""), shown.get("tags") or ()
    maps = (shown.get(key) for key in ("allMetadata", "metadata", "properties"))
    marks = [str(mapping[MARK]) for mapping in maps if isinstance(mapping, Mapping) and mapping.get(MARK)]
    if not marks and not parse_owner(description) and MARK in tags:
        marks = [" ".join([MARK, *(tag for tag in tags if tag != MARK)])]
    return next(iter(marks), description)


def select_owned_object(stack: str, type_: str, name: str, found: Sequence[CloudObject]) -> CloudObject | None:
    """Return the object in `found` that belongs to the stack's resource, or None if nothing was found.

    An object with an ownership mark in the current format is preferred to one in an older format. Raises ResourceError
    if several objects match, or if all of them belong to other owners.
    """
    if type_ == FLOATING_ADDRESS:
        found = [candidate for candidate in found if read_mark(candidate.outputs).split()[-1:] == [name]]
    claims = [(determine_ownership(type_, read_mark(candidate.outputs), stack, name), candidate) for candidate in found]
    ours = [candidate for ownership, candidate in claims if ownership is Ownership.OWN] or [
        candidate for ownership, candidate in claims if ownership is Ownership.LEGACY
    ]
    if len(ours) > 1:
        ids = ", ".join(sorted(candidate.id for candidate in ours))
        raise ResourceError(
            f"several objects match: {ids}; set the description of the right one to '{owner_mark(stack)}'"
        )
    if found and not ours:
        owner_name = parse_owner(read_mark(found[0].outputs))
        raise ResourceError(f"{found[0].id} has the same name but belongs to {owner_name or 'an unknown owner'}")
    return ours[0] if ours else None
