"""Plans a deployment for `govcloud plan`: its changes to stacks, hosts, the applications' data and defaults."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, InputInvalid
from govcloud.text import Text
from inventories.vault import SECRETS_FILE
from operations.maintenance.host_impact import predict_host_impacts
from operations.maintenance.site_replacement import require_removed_sites
from playbooks.controller.application_data import DataChange, plan_data_changes
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.reader_role import describe_withheld_role, list_withheld_sites
from stacks.rollout.deploy import preview
from stacks.rollout.deployed_topology import collect_topology_files, find_changed_defaults
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.prune import prune
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace, select_departments
from stacks.store.sharing import try_pull_state
from topology.changes.defaults import ChangedDefault
from topology.model import Cloud


@dataclass(frozen=True)
class DeploymentPlan:
    """The result of `govcloud plan`: stack changes and host changes. `hosts` is None if they could not be planned."""

    stacks: PlanReport
    hosts: list[dict[str, Any]] | None
    removed: list[dict[str, str]]
    data: Sequence[DataChange] = ()
    data_refusal: GateRefused | None = None
    defaults: Sequence[ChangedDefault] = ()

    @property
    def exit_code(self) -> int:
        return self.data_refusal.exit_code if self.data_refusal else self.stacks.exit_code

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return (*self.stacks.messages, self.data_refusal) if self.data_refusal else self.stacks.messages

    def document(self) -> dict[str, Any]:
        return {
            **self.stacks.document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "hosts": self.hosts,
            "removed": self.removed,
            "data": [change.document() for change in self.data],
            "defaults": [change._asdict() for change in self.defaults],
        }


def plan_deployment(
    cloud: DeployedCloud, options: RunOptions, retire_data: frozenset[str], terminal: Terminal
) -> DeploymentPlan:
    """Return what `deploy` would change, without changing anything at any site."""
    stacks = preview(read_all_inputs(cloud, options), options, terminal)
    try_pull_state(cloud.home, cloud.note)
    require_removed_sites(cloud, options.retired_sites)
    data = plan_data_changes(cloud.cloud, cloud.home, retire_data)
    hosts = _plan_host_changes(cloud, options)
    undeclared = []
    if should_prune(options):
        undeclared = prune(cloud.build_workspace(options.sites), options, terminal, dry_run=True)
    removed = [asdict(resource) for resource in undeclared]
    return DeploymentPlan(stacks, hosts, removed, data.changes, data.refusal, list_changed_defaults(cloud))


def read_all_inputs(cloud: DeployedCloud, options: RunOptions) -> Workspace:
    """Derive the selected stacks, and read the files that the topology names, which `freeze_inputs` then keeps."""
    workspace = cloud.build_workspace(options.sites, options.departments)
    if cloud.cloud.duties.supervise:
        before = list_withheld_sites(cloud.cloud, cloud.home)
        try_pull_state(cloud.home, cloud.note)  # another machine may have tested the supervisors' role
        if withheld := list_withheld_sites(cloud.cloud, cloud.home):
            cloud.note(describe_withheld_role(withheld))
        if withheld != before:
            workspace = cloud.build_workspace(options.sites, options.departments)
    with suppress(InputInvalid):  # saving the files reports this
        collect_topology_files(workspace)
    return workspace


def should_prune(options: RunOptions) -> bool:
    """--refresh deletes undeclared resources, but not with --department, because the search covers whole sites."""
    return options.refresh and not options.departments


def has_hosts(cloud: DeployedCloud) -> bool:
    return (cloud.home.folder / SECRETS_FILE).exists()


def list_changed_defaults(cloud: DeployedCloud) -> list[ChangedDefault]:
    return find_changed_defaults(cloud.cloud, cloud.home.folder) if has_hosts(cloud) else []


def list_selected_services(cloud: Cloud, options: RunOptions) -> tuple[str, ...] | None:
    """Return the selected departments' services that have hosts, or None if all departments are selected."""
    if not options.departments:
        return None
    owners = select_departments(cloud, options.departments)
    return tuple(
        name for name, one in cloud.services.items() if one.department in owners and any(one.placement.values())
    )


def _plan_host_changes(cloud: DeployedCloud, options: RunOptions) -> list[dict[str, Any]] | None:
    services = list_selected_services(cloud.cloud, options)
    if not has_hosts(cloud) or services == ():
        return []
    try:
        impacts = predict_host_impacts(cloud, options.sites)
        return [impact.document() for impact in impacts if services is None or impact.service in services]
    except GovcloudError as error:
        cloud.note(Text(f"could not plan host changes: {error.what.en}", f"未能规划主机变更：{error.what.zh}"))
        return None
