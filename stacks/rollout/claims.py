"""Finds existing OpenStack projects and shared networks that already have a name that a stack needs."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from govcloud.errors import GovcloudError, InputInvalid
from govcloud.text import Text
from stacks.inputs import FoundationInputs
from stacks.rollout.owners import determine_ownership, parse_owner, read_mark
from stacks.shards import Shard
from stacks.sites import Connection, list_objects, query_sites, response_json

CLAIM_TIMEOUT_S = 30.0
DEFAULT_DOMAIN = "default"
PROJECT, NETWORK = "openstack:identity/project:Project", "openstack:networking/network:Network"


@dataclass(frozen=True)
class ExistingObject:
    """An existing OpenStack object that may have a name that a stack needs.

    `mark_text` is the object's ownership mark (`govcloud <stack>`) or description. `ours` is whether the object belongs
    to the stack that needs the name.
    """

    type: str
    name: str
    mark_text: str
    ours: bool = False


@dataclass(frozen=True)
class SiteClaims:
    """The existing projects and shared networks at one site that already use a name that a stack needs.

    `holders` maps a stack to the object using its name. `marked` counts the objects found that belong to this cloud.
    """

    holders: Mapping[str, ExistingObject]
    marked: int = 0


ReadClaims = Callable[[Mapping[str, str], Sequence[Shard]], Mapping[str, SiteClaims | GovcloudError]]
"""A function that queries sites (name -> clouds.yaml entry) for existing objects with these stacks' names."""


def read_claims(sites: Mapping[str, str], shards: Sequence[Shard]) -> Mapping[str, SiteClaims | GovcloudError]:
    """Query each site for existing projects and shared networks that already use the names these stacks need."""

    def query_site(site: str, connection: Connection) -> SiteClaims:
        site_shards = [shard for shard in shards if shard.site == site]
        return match_claims(
            site_shards, [*_list_projects(connection, site_shards), *_list_networks(connection, site_shards)]
        )

    return query_sites(sites, query_site, dict.fromkeys(sites, CLAIM_TIMEOUT_S))


def match_claims(shards: Sequence[Shard], existing: Iterable[ExistingObject]) -> SiteClaims:
    """Match a site's existing projects and networks to the stacks that need their names, and check who owns each."""
    stack_by_key = {key: shard.stack for shard in shards for key in identifying_objects(shard)}
    holders: dict[str, ExistingObject] = {}
    marked = 0
    for candidate in existing:
        # Keystone compares names without case, and the names of departments are in lower case.
        name = candidate.name.lower() if candidate.type == PROJECT else candidate.name
        stack = stack_by_key.get((candidate.type, name))
        if stack is None:
            marked += parse_owner(candidate.mark_text).partition(".")[0] == shards[0].typed.cloud
            continue
        holder = replace(candidate, ours=determine_ownership(candidate.type, candidate.mark_text, stack).is_ours)
        marked += holder.ours
        if stack not in holders or holder.ours:
            holders[stack] = holder
    return SiteClaims(holders, marked)


def identifying_objects(shard: Shard) -> Iterator[tuple[str, str]]:
    """Yield the type and name of each object (project or shared network) whose presence shows a stack is deployed."""
    if isinstance(shard.typed, FoundationInputs):
        yield from ((NETWORK, net.name) for net in shard.typed.zones)
    else:
        yield PROJECT, shard.typed.department


def find_domain_id(connection: Connection, name: str | None) -> str:
    """Return the id of the Keystone domain in which a site's projects, groups and accounts are created.

    Without a `name`, that is the domain of a domain-scoped token, else Keystone's default domain. It is not the domain
    of the administrator's project. Raises InputInvalid if there is no domain with the name.
    """
    if name is None:
        access = connection.session.auth.get_access(connection.session)
        if access.domain_id or access.project_domain_id == DEFAULT_DOMAIN:
            return str(access.domain_id or DEFAULT_DOMAIN)
    listed = list_objects(connection, "identity", "domains", {"name": name} if name else {})
    names = {str(domain["id"]): domain["name"].lower() for domain in listed}
    if name is None and DEFAULT_DOMAIN in names:
        return DEFAULT_DOMAIN
    found = next((id_ for id_, other in names.items() if other == (name or DEFAULT_DOMAIN).lower()), None)
    if found is None and name:
        raise InputInvalid(
            Text(f"Keystone has no domain named {name}", f"Keystone 中没有名为 {name} 的域"),
            code="keystone-domain-missing",
            fix=Text(
                f"correct the site's `domain` in the topology, or run `openstack domain create {name}`",
                f"请更正拓扑中该中心的 `domain`，或执行 `openstack domain create {name}`",
            ),
        )
    return found or DEFAULT_DOMAIN


def _list_projects(connection: Connection, shards: Sequence[Shard]) -> Iterator[ExistingObject]:
    names = [shard.department for shard in shards if shard.department]
    if not names:
        return
    domain = {"domain_id": find_domain_id(connection, shards[0].typed.domain)}
    pages = [_get_projects(connection, {**domain, **({"name": names[0]} if len(names) == 1 else {})})]
    if pages[0].get("truncated"):
        # Keystone truncates long lists and has no pagination, so query each name separately.
        pages = [_get_projects(connection, {**domain, "name": name}) for name in names]
    yield from (ExistingObject(PROJECT, raw["name"], read_mark(raw)) for page in pages for raw in page["projects"])


def _get_projects(connection: Connection, params: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = response_json("identity", connection.identity.get("/projects", params=params))
    return found


def _list_networks(connection: Connection, shards: Sequence[Shard]) -> Iterator[ExistingObject]:
    names = [name for shard in shards for type_, name in identifying_objects(shard) if type_ == NETWORK]
    if names:
        # Filter on `shared`, because a department's private network may have the same name.
        params = {"name": names, "shared": "true", "fields": ["name", "description"]}
        for raw in list_objects(connection, "network", "networks", params):
            yield ExistingObject(NETWORK, raw["name"], read_mark(raw))
