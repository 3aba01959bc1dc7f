"""Reads the data for one site's preflight checks with parallel, read-only OpenStack calls, each with a timeout."""

import time
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Address
from typing import Any

from govcloud.errors import GovcloudError
from health.preflight.access import find_access_source
from health.preflight.apis import OpenStackReader
from health.preflight.facts import ImageFile, KeystoneLogin, SiteFacts
from health.preflight.queries import FACT_QUERIES, QueryContext
from health.preflight.requirements import SiteRequirements
from stacks.access import keystone_addresses
from stacks.sites import Connection, call_catching_errors, connect

MAX_CONCURRENT_CALLS = 4
"""Maximum number of concurrent API calls; more would slow a small site down."""


def read_site(
    needs: SiteRequirements, fact_names: Collection[str], files: Mapping[str, ImageFile], *, bundle: bool
) -> SiteFacts:
    """Log in to a site's OpenStack and run the preflight queries named in `fact_names`.

    The result also holds what is known locally: the image files, whether the offline package bundle exists, and this
    machine's source address.
    """
    site = needs.site
    local_facts = SiteFacts(keystone_sharing_sites=find_sites_sharing_keystone(needs), files=files, bundle=bundle)
    session = call_catching_errors(site, partial(_log_in, needs))
    if isinstance(session, GovcloudError):
        return replace(local_facts, login=session, origin=find_access_source(needs))
    connection, login = session
    context = QueryContext(OpenStackReader(connection), needs, login.project)
    with ThreadPoolExecutor(MAX_CONCURRENT_CALLS, f"preflight-{site}") as pool:
        futures = {
            name: pool.submit(call_catching_errors, site, partial(FACT_QUERIES[name], context))
            for name in FACT_QUERIES
            if name in fact_names
        }
        answers: dict[str, Any] = {name: answer.result() for name, answer in futures.items()}
    facts = replace(local_facts, login=login, **answers)
    return replace(facts, origin=find_access_source(needs, _find_external_gateway(needs, facts)))


def _find_external_gateway(needs: SiteRequirements, facts: SiteFacts) -> IPv4Address | None:
    """Return the gateway address of the site's existing external network, or None if it was not read."""
    if isinstance(facts.networks, GovcloudError) or isinstance(facts.subnets, GovcloudError):
        return None
    declared = {edge.given.network for edge in needs.edges}
    ids = {net.id for net in facts.networks if {net.id, net.name} & declared}
    return next((subnet.gateway for subnet in facts.subnets if subnet.network in ids), None)


def _log_in(needs: SiteRequirements) -> tuple[Connection, KeystoneLogin]:
    connection = connect(needs.declared.openstack, needs.declared.limits.api)
    started = time.monotonic()
    access = connection.session.auth.get_access(connection.session)
    regions = {endpoint["region_id"] for service in access.service_catalog.catalog for endpoint in service["endpoints"]}
    return connection, KeystoneLogin(
        seconds=time.monotonic() - started,
        roles=frozenset(access.role_names),
        project=access.project_id or "",
        domain=access.project_domain_id or access.domain_id or "",
        region=connection.config.region_name or "",
        regions=tuple(sorted(region for region in regions if region)),
    )


def find_sites_sharing_keystone(needs: SiteRequirements) -> tuple[str, ...]:
    """Return the other sites whose entries in clouds.yaml name the same Keystone."""
    keystones = keystone_addresses({name: site.openstack for name, site in needs.cloud.sites.items()})
    own_url = keystones.pop(needs.site, None)
    return tuple(name for name, url in keystones.items() if url == own_url)
