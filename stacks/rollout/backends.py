"""Creates the real (non-test) components through which a deploy reaches OpenStack: Pulumi engines and API readers."""

import os
from collections import Counter
from collections.abc import Collection, Mapping
from threading import Lock

from govcloud.errors import GovcloudError
from stacks.budget import site_timeouts
from stacks.encryption import open_secrets
from stacks.isolated_network.api import OpenStackSiteApi, connect_to_site
from stacks.isolated_network.resources import list_isolated_resources
from stacks.rollout.claims import read_claims
from stacks.rollout.engines import PULUMI, Engine, require_same_engine, select_engine
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import DeployBackends
from stacks.rollout.records import BuildRecord
from stacks.rollout.site_inventory import SiteInventory, read_site_inventories
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.sites import check_site_logins


def create_backends(workspace: Workspace, options: RunOptions, terminal: Terminal) -> DeployBackends:
    """Return the Pulumi engines and OpenStack readers for one cloud. Engines and connections open on first use."""

    def read_inventories(sites: Mapping[str, str], cloud: str) -> Mapping[str, SiteInventory | GovcloudError]:
        domains = {name: site.domain for name, site in workspace.cloud.sites.items()}
        return read_site_inventories(sites, cloud, options.parallel, domains)

    def list_test_failovers(name: str) -> list[str]:
        site = workspace.cloud.sites[name]
        api = OpenStackSiteApi(name, site.openstack, site.limits.api)
        return sorted({one.run for one in list_isolated_resources(api, workspace.cloud.name, ["network"])})

    def release(doomed: Mapping[str, Collection[str] | None]) -> None:
        from stacks.recovery_points.removal import release_copies  # noqa: PLC0415 - only when something is deleted

        release_copies(workspace.cloud, doomed, terminal.note)

    def list_fenced(site: str) -> set[str]:
        if site not in workspace.cloud.sites or not workspace.cloud.sites[site].movers:
            return set()
        from stacks.recovery_points.fencing import list_locked  # noqa: PLC0415 - only where servers are copied

        return list_locked(connect_to_site(workspace.cloud, site))

    engines = _EngineCache(workspace, options, terminal)
    seconds = site_timeouts(workspace.cloud)
    return DeployBackends(
        engines.engine_for,
        lambda sites: check_site_logins(sites, seconds),
        read_inventories,
        read_claims,
        engines.requests,
        list_test_failovers,
        release,
        list_fenced,
    )


class _EngineCache:
    """Creates each engine on first use and counts the HTTP requests sent to each site."""

    def __init__(self, workspace: Workspace, options: RunOptions, terminal: Terminal) -> None:
        self._workspace, self._options, self._terminal = workspace, options, terminal
        self._engines: dict[str, Engine] = {}
        self._lock = Lock()
        self._request_counts: Counter[str] = Counter()

    def engine_for(self, record: BuildRecord | None) -> Engine:
        name = select_engine(record, self._options.engine)
        require_same_engine(record, name)
        with self._lock:
            if name not in self._engines:
                self._engines[name] = self._pulumi() if name == PULUMI else self._embedded()
            return self._engines[name]

    def requests(self) -> Mapping[str, int]:
        """Return the number of HTTP requests sent so far to each site, including logins."""
        entries = self._workspace.entries(self._workspace.cloud.sites)
        with self._lock:
            return {site: self._request_counts[entry] for site, entry in entries.items()}

    def _count(self, entry: str) -> None:
        with self._lock:
            self._request_counts[entry] += 1

    def _embedded(self) -> Engine:
        from stacks.engine.openstack.provider import make_provider_factory  # noqa: PLC0415 - slow import
        from stacks.rollout.embedded import EmbeddedEngine  # noqa: PLC0415 - slow import of the Pulumi SDK

        workspace = self._workspace
        secrets = open_secrets(workspace.home, os.environ, self._terminal.note)
        limits = dict.fromkeys(workspace.entries(workspace.cloud.sites).values(), self._options.parallel)
        return EmbeddedEngine(
            workspace.home.states,
            secrets,
            make_provider_factory(limits, self._count),
            workspace.folder,
            self._options.parallel,
        )

    def _pulumi(self) -> Engine:
        from stacks.rollout.pulumi_cli import create_pulumi_engine  # noqa: PLC0415 - slow import of the Pulumi SDK

        return create_pulumi_engine(self._workspace.home, self._workspace.folder, self._options.parallel)
