"""Reads the facts of one site with parallel, read-only API calls, each within the site's API timeout."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Address
from typing import Any

from govcloud.errors import GovcloudError
from health.preflight.apis import Apis
from health.preflight.facts import Facts, ImageFile, Login
from health.preflight.needs import Needs
from health.preflight.reading import QUESTIONS, Asking
from health.preflight.ways import way_in
from stacks.access import keystones
from stacks.rollout.sites import Connection, connect, understood

AT_ONCE = 4
"""Maximum number of concurrent API calls; more would slow a small site down."""


def read_site(needs: Needs, questions: Collection[str], files: Mapping[str, ImageFile], *, bundle: bool) -> Facts:
    """Query a site for the named facts, and add what is known locally (image files, bundle, source address)."""
    site = needs.site
    here = Facts(twins=twins(needs), files=files, bundle=bundle)
    reached = understood(site, partial(_log_in, needs))
    if isinstance(reached, GovcloudError):
        return replace(here, login=reached, origin=way_in(needs.cloud, needs.addresses, site))
    connection, login = reached
    ask = Asking(Apis(connection), needs, login.project, login.domain)
    with ThreadPoolExecutor(AT_ONCE, f"preflight-{site}") as pool:
        asked = {
            name: pool.submit(understood, site, partial(QUESTIONS[name], ask))
            for name in QUESTIONS
            if name in questions
        }
        answers: dict[str, Any] = {name: answer.result() for name, answer in asked.items()}
    told = replace(here, login=login, **answers)
    return replace(told, origin=way_in(needs.cloud, needs.addresses, site, _provided(needs, told)))


def _provided(needs: Needs, told: Facts) -> IPv4Address | None:
    """Return the gateway address of the site's existing external network, or None if it was not read."""
    if isinstance(told.networks, GovcloudError) or isinstance(told.subnets, GovcloudError):
        return None
    wanted = {edge.given.network for edge in needs.edges}
    ids = {net.id for net in told.networks if {net.id, net.name} & wanted}
    return next((subnet.gateway for subnet in told.subnets if subnet.network in ids), None)


def _log_in(needs: Needs) -> tuple[Connection, Login]:
    connection = connect(needs.declared.openstack, needs.declared.limits.api)
    began = time.monotonic()
    access = connection.session.auth.get_access(connection.session)
    regions = {endpoint["region_id"] for service in access.service_catalog.catalog for endpoint in service["endpoints"]}
    return connection, Login(
        seconds=time.monotonic() - began,
        roles=frozenset(access.role_names),
        project=access.project_id or "",
        domain=access.project_domain_id or access.domain_id or "",
        region=connection.config.region_name or "",
        regions=tuple(sorted(region for region in regions if region)),
    )


def twins(needs: Needs) -> tuple[str, ...]:
    """Return the other sites whose entries in clouds.yaml name the same Keystone."""
    found = keystones({name: site.openstack for name, site in needs.cloud.sites.items()})
    mine = found.pop(needs.site, None)
    return tuple(name for name, url in found.items() if url == mine)
