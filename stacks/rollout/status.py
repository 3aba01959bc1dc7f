"""Reports the status of every site of a cloud. Unreachable sites fail fast; slow sites get their full timeout."""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import BackgroundCalls
from stacks.access import unverified_tls_warning
from stacks.budget import SLOW_SECONDS, site_timeouts
from stacks.endpoints import SERVICES, read_endpoint_overrides
from stacks.paging import list_all_pages
from stacks.rollout.plan import StackStatus, dependency_hash, stack_status
from stacks.rollout.records import BuildRecord
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.unrecorded import missing_department_state_error
from stacks.rollout.workspace import Workspace, removed_stacks
from stacks.sites import Connection, query_sites

Session = Any
"""A keystoneauth1.session.Session."""
SiteQueryRunner = Callable[
    [Mapping[str, str], Callable[[str, Connection], bool], Mapping[str, float]], Mapping[str, bool | GovcloudError]
]


@dataclass
class SiteObservation:
    """The results of the status queries at one site. A field is None if its query failed or timed out.

    `services` maps each service type to whether its API responded. `seconds` is the duration of the login request.
    """

    seconds: float | None = None
    services: dict[str, bool] = field(default_factory=dict)
    projects: int | None = None
    servers: int | None = None
    active: int | None = None


class CountQuery(NamedTuple):
    """An API list query whose results are counted into the `SiteObservation` field named by `target_field`."""

    service: str
    kind: str
    params: Mapping[str, str]
    target_field: str


def count_queries(cloud: str) -> tuple[CountQuery, ...]:
    """Return the API queries that count a cloud's resources at each site."""
    return (
        CountQuery("identity", "projects", {"tags": f"govcloud,{cloud}"}, "projects"),
        CountQuery("compute", "servers", {"all_tenants": "true"}, "servers"),
        CountQuery("compute", "servers", {"all_tenants": "true", "status": "ACTIVE"}, "active"),
    )


@dataclass(frozen=True)
class SiteStatus:
    """The status of one site.

    `error` says why the site did not respond. `stacks` counts stacks by status. `deployed` is the ISO 8601 time of the
    last deploy, or "" for never. `known` counts the departments that have local state.
    """

    site: str
    role: str
    observation: SiteObservation
    stacks: Counter[StackStatus]
    departments: int
    deployed: str
    known: int = 0
    error: GovcloudError | None = None

    @property
    def departments_without_state(self) -> int:
        """The number of departments deployed at the site that have no local state."""
        return max(0, (self.observation.projects or 0) - self.known)

    @property
    def is_slow(self) -> bool:
        """Whether logging in took longer than `SLOW_SECONDS`."""
        return (self.observation.seconds or 0.0) > SLOW_SECONDS


@dataclass(frozen=True)
class StatusReport:
    cloud: str
    sites: tuple[SiteStatus, ...]
    missing_state_error: GovcloudError | None = None
    unverified: GovcloudError | None = None

    @property
    def exit_code(self) -> int:
        """The exit code: 0 if every site responds, otherwise the highest exit code of the errors."""
        return max((s.error.exit_code for s in self.sites if s.error), default=0)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return tuple(
            error for error in (*(s.error for s in self.sites), self.missing_state_error, self.unverified) if error
        )

    def document(self) -> dict[str, Any]:
        sites = {site.site: _document(site) for site in self.sites}
        return {"ok": self.exit_code == 0, "exit_code": self.exit_code, "cloud": self.cloud, "sites": sites}


def workspace_status(workspace: Workspace, run_queries: SiteQueryRunner = query_sites) -> StatusReport:
    """Return the status of every site, from local records and from what the sites report within their timeouts."""
    observations = {site: SiteObservation() for site in workspace.sites}

    def observe(site: str, connection: Connection) -> bool:
        _observe_site(connection, workspace.cloud.name, observations[site])
        return True

    records = known_stacks(workspace.home)
    with ThreadPoolExecutor(1) as pool:
        pending = pool.submit(run_queries, workspace.entries(workspace.sites), observe, site_timeouts(workspace.cloud))
        # The local status is computed while the queries run.
        local_statuses = [_local_status(workspace, site, observations[site], records) for site in workspace.sites]
        answers = pending.result()
    errors = {
        site: response
        for site, response in answers.items()
        if isinstance(response, GovcloudError) and observations[site].seconds is None
    }
    statuses = tuple(replace(local, error=errors.get(local.site)) for local in local_statuses)
    missing_state = missing_department_state_error(workspace, {s.site: s.departments_without_state for s in statuses})
    tls_warning = unverified_tls_warning(workspace.entries(workspace.sites))
    warning = OutsideFailed(tls_warning, code="tls-verification-disabled") if tls_warning else None
    return StatusReport(workspace.cloud.name, statuses, missing_state, warning)


def _local_status(
    workspace: Workspace, site: str, observation: SiteObservation, records: Mapping[str, BuildRecord]
) -> SiteStatus:
    """Return a site's status from local build records. Other threads fill in `observation` from the site's APIs."""
    shards = [shard for shard in workspace.shards if shard.site == site]
    counts = Counter(
        stack_status(s, records.get(s.stack), workspace.program, dependency_hash(s, records)) for s in shards
    )
    counts[StackStatus.REMOVED] += sum(1 for record in removed_stacks(records, workspace) if record.site == site)
    return SiteStatus(
        site=site,
        role=str(workspace.cloud.sites[site].role),
        observation=observation,
        stacks=counts,
        departments=sum(1 for shard in shards if shard.department),
        deployed=max((record.at for record in records.values() if record.site == site), default=""),
        known=sum(1 for record in records.values() if record.site == site and record.kind == "department"),
    )


def _observe_site(connection: Connection, cloud: str, observation: SiteObservation) -> None:
    """Run all status queries at one site, filling in the observation as responses arrive."""
    started_at = time.monotonic()
    access = connection.session.auth.get_access(connection.session)
    observation.seconds = time.monotonic() - started_at
    interface, region = connection.config.get_interface() or "public", connection.config.region_name or None
    listed = access.service_catalog.get_endpoints(interface=interface, region_name=region)
    urls = {service: str(endpoints[0]["url"]) for service, endpoints in listed.items() if endpoints}
    for service, url in read_endpoint_overrides(connection.config).items():
        urls |= dict.fromkeys(urls.keys() & SERVICES[service].catalog_types or {service}, url)
    queries: list[Callable[[], None]] = [
        partial(_probe_service, connection.session, service, url, observation) for service, url in urls.items()
    ]
    queries += [
        partial(count_site_resources, connection.session, urls[query.service], query, observation)
        for query in count_queries(cloud)
        if query.service in urls
    ]
    # Failures are ignored: the value of a failed query is reported as unknown.
    BackgroundCalls(dict(enumerate(queries))).collect(None)


def _probe_service(session: Session, service: str, url: str, observation: SiteObservation) -> None:
    """Record whether a service's API is up. Any status below 500 counts as up."""
    from keystoneauth1.exceptions import ClientException  # noqa: PLC0415 - slow import

    try:
        response = session.get(url, authenticated=True, raise_exc=False)
        observation.services[service] = response.status_code < 500
    except ClientException:
        observation.services[service] = False


def count_site_resources(session: Session, url: str, query: CountQuery, observation: SiteObservation) -> None:
    """Count resources with raw requests, which avoids the SDK's version discovery and object construction."""
    version = "/v3" if query.service == "identity" and not url.rstrip("/").endswith("/v3") else ""
    listing = f"{url.rstrip('/')}{version}/{query.kind}"
    found = list_all_pages(lambda params: session.get(listing, params=params).json(), query.kind, query.params)
    setattr(observation, query.target_field, sum(1 for _ in found))


def _document(site: SiteStatus) -> dict[str, Any]:
    return {
        "role": site.role,
        "reachable": site.error is None,
        "error": site.error.what.en if site.error else None,
        "seconds": None if site.observation.seconds is None else round(site.observation.seconds, 2),
        "services": site.observation.services,
        "stacks": {str(kind): count for kind, count in site.stacks.items() if count},
        "departments": {"expected": site.departments, "found": site.observation.projects, "known": site.known},
        "servers": {"active": site.observation.active, "total": site.observation.servers},
        "deployed": site.deployed or None,
    }
