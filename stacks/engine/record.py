"""Tracks one engine run on a stack: registered resources, changes, failures, and whether new operations may start."""

import logging
import threading
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any

from stacks.engine.deployment import Resource, iter_dependencies
from stacks.engine.events import Op, ProgressEvent, ResourceChange, ResourceFailure, RunOutcome
from stacks.engine.provider import find_user_error
from stacks.engine.request import RunRequest
from stacks.engine.state import StackState
from stacks.engine.urns import provider_urn

LOG = logging.getLogger("govcloud.engine")


class ResourceSkipped(Exception):
    """A resource operation was not started because a dependency failed or the run is stopping."""


class ResourceError(Exception):
    """A resource operation failed. `unknown` is set if its outcome could not be determined."""

    def __init__(self, message: str, *, unknown: bool = False) -> None:
        super().__init__(message)
        self.unknown = unknown


class RunRecord:
    """The resources, changes and failures of one engine run on a stack, shared by all of the run's threads.

    A `preview` writes no state. With `dry_run` (preview or recover), missing objects are not created and the program
    sees their outputs as unknown.
    """

    def __init__(self, state: StackState, request: RunRequest) -> None:
        self.state, self.request = state, request
        self.preview = request.mode == "preview"
        self.dry_run = request.mode in {"preview", "recover"}
        self.outcome = RunOutcome()
        self.registered: dict[str, Resource] = {}
        self.former_urns: dict[str, tuple[str, ...]] = {}
        self.root_outputs: dict[str, Any] | None = None
        self.initial_pending_deletes = frozenset(state.pending_deletes)
        self._failed: set[str] = set()
        self._aliased: dict[str, str] = {}
        self._started: set[str] = set()
        self._reserved: set[str] = set()
        self._stopped = False
        self._condition = threading.Condition()
        self._overlay = self._preview_of_recovery() if self.preview else {}

    def _preview_of_recovery(self) -> dict[str, Resource]:
        # A preview cannot run recovery, so it treats interrupted deletes as done and interrupted updates as still due.
        found: dict[str, Resource] = {}
        for intent in self.state.intents.values():
            old = self.state.live.get(intent.resource["urn"])
            if old and old.get("id") == intent.resource.get("id") and intent.op in {"deleting", "updating"}:
                mark = "pendingReplacement" if intent.op == "deleting" else "interruptedUpdate"
                found[old["urn"]] = {**old, mark: True}
        return found

    # Resources in the state

    def get_stored(self, urn: str) -> Resource | None:
        """Return a resource from the state with its secrets decrypted."""
        urn = self._aliased.get(urn, urn) if self.preview else urn
        sealed = self._overlay.get(urn) or self.state.live.get(urn)
        opened: Resource | None = self.state.secrets.decrypt(sealed) if sealed else None
        return opened

    def apply_alias(self, urn: str, former: Iterable[str]) -> None:
        """Rename a stored resource to `urn` if the state has it only under a `former` URN (a Pulumi alias)."""
        if urn in self.state.live:
            return
        for old in former:
            if old in self.state.live and old not in self.registered:
                if self.preview:
                    self._aliased[urn] = old
                else:
                    self.state.rename(old, urn)
                return

    def list_undeclared(self) -> list[Resource]:
        """Return the resources that are in the stack's state but that the Pulumi program no longer declares."""
        kept = set(self.registered) | set(self._aliased.values())
        return [resource for urn, resource in self.state.live.items() if urn not in kept]

    # Scheduling

    def start(self, urn: str) -> None:
        """Record that work on the resource `urn` has begun. Raises ResourceError if the program declares it twice."""
        with self._condition:
            if urn in self._started:
                raise ResourceError(f"{urn} is declared twice")
            self._condition.wait_for(lambda: urn not in self._reserved)
            self._started.add(urn)

    def reserve(self, urns: Collection[str]) -> frozenset[str]:
        """Block operations on these resources until `release`, and return the URNs that were blocked.

        A resource whose operation has already started is not blocked.
        """
        with self._condition:
            free = frozenset(urns) - self._started
            self._reserved |= free
            return free

    def release(self, urns: Collection[str]) -> None:
        with self._condition:
            self._reserved -= set(urns)
            self._condition.notify_all()

    def check_can_start(self, urn: str, resource: Mapping[str, Any]) -> None:
        """Raise ResourceSkipped if the run is stopping or a dependency of the resource failed."""
        needed = (urn, *iter_dependencies(dict(resource)))
        if self._stopped or any(each in self._failed for each in needed):
            self._failed.add(urn)
            raise ResourceSkipped
        self.check_cancel(urn)

    def check_cancel(self, urn: str = "") -> None:
        """Raise ResourceSkipped if the user cancelled the run."""
        if self.request.cancel.is_set():
            self.outcome.interrupted = True
            self._failed.add(urn)
            raise ResourceSkipped

    def has_provider_failed(self, reference: str) -> bool:
        return provider_urn(reference) in self._failed

    def stop(self) -> None:
        """Prevent new resource operations from starting; those in progress run to completion."""
        self._stopped = True

    @property
    def stopped(self) -> bool:
        return self._stopped

    # Results

    def register(self, resource: Resource) -> None:
        self.registered[resource["urn"]] = resource

    def report_start(self, change: ResourceChange) -> None:
        self._notify_listener(ProgressEvent("start", change))

    def report_done(self, change: ResourceChange, seconds: float = 0.0, *, listed: bool = True) -> None:
        """Report a successful resource operation. With `listed`, also add it to the run's list of changes."""
        with self._condition:
            if listed:
                self.outcome.changes.append(change)
        self._notify_listener(ProgressEvent("done", change, seconds))

    def report_failure(
        self,
        change: ResourceChange,
        error: str,
        *,
        unknown: bool = False,
        seconds: float = 0.0,
        cause: BaseException | None = None,
    ) -> None:
        with self._condition:
            self._failed.add(change.urn)
            self.outcome.failures.append(ResourceFailure(change.urn, change.op, error, unknown, find_user_error(cause)))
        self._notify_listener(ProgressEvent("failed", change, seconds, error))

    def count_call(self) -> None:
        with self._condition:
            self.outcome.api_calls += 1

    def _notify_listener(self, progress: ProgressEvent) -> None:
        try:
            self.request.listen(progress)
        except Exception:  # a failing display must not lose the result of an operation
            LOG.exception("the progress listener failed")


def make_change(op: Op, resource: Mapping[str, Any]) -> ResourceChange:
    return ResourceChange(op, resource["urn"], resource["type"], resource.get("id") or "")


def with_id(change: ResourceChange, id_: str) -> ResourceChange:
    return replace(change, id=id_)
