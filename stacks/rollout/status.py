"""Reports the status of every site of a cloud. Unreachable sites fail fast; slow sites get their full timeout."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from threading import Thread
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError, OutsideFailed
from stacks.access import unverified
from stacks.budget import SLOW_SECONDS, allowed
from stacks.rollout.ownership import stands_unknown
from stacks.rollout.plan import Standing, needs_hash, standing
from stacks.rollout.records import Record
from stacks.rollout.sites import Connection, ask_all
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.workspace import Workspace, gone, open_workspace

Session = Any
"""A keystoneauth1.session.Session."""
Ask = Callable[
    [Mapping[str, str], Callable[[str, Connection], bool], Mapping[str, float]], Mapping[str, bool | GovcloudError]
]


@dataclass
class Seen:
    """What a site reported before the timeout. None means unknown.

    `services` maps each service type to whether its API responded. `seconds` is the duration of the login request.
    """

    seconds: float | None = None
    services: dict[str, bool] = field(default_factory=dict)
    projects: int | None = None
    servers: int | None = None
    active: int | None = None


class Question(NamedTuple):
    """An API list query whose results are counted into the `SiteObservation` field named by `target_field`."""

    service: str
    kind: str
    words: Mapping[str, str]
    fills: str


def counted(cloud: str) -> tuple[Question, ...]:
    """Return the count queries to run at every site of a cloud."""
    return (
        Question("identity", "projects", {"tags": f"govcloud,{cloud}"}, "projects"),
        Question("compute", "servers", {"all_tenants": "true"}, "servers"),
        Question("compute", "servers", {"all_tenants": "true", "status": "ACTIVE"}, "active"),
    )


@dataclass(frozen=True)
class SiteStatus:
    """The status of one site.

    `error` says why the site did not respond. `stacks` counts stacks by status. `deployed` is the ISO 8601 time of the
    last deploy, or "" for never. `known` counts the departments that have local state.
    """

    site: str
    role: str
    seen: Seen
    stacks: Counter[Standing]
    departments: int
    deployed: str
    known: int = 0
    trouble: GovcloudError | None = None

    @property
    def stateless(self) -> int:
        """The number of departments deployed at the site that have no local state."""
        return max(0, (self.seen.projects or 0) - self.known)

    @property
    def slow(self) -> bool:
        """Whether logging in took longer than `SLOW_SECONDS`."""
        return (self.seen.seconds or 0.0) > SLOW_SECONDS


@dataclass(frozen=True)
class StatusReport:
    cloud: str
    sites: tuple[SiteStatus, ...]
    stateless: GovcloudError | None = None
    unverified: GovcloudError | None = None

    @property
    def exit_code(self) -> int:
        """0 if every site responds, otherwise the highest exit code of the errors."""
        return max((s.trouble.exit_code for s in self.sites if s.trouble), default=0)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return tuple(told for told in (*(s.trouble for s in self.sites), self.stateless, self.unverified) if told)

    def document(self) -> dict[str, Any]:
        sites = {site.site: _document(site) for site in self.sites}
        return {"ok": self.exit_code == 0, "exit_code": self.exit_code, "cloud": self.cloud, "sites": sites}


def status(source: Path, ask: Ask = ask_all) -> StatusReport:
    """Return the status of every site, from local records and from what the sites report within their timeouts."""
    return status_of(open_workspace(source, os.environ), ask)


def status_of(workspace: Workspace, ask: Ask = ask_all) -> StatusReport:
    """Return the status of an open workspace."""
    seen = {site: Seen() for site in workspace.sites}

    def look(site: str, connection: Connection) -> bool:
        _look(connection, workspace.cloud.name, seen[site])
        return True

    records = known_stacks(workspace.home)
    with ThreadPoolExecutor(1) as pool:
        asked = pool.submit(ask, workspace.entries(workspace.sites), look, allowed(workspace.cloud))
        rows = [_known(workspace, site, seen[site], records) for site in workspace.sites]  # while the queries run
        answers = asked.result()
    troubles = {
        site: answer
        for site, answer in answers.items()
        if isinstance(answer, GovcloudError) and seen[site].seconds is None
    }
    known = tuple(replace(row, trouble=troubles.get(row.site)) for row in rows)
    stateless = stands_unknown(workspace, {s.site: s.stateless for s in known})
    unchecked = unverified(workspace.entries(workspace.sites))
    warning = OutsideFailed(unchecked, code="tls-verification-disabled") if unchecked else None
    return StatusReport(workspace.cloud.name, known, stateless, warning)


def _known(workspace: Workspace, site: str, seen: Seen, records: Mapping[str, Record]) -> SiteStatus:
    """Return a site's status from local records. Other threads fill in the observation."""
    shards = [shard for shard in workspace.shards if shard.site == site]
    standings = Counter(standing(s, records.get(s.stack), workspace.program, needs_hash(s, records)) for s in shards)
    standings[Standing.GONE] += sum(1 for record in gone(records, workspace) if record.site == site)
    return SiteStatus(
        site=site,
        role=str(workspace.cloud.sites[site].role),
        seen=seen,
        stacks=standings,
        departments=sum(1 for shard in shards if shard.department),
        deployed=max((record.at for record in records.values() if record.site == site), default=""),
        known=sum(1 for record in records.values() if record.site == site and record.kind == "department"),
    )


def _look(connection: Connection, cloud: str, seen: Seen) -> None:
    """Run all status queries at one site, filling in the observation as responses arrive."""
    began = time.monotonic()
    access = connection.session.auth.get_access(connection.session)
    seen.seconds = time.monotonic() - began
    interface, region = connection.config.get_interface() or "public", connection.config.region_name or None
    listed = access.service_catalog.get_endpoints(interface=interface, region_name=region)
    urls = {service: str(endpoints[0]["url"]) for service, endpoints in listed.items() if endpoints}
    questions: list[Callable[[], None]] = [
        partial(_service, connection.session, service, url, seen) for service, url in urls.items()
    ]
    questions += [
        partial(count, connection.session, urls[question.service], question, seen)
        for question in counted(cloud)
        if question.service in urls
    ]
    # Use daemon threads: a pool prints errors if the command exits before a slow site has responded.
    threads = [Thread(target=_unless_it_fails, args=(question,), daemon=True) for question in questions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def _unless_it_fails(question: Callable[[], None]) -> None:
    # Whatever the failure, the value is reported as unknown.
    with suppress(Exception):
        question()


def _service(session: Session, service: str, url: str, seen: Seen) -> None:
    """Record whether a service's API is up. Any status below 500 counts as up."""
    from keystoneauth1.exceptions import ClientException  # noqa: PLC0415 - slow import

    try:
        answer = session.get(url, authenticated=True, raise_exc=False)
        seen.services[service] = answer.status_code < 500
    except ClientException:
        seen.services[service] = False


def count(session: Session, url: str, question: Question, seen: Seen) -> None:
    """Count resources with raw requests, which avoids the SDK's version discovery and object construction."""
    version = "/v3" if question.service == "identity" and not url.rstrip("/").endswith("/v3") else ""
    url, words, found = f"{url.rstrip('/')}{version}/{question.kind}", question.words, 0
    while url:
        page = session.get(url, params=words).json()
        found += len(page[question.kind])
        url, words = _next(page, question.kind), {}
    setattr(seen, question.fills, found)


def _next(page: Mapping[str, Any], kind: str) -> str:
    """Return the URL of the next page from Keystone or Nova pagination links, or "" on the last page."""
    links = [link["href"] for link in page.get(f"{kind}_links", ()) if link["rel"] == "next"]
    return str(links[0] if links else (page.get("links") or {}).get("next") or "")


def _document(site: SiteStatus) -> dict[str, Any]:
    return {
        "role": site.role,
        "reachable": site.trouble is None,
        "error": site.trouble.what.en if site.trouble else None,
        "seconds": None if site.seen.seconds is None else round(site.seen.seconds, 2),
        "services": site.seen.services,
        "stacks": {str(kind): count for kind, count in site.stacks.items() if count},
        "departments": {"expected": site.departments, "found": site.seen.projects, "known": site.known},
        "servers": {"active": site.seen.active, "total": site.seen.servers},
        "deployed": site.deployed or None,
    }
