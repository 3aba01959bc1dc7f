"""Removes undeclared rules, unused ports, role assignments, routes and addresses from the cloud's own resources."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from pathlib import Path

from govcloud.errors import GovcloudError
from govcloud.text import Text
from stacks.rollout.backends import backends_of
from stacks.rollout.deploy import refuse_stopped
from stacks.rollout.drift import Drifted, additions, held_ids
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import Backends
from stacks.rollout.records import Result
from stacks.rollout.sites import understood
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import asking
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import alone
from stacks.rollout.workspace import Workspace, open_workspace


def prune(
    source: Path,
    options: RunOptions,
    terminal: Terminal,
    confirm: Callable[[Text], None] | None,
) -> list[Drifted]:
    """List the undeclared resources, remove them, and return them. Without `confirm`, only list them.

    Raises GateRefused if the removal is not confirmed, or the site's error if a removal fails.
    """
    workspace = open_workspace(source, os.environ, options.sites)
    with alone(workspace.home, "govcloud deploy", terminal.note, needed=bool(confirm)) as (stop, _):
        found = dict(_removable(workspace, backends_of(workspace, options, terminal), terminal.note))
        refuse_stopped(stop)
        for row in found:
            named = f"{row.site}: {row.what} ({row.id})"
            terminal.note(Text(f"not declared, to be removed: {named}", f"未声明，将被删除：{named}"))
        if found and confirm:
            with asking():
                confirm(Text(f"remove {len(found)} undeclared resource(s)", f"删除 {len(found)} 个未声明的资源"))
            for row, remove in found.items():
                if isinstance(error := understood(row.site, remove), GovcloudError):
                    error.where = f"{row.site}: {row.what}"
                    raise error
        return list(found)


def _removable(
    workspace: Workspace, backends: Backends, note: Callable[[Text], None]
) -> Iterator[tuple[Drifted, Callable[[], object]]]:
    """Yield each removable undeclared resource with the function that removes it.

    A site with an unrecorded or interrupted stack is skipped, because that stack's resources would look undeclared.
    """
    records = known_stacks(workspace.home)
    ended = {record.stack for record in records.values() if record.result in {Result.DONE, Result.FAILED}}
    unsure = {shard.site for shard in workspace.shards if shard.stack not in ended}
    sure = workspace.entries(site for site in workspace.sites if site not in unsure)
    worlds = backends.worlds(sure, workspace.cloud.name) if sure else {}
    for site in workspace.sites:
        world = worlds.get(site)
        if world is None or isinstance(world, GovcloudError):
            note(Text(f"{site}: skipped the check for undeclared resources", f"{site}：本次未检查未声明的资源"))
            continue
        for thing in additions(workspace, world, held_ids(site, records, backends)):
            if thing.remove:
                yield Drifted.added(site, thing), thing.remove
