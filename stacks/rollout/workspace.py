"""What the stacks need of a cloud: its topology, addresses, stack definitions, state directory and build records."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from govcloud.errors import GovcloudError, WrongUsage
from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.access import read_generations
from stacks.image_files import image_hashes
from stacks.names import parse_department
from stacks.program_version import PROGRAM_VERSION
from stacks.reader_role import list_withheld_sites
from stacks.rollout.pool_addresses import keep_pool_addresses, read_pool_addresses
from stacks.rollout.records import BuildRecord, BuildRecordStore
from stacks.shards import Shard, plan_shards
from topology.addressing.addresses import AddressPlan
from topology.addressing.ledger import ledger_path, load_address_plan, read_ledger
from topology.language.suggestions import suggest_value
from topology.model import Cloud

SitesCheck = Callable[[Mapping[str, str]], Mapping[str, GovcloudError]]
"""A function that checks sites (name -> clouds.yaml entry) and returns the error of each unusable site."""


@dataclass(frozen=True)
class Workspace:
    """A snapshot of a cloud's topology and everything derived from it, for one command.

    `digest` is the hash of the topology files. `shards` covers the selected sites and `records` all sites. `images`
    maps each image name to the SHA-256 of its file, or "" if the file cannot be read.
    """

    cloud: Cloud
    source: Path
    digest: str
    images: Mapping[str, str]
    addresses: AddressPlan
    shards: tuple[Shard, ...]
    sites: tuple[str, ...]
    home: StateDirectory
    program: str = PROGRAM_VERSION
    departments: tuple[str, ...] = ()
    """The permanent names of the departments that `shards` is limited to. Empty means all departments."""

    @property
    def records(self) -> BuildRecordStore:
        return BuildRecordStore(self.home.records)

    def shard(self, stack: str) -> Shard:
        return self._by_stack[stack]

    @cached_property
    def generations(self) -> Mapping[str, str]:
        """Each site's generation id, which changes when its OpenStack is re-created, or "" if the site has none."""
        return read_generations(self.entries(self.cloud.sites))

    @cached_property
    def _by_stack(self) -> dict[str, Shard]:
        return {shard.stack: shard for shard in self.shards}

    @property
    def folder(self) -> Path:
        """The folder that paths in the topology are relative to."""
        return topology_folder(self.source)

    def site_checker(self, check_sites: SitesCheck) -> Callable[[str], GovcloudError | None]:
        """Return a function that checks one site and returns its error, or None if it is usable."""
        return lambda site: check_sites(self.entries([site])).get(site)

    def entries(self, sites: Iterable[str]) -> dict[str, str]:
        """Return the name of each site's clouds.yaml entry, omitting sites that are no longer in the topology."""
        return {site: self.cloud.sites[site].openstack for site in sites if site in self.cloud.sites}


def build_workspace(
    cloud: Cloud,
    source: Path,
    digest: str,
    home: StateDirectory,
    sites: tuple[str, ...] = (),
    departments: tuple[str, ...] = (),
) -> Workspace:
    """Derive the addresses and stacks of the topology that was read from `source`. Writes nothing.

    Raises:
        TopologyInvalid: the address ledger has errors.
        WrongUsage: a selected site or department is not in the topology.
    """
    selected, owners = _select_sites(cloud, sites), select_departments(cloud, departments)
    planned, recorded = load_address_plan(cloud, source), read_ledger(ledger_path(source)).servers
    addresses = keep_pool_addresses(cloud, planned, recorded, lambda stack: read_pool_addresses(home, stack))
    images = image_hashes(cloud, topology_folder(source))
    withheld = list_withheld_sites(cloud, home)
    shards = tuple(shard for shard in plan_shards(cloud, addresses, images, owners, withheld) if shard.site in selected)
    return Workspace(cloud, source, digest, images, addresses, shards, selected, home, departments=owners)


def topology_folder(source: Path) -> Path:
    """Return the folder that paths in a topology are relative to."""
    return source if source.is_dir() else source.parent


def _select_sites(cloud: Cloud, sites: tuple[str, ...]) -> tuple[str, ...]:
    for site in sites:
        if site not in cloud.sites:
            known = ", ".join(cloud.sites)
            what = Text(f"the topology has no site '{site}'", f"拓扑中没有数据中心“{site}”")
            raise WrongUsage(what, code="site-unknown", fix=Text(f"choose one of: {known}", f"可选：{known}"))
    return tuple(site for site in cloud.sites if not sites or site in sites)


def select_departments(cloud: Cloud, names: tuple[str, ...]) -> tuple[str, ...]:
    """Return the permanent names of the departments that the user named. Raises WrongUsage for an unknown one."""
    permanent = {cloud.current_names.translate_department(name): name for name in cloud.departments}
    for name in names:
        if name not in permanent:
            what = Text(
                f"the topology has no department '{name}'; a removed department is deleted only without --department",
                f"拓扑中没有部门“{name}”；删除已移除的部门时不能使用 --department",
            )
            raise WrongUsage(what, code="department-unknown", where="--department", fix=suggest_value(name, permanent))
    return tuple(dict.fromkeys(permanent[name] for name in names))


def removed_stacks(records: Mapping[str, BuildRecord], workspace: Workspace) -> tuple[BuildRecord, ...]:
    """Return the records of stacks that are no longer in the topology.

    This covers the selected sites and, if all sites are selected, sites that were removed from the topology. If
    departments are selected, it covers only their stacks.
    """
    live = {shard.stack for shard in workspace.shards}
    all_selected = len(workspace.sites) == len(workspace.cloud.sites)
    return tuple(
        r
        for r in records.values()
        if r.stack not in live and (r.site in workspace.sites or (all_selected and r.site not in workspace.cloud.sites))
        if not workspace.departments or parse_department(r.stack) in workspace.departments
    )
