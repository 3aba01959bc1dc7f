"""Derives how each application with `protect` is copied: from where, how often, and how fast."""

from dataclasses import dataclass

from topology.model import Application, Cloud
from topology.model.whole_servers import Protect

MIN_INTERVAL_S = 20
MIN_RPO_S = 60
"""The shortest RPO that snapshots can keep: each point takes snapshots at two sites and a copy between them."""
DEFAULT_TEST_INTERVAL_S = 30 * 86400
BYTES_PER_MEGABIT = 125_000


@dataclass(frozen=True)
class ProtectedApplication:
    """An application whose servers are copied whole. `name` is DEPARTMENT-APPLICATION.

    `sources` are the sites of its servers. Its own tier gives `rpo_s` and `test_interval_s`.
    `test_port` is the port that a test boot checks: its `port`, or else the first TCP port that its template opens.
    """

    name: str
    department: str
    key: str
    spec: Application
    protect: Protect
    sources: tuple[str, ...]
    rpo_s: int
    test_interval_s: int
    test_port: int | None = None

    @property
    def path(self) -> tuple[str, ...]:
        return ("departments", self.department, "applications", self.key)

    @property
    def interval_s(self) -> int:
        """The time between two recovery points. The rest of the RPO is left for copying them."""
        return self.protect.every or max(MIN_INTERVAL_S, self.rpo_s // 3)


def find_existing_site(cloud: Cloud, department: str, application: Application) -> str | None:
    """Return the site of an application's existing servers, or None if it has none or the site is ambiguous."""
    sites = [application.site] if application.site else list(cloud.departments[department].existing)
    return sites[0] if application.servers and len(sites) == 1 else None


def count_servers_by_site(cloud: Cloud, department: str, application: Application) -> dict[str, int]:
    """Return the number of an application's existing or declared servers at each site that has any."""
    if existing := find_existing_site(cloud, department, application):
        return {existing: len(application.servers)}
    return {site: count for site in cloud.sites_of(department) if (count := cloud.count_instances(application, site))}


def list_protected_applications(cloud: Cloud) -> list[ProtectedApplication]:
    """Return the applications with `protect` of a valid topology, in the order of the file."""
    return [
        describe_protected_application(cloud, department, key, application, application.protect)
        for department, owner in cloud.departments.items()
        for key, application in owner.applications.items()
        if application.protect
    ]


def describe_protected_application(
    cloud: Cloud, department: str, key: str, application: Application, protect: Protect
) -> ProtectedApplication:
    sources = tuple(site for site in count_servers_by_site(cloud, department, application) if site != protect.to)
    tier = cloud.tiers[application.tier]
    test_interval_s = tier.rehearse_every or DEFAULT_TEST_INTERVAL_S
    opened = (one.port for one in cloud.get_template(application).openings if one.protocol == "tcp")
    name, port = f"{department}-{key}", application.port or next(opened, None)
    return ProtectedApplication(name, department, key, application, protect, sources, tier.rpo, test_interval_s, port)


def compute_link_budget(cloud: Cloud, source: str, target: str) -> int:
    """Return the bytes per second that all copies between two sites may use together.

    The other half of the slowest link stays free for the databases, whose commits may be waiting for it.
    """
    direct = [link for link in cloud.links if {*link.between} == {source, target}]
    links = direct or [link for link in cloud.links if {source, target} & {*link.between}]
    return min((link.bandwidth_mbps for link in links), default=100) * BYTES_PER_MEGABIT // 2
