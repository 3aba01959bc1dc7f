"""The read-only queries of preflight at the sources and targets of whole servers."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

from govcloud.errors import GovcloudError, InputInvalid
from health.preflight.facts import CopyFacts, ServerSize
from health.preflight.requirements import SiteRequirements
from stacks.isolated_network.api import CINDER, KEYSTONE, NOVA, SiteApi, connect_to_site, list_collection
from stacks.isolated_network.quota import read_quota
from stacks.paging import list_all_pages
from stacks.recovery_points.description import WITH_FLAVOR
from stacks.recovery_points.movers import list_movers, resolve_reference
from stacks.recovery_points.storage import list_site_storage


def read_copy_facts(needs: SiteRequirements) -> CopyFacts | None:
    """Return None for a site without Cinder. A target also reads the sizes of its servers at their sources."""
    cloud, api = needs.cloud, connect_to_site(needs.cloud, needs.site)
    if not api.has_volumes():
        return None
    found: dict[str, str] = {}
    unresolved: dict[str, GovcloudError] = {}
    for kind in ("network", "image", "flavor"):
        try:
            found[kind] = resolve_reference(api, kind, getattr(needs.declared.movers, kind))
        except InputInvalid as error:
            unresolved[kind] = error
    flavor = api.send(NOVA, "GET", f"/flavors/{found['flavor']}")["flavor"] if "flavor" in found else None
    own: Counter[str] = Counter()
    for collection in ("volumes", "snapshots"):
        rows = [row for rows in list_site_storage(api, cloud.name, collection).values() for row in rows]
        own.update({collection: len(rows), "gigabytes": sum(row["size"] for row in rows)})
    users = needs.protected
    sizes: Mapping[str, ServerSize] | GovcloudError
    try:
        sources = {site for one in users if one.spec.servers for site in one.sources}
        apis = (api if site == needs.site else connect_to_site(cloud, site) for site in sorted(sources))
        sizes = dict(pair for source in apis for pair in _read_sizes(source))
    except GovcloudError as error:
        sizes = error
    return CopyFacts(
        project=api.project_id,
        unresolved=unresolved,
        flavor=flavor and ServerSize(flavor["vcpus"], flavor["ram"]),
        movers=frozenset(list_movers(api, cloud.name)),
        # Earlier copies are a part of what is needed, so they do not count as used.
        quota={name: (limit, max(0, used - own[name])) for name, limit, used in read_quota(api, with_volumes=True)},
        projects=frozenset(one["id"] for one in list_collection(api, KEYSTONE, "/auth/projects", "projects")),
        sizes=sizes,
    )


def _read_sizes(api: SiteApi) -> Iterator[tuple[str, ServerSize]]:
    disks = defaultdict(list)
    for volume in list_collection(api, CINDER, "/volumes/detail", "volumes", {"all_tenants": "true"}):
        for attachment in volume["attachments"]:
            disks[attachment["server_id"]].append(volume["size"])

    def get_page(query: Any) -> Any:
        return api.send(NOVA, "GET", "/servers/detail", query=query, version=WITH_FLAVOR)

    for row in list_all_pages(get_page, "servers", {"all_tenants": "true"}):
        flavor = row["flavor"]
        root = [flavor["disk"]] if row["image"] else []
        yield row["id"], ServerSize(flavor["vcpus"], flavor["ram"], (*root, *disks[row["id"]]))
