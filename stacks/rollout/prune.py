"""Removes resources added outside the topology: security group rules, unused ports, roles, routes, address pairs."""

from collections.abc import Callable, Iterator

from govcloud.errors import GovcloudError
from govcloud.text import Text
from stacks.rollout.backends import create_backends
from stacks.rollout.deploy import raise_if_interrupted
from stacks.rollout.drift import DriftItem, managed_ids, undeclared_resources
from stacks.rollout.locking import lock_cloud
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import DeployBackends
from stacks.rollout.records import BuildResult
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Terminal, confirm_action
from stacks.rollout.workspace import Workspace
from stacks.sites import call_catching_errors


def prune(workspace: Workspace, options: RunOptions, terminal: Terminal, *, dry_run: bool = False) -> list[DriftItem]:
    """Show the resources that the topology does not declare, remove them after confirmation, and return them.

    Raises GateRefused if the removal is not confirmed, or the site's error if a removal fails.
    """
    with lock_cloud(workspace.home, "govcloud deploy", terminal.note, needed=not dry_run) as (stop, _):
        found = dict(_find_removable(workspace, create_backends(workspace, options, terminal), terminal.note))
        raise_if_interrupted(stop)
        for item in found:
            named = f"{item.site}: {item.what} ({item.id})"
            terminal.note(
                Text(f"not declared in the topology, to be removed: {named}", f"拓扑中未声明，将被删除：{named}")
            )
        if found and not dry_run:
            what = Text(f"remove {len(found)} undeclared resource(s)", f"删除 {len(found)} 个未声明的资源")
            with interruptible_prompt():
                confirm_action(terminal, what, yes=options.yes)
            for item, remove in found.items():
                if isinstance(error := call_catching_errors(item.site, remove), GovcloudError):
                    error.where = f"{item.site}: {item.what}"
                    raise error
        return list(found)


def _find_removable(
    workspace: Workspace, backends: DeployBackends, note: Callable[[Text], None]
) -> Iterator[tuple[DriftItem, Callable[[], object]]]:
    """Yield each removable undeclared resource with the function that removes it.

    A site with an unrecorded or interrupted stack is skipped, because that stack's resources would look undeclared.
    """
    records = known_stacks(workspace.home)
    finished = {record.stack for record in records.values() if record.result in {BuildResult.DONE, BuildResult.FAILED}}
    incomplete_sites = {shard.site for shard in workspace.shards if shard.stack not in finished}
    complete_sites = workspace.entries(site for site in workspace.sites if site not in incomplete_sites)
    inventories = backends.inventories(complete_sites, workspace.cloud.name) if complete_sites else {}
    for site in workspace.sites:
        inventory = inventories.get(site)
        if inventory is None or isinstance(inventory, GovcloudError):
            note(
                Text(
                    f"{site}: skipped the check for undeclared resources (site unreadable or not fully deployed)",
                    f"{site}：本次未检查未声明的资源（该中心无法读取或尚未部署完成）",
                )
            )
            continue
        for resource in undeclared_resources(workspace, inventory, managed_ids(site, records, backends)):
            if resource.remove:
                yield DriftItem.from_undeclared(site, resource), resource.remove
