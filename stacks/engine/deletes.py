"""Deletes OpenStack objects in parallel, dependents first. Protected objects and unapproved data loss are refused."""

import time
from collections import defaultdict
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from queue import SimpleQueue

from govcloud.errors import GovcloudError
from stacks.engine.deployment import Resource, iter_dependencies, sort_by_dependencies
from stacks.engine.events import Op
from stacks.engine.provider import UNUSABLE_KEY, ApiRejected, ResponseLost, Unsupported, retry_if_lost
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import ResourceError, ResourceSkipped, RunRecord, make_change
from stacks.engine.request import RunRequest
from stacks.engine.steps import apply_replace_on_changes
from stacks.engine.urns import name_of, provider_urn
from stacks.engine.values import UNKNOWN

ResourceKey = tuple[str, str]


@dataclass(frozen=True)
class DeleteOptions:
    """Options for deleting a set of resources.

    `pending` is set if the resources will be re-created afterwards. `listed` is set if each delete is to appear in the
    run's list of changes.
    """

    pending: bool = False
    listed: bool = True
    together: frozenset[str] = frozenset()


def owns_cloud_object(resource: Resource) -> bool:
    """Return whether deleting the resource from the stack also deletes a real OpenStack object."""
    kept = resource.get("external") or resource.get("retainOnDelete") or resource.get("pendingReplacement")
    return bool(resource["custom"] and not resource["type"].startswith("pulumi:") and not kept)


def find_delete_blocker(request: RunRequest, resource: Resource, verb: str) -> str:
    """Return why a resource may not be deleted or replaced, or "" if it may. `verb` is "delete" or "replace"."""
    urn = resource["urn"]
    if resource.get("protect"):
        return f"{name_of(urn)} is protected and would be {verb}d; set protect=False on it and deploy that first"
    if (resource.get("outputs") or {}).get(UNUSABLE_KEY) or not owns_cloud_object(resource):
        return ""
    if request.stateful(resource["type"]) and urn not in request.allow:
        return f"{name_of(urn)} ({resource['type']}) holds data and would be {verb}d; to allow it, pass --{verb} {urn}"
    return ""


class DeleteOrder:
    """Tracks the order in which resources can be deleted: each is ready once no remaining resource depends on it."""

    def __init__(self, resources: Iterable[Resource]) -> None:
        self._todo = {_key(resource): resource for resource in resources}
        by_urn: dict[str, list[ResourceKey]] = defaultdict(list)
        for key in self._todo:
            by_urn[key[0]].append(key)
        self._dependencies: dict[ResourceKey, set[ResourceKey]] = {}
        self._dependent_counts: dict[ResourceKey, int] = defaultdict(int)
        for key, resource in self._todo.items():
            below = {
                other for urn in set(iter_dependencies(resource)) if urn != key[0] for other in by_urn.get(urn, ())
            }
            self._dependencies[key] = below
            for other in below:
                self._dependent_counts[other] += 1

    def list_ready(self) -> list[Resource]:
        return [resource for key, resource in self._todo.items() if not self._dependent_counts[key]]

    def mark_deleted(self, resource: Resource) -> list[Resource]:
        """Mark a resource as deleted and return the resources that become ready to delete."""
        free = []
        for key in self._dependencies[_key(resource)]:
            self._dependent_counts[key] -= 1
            if not self._dependent_counts[key]:
                free.append(self._todo[key])
        return free


def _key(resource: Resource) -> ResourceKey:
    return resource["urn"], resource.get("id", "")


class ResourceDeleter:
    """Deletes OpenStack objects through their providers and records each delete in the stack's journal."""

    def __init__(self, record: RunRecord, providers: ProviderRegistry) -> None:
        self._record, self._providers = record, providers

    def delete_obsolete(self) -> None:
        """Delete the resources that were replaced or that the program no longer declares.

        If any of them is protected, or holds data and was not approved for deletion, nothing is deleted.
        """
        state = self._record.state
        self._delete_all(list(state.pending_deletes.values()), self._record.list_undeclared())

    def destroy(self) -> None:
        """Delete every resource of the stack.

        If any resource is protected, or holds data and was not approved for deletion, nothing is deleted.
        """
        state = self._record.state
        self._delete_all(list(state.pending_deletes.values()), list(state.live.values()))

    def _delete_all(self, replaced_resources: list[Resource], live: list[Resource]) -> None:
        refused = [
            (resource, why)
            for resource in live
            if (why := find_delete_blocker(self._record.request, resource, "delete"))
        ]
        for resource, why in refused:
            self._record.report_failure(make_change(Op.DELETE, resource), why)
        if refused:
            return
        if self._record.preview:
            for resource in (*replaced_resources, *live):
                self._record.report_done(make_change(Op.DELETE, resource))
            return
        everything = [*replaced_resources, *live]
        deleted = self.delete_in_order(
            everything, DeleteOptions(together=frozenset(resource["urn"] for resource in live))
        )
        if not deleted and self._record.outcome.ok:
            self._record.report_failure(
                make_change(Op.DELETE, everything[0]), "the resources in the state have a dependency cycle"
            )

    def delete_in_order(self, resources: list[Resource], options: DeleteOptions) -> bool:
        """Delete the resources, dependents first, and return whether all were deleted.

        If a resource cannot be deleted, the resources that it depends on are kept.
        """
        order, finished = DeleteOrder(resources), SimpleQueue[tuple[Resource, bool]]()

        def work(resource: Resource) -> None:
            deleted = False
            try:
                deleted = self._try_delete(resource, options)
            finally:
                finished.put((resource, deleted))

        gone = 0
        with ThreadPoolExecutor(self._record.request.parallel, "delete") as pool:
            running = [pool.submit(work, resource) for resource in order.list_ready()]
            left = len(running)
            while left:
                resource, deleted = finished.get()
                left, gone = left - 1, gone + deleted
                for free in order.mark_deleted(resource) if deleted else ():
                    pool.submit(work, free)
                    left += 1
        return gone == len(resources)

    def _try_delete(self, resource: Resource, options: DeleteOptions) -> bool:
        change, started = make_change(Op.DELETE, resource), time.monotonic()
        try:
            self._record.check_cancel()
            self._record.report_start(change)
            self._delete(resource, options)
        except ResourceSkipped:
            return False
        except (ApiRejected, Unsupported, ResourceError) as err:
            unknown = isinstance(err, ResourceError) and err.unknown
            self._record.report_failure(
                change, str(err), unknown=unknown, seconds=time.monotonic() - started, cause=err
            )
            return False
        except ResponseLost as err:
            took = time.monotonic() - started
            self._record.report_failure(change, f"no response: {err}", unknown=True, seconds=took, cause=err)
            return False
        except GovcloudError as err:
            self._record.stop()
            self._record.report_failure(change, err.say("en"), cause=err)
            return False
        listed = options.listed and (
            not resource.get("delete") or _key(resource) in self._record.initial_pending_deletes
        )
        self._record.report_done(change, time.monotonic() - started, listed=listed)
        return True

    def _delete(self, resource: Resource, options: DeleteOptions) -> None:
        state = self._record.state
        if not owns_cloud_object(resource) or resource.get("deletedWith") in options.together:
            state.record_deleted(resource, pending=options.pending)
            return
        number = state.record_intent("deleting", resource)
        self.delete_under_intent(number, resource, pending=options.pending, maybe_deleted=False)

    def delete_under_intent(
        self, number: int, resource: Resource, *, pending: bool, maybe_deleted: bool = True
    ) -> None:
        """Delete an OpenStack object whose deletion the journal already records as started, under intent `number`.

        `maybe_deleted` means that an earlier attempt may have succeeded. Raises ApiRejected and closes the intent if
        the object still exists. Raises ResponseLost and leaves the intent open if the outcome is unknown.
        """
        state = self._record.state
        connection = self._providers.get_connection(resource["provider"])
        opened = state.secrets.decrypt(resource)
        try:
            retry_if_lost(lambda: connection.delete(opened))
        except (ApiRejected, Unsupported) as err:
            if isinstance(err, Unsupported) or not maybe_deleted or connection.read(opened) is not None:
                state.drop_intent(number)
                raise
        state.record_deleted(resource, number, pending=pending)

    def delete_before_replace(self, old: Resource) -> None:
        """Delete an object before its replacement is created, along with the dependents that must also be replaced.

        Raises ResourceError if one of them may not be replaced or could not be deleted.
        """
        record = self._record
        followers = {resource["urn"]: resource for resource in self._find_dependents_to_replace(old)}
        free = record.reserve(followers)
        try:
            going = [resource for urn, resource in followers.items() if urn in free]
            refused = [why for resource in going if (why := find_delete_blocker(record.request, resource, "replace"))]
            if refused:
                raise ResourceError("; ".join(refused))
            if not self.delete_in_order([*going, old], DeleteOptions(pending=True, listed=False)):
                record.check_cancel(old["urn"])
                raise ResourceError("not replaced: the old object, or one that depends on it, could not be deleted")
        finally:
            record.release(free)

    def _find_dependents_to_replace(self, old: Resource) -> list[Resource]:
        state, replaced, found = self._record.state, {old["urn"]}, []
        for resource in sort_by_dependencies(list(state.live.values())):
            uses = resource.get("propertyDependencies") or {}
            keys = [key for key, urns in uses.items() if not replaced.isdisjoint(urns or ())]
            if keys and owns_cloud_object(resource) and self._needs_replacement(state.secrets.decrypt(resource), keys):
                replaced.add(resource["urn"])
                found.append(resource)
        return found

    def _needs_replacement(self, resource: Resource, keys: list[str]) -> bool:
        connection, inputs = self._providers.get_connection(resource["provider"]), resource["inputs"]
        new = {**inputs, **{key: UNKNOWN for key in keys if key in inputs}}
        diff = connection.diff(resource["type"], inputs, new, resource.get("outputs") or {})
        return bool(apply_replace_on_changes(diff, tuple(resource.get("replaceOnChanges") or ()), inputs, new).replace)


def uses_provider(resource: Resource, urn: str) -> bool:
    return provider_urn(resource.get("provider") or "") == urn
