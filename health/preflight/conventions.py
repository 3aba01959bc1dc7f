"""Reads the volume types, flavor properties and resolvers that a site's other users have."""

from collections import Counter

from health.preflight.apis import OpenStackReader
from health.preflight.facts import SiteConventions
from stacks.rollout.owners import parse_owner

_WITH_EXTRA_SPECS = "2.61"
MAX_DNS_SERVERS = 3


def read_conventions(apis: OpenStackReader, *, with_volumes: bool) -> SiteConventions:
    """Return the public volume types, the extra specs of all foreign flavors, and the most common resolvers."""
    has_types = with_volumes and apis.endpoint_url("block-storage")  # check P02 reports a missing Cinder
    types = apis.get("block-storage", "/types", {"is_public": "true"})["volume_types"] if has_types else ()
    specs = [
        set((flavor.get("extra_specs") or {}).items())
        for flavor in apis.list_all("compute", "/flavors/detail", "flavors", version=_WITH_EXTRA_SPECS)
        if not parse_owner(flavor.get("description") or "")
    ]
    subnets = apis.list_all("network", "/subnets", "subnets", {"ip_version": "4", "fields": ["id", "dns_nameservers"]})
    resolvers = Counter(tuple(one["dns_nameservers"]) for one in subnets if one.get("dns_nameservers"))
    return SiteConventions(
        tuple(sorted(one["name"] for one in types)),
        tuple(sorted(set.intersection(*specs))) if specs else (),
        max(resolvers, key=resolvers.__getitem__, default=())[:MAX_DNS_SERVERS],
    )
