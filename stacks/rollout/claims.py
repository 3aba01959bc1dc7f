"""Who holds the places of stacks at a site: their departments' projects, the networks of their foundation."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from govcloud.errors import GovcloudError
from stacks.inputs import FoundationInputs
from stacks.rollout.owners import claim, owner, told_by
from stacks.rollout.sites import Connection, answered, ask_all
from stacks.shards import Shard

CLAIM_SECONDS = 30.0
PROJECT, NETWORK = "openstack:identity/project:Project", "openstack:networking/network:Network"


@dataclass(frozen=True)
class Holder:
    """An object in the place of a stack's own; `told` is what is written into it, `ours` whether it is the stack's."""

    type: str
    name: str
    told: str
    ours: bool = False


@dataclass(frozen=True)
class SiteClaims:
    """`holders` by stack, none where the place is free; `marked` counts the cloud's objects that were seen."""

    holders: Mapping[str, Holder]
    marked: int = 0


ReadClaims = Callable[[Mapping[str, str], Sequence[Shard]], Mapping[str, SiteClaims | GovcloudError]]
"""Asks sites (name -> entry in clouds.yaml) who holds the places of these stacks."""


def read_claims(sites: Mapping[str, str], shards: Sequence[Shard]) -> Mapping[str, SiteClaims | GovcloudError]:
    """Ask sites who holds the places of these stacks: a call for the departments, one for the foundation."""

    def look(site: str, connection: Connection) -> SiteClaims:
        mine = [shard for shard in shards if shard.site == site]
        return claims_of(mine, [*_projects(connection, mine), *_networks(connection, mine)])

    return ask_all(sites, look, dict.fromkeys(sites, CLAIM_SECONDS))


def claims_of(shards: Sequence[Shard], seen: Iterable[Holder]) -> SiteClaims:
    """Return who holds the places of these stacks of one site, among the objects that were seen there."""
    places = {place: shard.stack for shard in shards for place in places_of(shard)}
    holders: dict[str, Holder] = {}
    marked = 0
    for one in seen:
        stack = places.get((one.type, one.name))
        if stack is None:
            marked += owner(one.told).partition(".")[0] == shards[0].typed.cloud
            continue
        held = replace(one, ours=claim(one.type, one.told, stack).is_ours)
        marked += held.ours
        if stack not in holders or held.ours:
            holders[stack] = held
    return SiteClaims(holders, marked)


def places_of(shard: Shard) -> Iterator[tuple[str, str]]:
    """Yield type and name of the objects by which a stack is known at its site."""
    if isinstance(shard.typed, FoundationInputs):
        yield from ((NETWORK, net.name) for net in shard.typed.zones)
    else:
        yield PROJECT, shard.typed.department


def _projects(connection: Connection, shards: Sequence[Shard]) -> Iterator[Holder]:
    names = [shard.department for shard in shards if shard.department]
    if not names:
        return
    access = connection.session.auth.get_access(connection.session)
    domain = {"domain_id": access.project_domain_id or access.domain_id}
    pages = [_page(connection, {**domain, **({"name": names[0]} if len(names) == 1 else {})})]
    if pages[0].get("truncated"):
        # Keystone has cut a long list short, and has no second page.
        pages = [_page(connection, {**domain, "name": name}) for name in names]
    yield from (Holder(PROJECT, raw["name"], told_by(raw)) for page in pages for raw in page["projects"])


def _page(connection: Connection, words: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = answered("identity", connection.identity.get("/projects", params=words))
    return found


def _networks(connection: Connection, shards: Sequence[Shard]) -> Iterator[Holder]:
    names = [name for shard in shards for type_, name in places_of(shard) if type_ == NETWORK]
    if names:
        # A department's own network may have the same name; it is not shared.
        words = {"name": names, "shared": "true", "fields": ["name", "description"]}
        for raw in answered("network", connection.network.get("/networks", params=words))["networks"]:
            yield Holder(NETWORK, raw["name"], told_by(raw))
