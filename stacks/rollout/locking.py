"""Locking and preparation shared by all commands that plan or change a cloud."""

import json
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import asdict
from functools import partial
from hashlib import sha256
from threading import Event

from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from stacks.access import unverified_tls_warning
from stacks.rollout.engines import PULUMI
from stacks.rollout.obsolete_state import archive_obsolete_state, obsolete_records, records_with_generation
from stacks.rollout.options import RunOptions
from stacks.rollout.stop import graceful_stop
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import PushState, backend_url, hold_shared_state, hold_sites
from stacks.store.site_lease import SiteLease

HoldBackend = Callable[[StateDirectory, str, Callable[[Text], None], Event], AbstractContextManager[PushState]]
COMMAND = "govcloud deploy"


@contextmanager
def lock_workspace(
    workspace: Workspace, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, PushState]]:
    """Lock the cloud for `command`, and archive the state of sites whose OpenStack was re-created.

    Yields what `lock_cloud` yields.
    """
    warn_unverified_tls(workspace, note)
    with lock_cloud(workspace.home, command, note, needed=needed) as held:
        archive_obsolete_state(workspace, note)
        yield held


@contextmanager
def lock_cloud(
    state_dir: StateDirectory, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, PushState]]:
    """Take the cloud's exclusive lock, both on this machine and in the shared state backend.

    Yields an event that is set on Ctrl-C, and a function that uploads the local state immediately. Read-only commands
    pass `needed=False` to run without the backend. Raises GateRefused if another command holds the lock.
    """
    with hold_local_and_shared_locks(state_dir, command, note, partial(hold_shared_state, needed=needed)) as held:
        yield held


@contextmanager
def hold_local_and_shared_locks(
    state_dir: StateDirectory, command: str, note: Callable[[Text], None], hold_backend: HoldBackend
) -> Iterator[tuple[Event, PushState]]:
    """Lock the cloud on this machine, and then in the state backend by means of `hold_backend`."""
    state_dir.make()
    with (
        hold_cloud_lock(state_dir.lock, command),
        graceful_stop(note) as stop,
        hold_backend(state_dir, command, note, stop) as push_state,
    ):
        yield stop, push_state


def warn_unverified_tls(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Warn, once per command, about sites whose TLS certificates are not verified."""
    if warning := unverified_tls_warning(workspace.entries(workspace.sites)):
        note(warning)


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
