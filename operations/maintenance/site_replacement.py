"""Takes a data centre out of a cloud, so that the same deployment can give its replicas to a successor.

Nothing is sent to that site. It may be lost for good, and otherwise its stopped servers remain as a last copy.
"""

from collections.abc import Collection, Iterator

from govcloud.errors import GateRefused, WrongUsage
from govcloud.text import Text
from health.findings import ElectingGroupView, ReplicatedView
from inventories.components import Component
from operations.maintenance.observe import check_configured_hosts
from operations.maintenance.switchover import read_cluster_members
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.locking import COMMAND, lock_cloud
from stacks.rollout.obsolete_state import archive_stacks
from stacks.rollout.stack_index import known_stacks
from topology.derived.service_kind import list_databases

ARCHIVE_FOLDER = "retired-sites"
RUNBOOK = "docs/runbooks/replace-site.md"


def require_removed_sites(cloud: DeployedCloud, sites: Collection[str]) -> None:
    """Raise WrongUsage unless each site was deployed and is no longer in the topology."""
    deployed = {record.site for record in known_stacks(cloud.home).values()}
    for site in sites:
        if site in cloud.cloud.sites or not (site in deployed or (cloud.home.folder / ARCHIVE_FOLDER / site).is_dir()):
            raise WrongUsage(
                Text(
                    f"{site} is not a deployed site that the topology has dropped",
                    f"{site} 不是已部署且已从拓扑中删除的中心",
                ),
                code="retire-site-unknown",
                where="--retire-site",
                fix=Text(
                    f"replace the site in the topology first, with a successor of another name ({RUNBOOK})",
                    f"请先在拓扑中以另一名称的新中心取代它（{RUNBOOK}）",
                ),
            )


def require_independent_databases(cloud: DeployedCloud) -> None:
    """Raise GateRefused unless every database runs on declared servers alone.

    The deployment closes the firewalls to all other servers, and one of those could have the newest writes.
    """
    for database, obstacle in _find_obstacles(cloud):
        raise GateRefused(
            Text(f"{obstacle.en}; nothing was changed", f"{obstacle.zh}；未做任何修改"),
            code="retire-site-in-use",
            where=database,
            fix=Text(
                f"with the previous topology, run `govcloud recover` or `govcloud switchover`, stop the old site's "
                f"servers, and wait a minute ({RUNBOOK})",
                f"请使用原拓扑执行 `govcloud recover` 或 `govcloud switchover`，停止旧中心的服务器，"
                f"再等待一分钟（{RUNBOOK}）",
            ),
        )


def _find_obstacles(cloud: DeployedCloud) -> Iterator[tuple[str, Text]]:
    """Skip a database that has no active server left. Its role starts no empty one in place of the data."""
    databases = list_databases(cloud.cloud)
    active = {one.name: one for one in cloud.configured_fleet.hosts if one.active and one.service in databases}
    for view in (entry.view for entry in check_configured_hosts(cloud).views):
        roles = {one.host: one.role for one in view.list_replicas()} if isinstance(view, ReplicatedView) else {}
        if not (hosts := [active[name] for name in roles if name in active]):
            continue
        if not (primary := next((host for host in hosts if roles[host.name] == "primary"), None)):
            obstacle = Text("no remaining active site is known to have the primary", "无法确认主库位于保留的生产中心")
            yield hosts[0].service, obstacle
            continue
        members = view.group_members if isinstance(view, ElectingGroupView) else ()
        if primary.runs(Component.PATRONI):
            members = tuple(member["name"] for member in read_cluster_members(cloud, primary))
        for name in sorted(set(members) - cloud.registry.by_name.keys()):
            yield primary.service, Text(f"{name} is still one of its servers", f"{name} 仍是该数据库的服务器")


def forget_sites(cloud: DeployedCloud, sites: Collection[str]) -> None:
    """Archive the state of these sites' stacks, so that no command manages their resources any more."""
    with lock_cloud(cloud.home, COMMAND, cloud.note):
        for site in sorted(sites):
            archive = cloud.home.folder / ARCHIVE_FOLDER / site
            if stacks := [name for name, record in known_stacks(cloud.home).items() if record.site == site]:
                archive_stacks(dict.fromkeys(stacks, archive), cloud.home)
                cloud.note(
                    Text(
                        f"{site} is retired. Nothing was deleted there; its state is archived in {archive}",
                        f"{site} 已退役。该中心的资源均未删除，其状态已归档到 {archive}",
                    )
                )
