"""Locks a cloud for the build phase of a deployment: only the selected sites if that is safe, otherwise all of it."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import asdict
from hashlib import sha256
from threading import Event

from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from stacks.rollout.engines import PULUMI
from stacks.rollout.locking import lock_workspace, warn_unverified_tls
from stacks.rollout.obsolete_state import archive_obsolete_state, obsolete_records, records_with_generation
from stacks.rollout.options import RunOptions
from stacks.rollout.stop import graceful_stop
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import PushState, backend_url, hold_sites
from stacks.store.site_lease import SiteLease

COMMAND = "govcloud deploy"


@contextmanager
def lock_for_build(
    workspace: Workspace, options: RunOptions, note: Callable[[Text], None]
) -> Iterator[tuple[Event, PushState, SiteLease | None]]:
    """Yield the event that stops the build, the function that uploads the state, and the lease on the selected sites.

    That lease is None if the whole cloud is locked.
    """
    home, is_partial = workspace.home, len(workspace.sites) < len(workspace.cloud.sites)
    if not (is_partial and options.until == "build" and not options.refresh and backend_url(home)):
        with lock_workspace(workspace, COMMAND, note) as (stop, push_state):
            yield stop, push_state, None
        return
    warn_unverified_tls(workspace, note)
    home.make()
    with (
        hold_cloud_lock(home.lock, COMMAND),
        graceful_stop(note) as stop,
        hold_sites(home, workspace.sites, _hash_inputs(workspace), note, stop) as lease,
    ):
        records = workspace.records.read().values()
        # Archiving moves the files of every site, and the Pulumi CLI keeps files that belong to no single site.
        is_obsolete = obsolete_records(records_with_generation(records), workspace.generations)
        if is_obsolete or PULUMI in {options.engine, *(record.engine for record in records)}:
            lease.extend_to_cloud()
            archive_obsolete_state(workspace, note)
        yield stop, lease.push, lease


def _hash_inputs(workspace: Workspace) -> str:
    """Return a hash of what must be identical on all machines that build the cloud's sites at the same time."""
    inputs = (workspace.digest, asdict(workspace.addresses.ledger), dict(workspace.images), workspace.program)
    return sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()
