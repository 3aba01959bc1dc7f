"""Crash recovery: completes or discards operations that were started but have no recorded result."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime

from govcloud.errors import GovcloudError
from stacks.engine.deletes import ResourceDeleter, uses_provider
from stacks.engine.deployment import OperationIntent, Resource, utc_timestamp
from stacks.engine.drift import merge_actual_outputs, observe_resource
from stacks.engine.events import Op
from stacks.engine.provider import ApiRejected, CloudObject, ResponseLost, Unsupported
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import ResourceError, RunRecord, make_change
from stacks.engine.values import mark_secret_outputs

_IN_FLIGHT_S = 10.0
_FIRST_PAUSE = 0.25


class IntentRecovery:
    """Completes or discards a stack's open intents: operations that the journal shows as started but not finished.

    The intents that belong to a provider are resolved before that provider is used for anything else.
    """

    def __init__(self, record: RunRecord, providers: ProviderRegistry, deletes: ResourceDeleter) -> None:
        self._record, self._providers, self._deletes = record, providers, deletes
        self._adopting = threading.Lock()

    def resolve_for_provider(self, urn: str) -> None:
        """Complete or discard the interrupted operations of one provider.

        An operation that cannot be resolved is reported as failed and is not retried.
        """
        self._resolve_all({n: i for n, i in self._record.state.intents.items() if uses_provider(i.resource, urn)})

    def resolve_remaining(self) -> None:
        """Complete or discard the interrupted operations of providers that the program no longer declares."""
        self._resolve_all(dict(self._record.state.intents))

    def _resolve_all(self, intents: dict[int, OperationIntent]) -> None:
        if intents:
            with ThreadPoolExecutor(self._record.request.parallel, "recover") as pool:
                list(pool.map(lambda item: self._try_resolve(*item), intents.items()))

    def _try_resolve(self, number: int, intent: OperationIntent) -> None:
        try:
            self._resolve_intent(number, intent)
        except (ResourceError, ResponseLost, ApiRejected, Unsupported, GovcloudError) as err:
            # Dependent resources must wait until the outcome of this operation is known.
            text = err.say("en") if isinstance(err, GovcloudError) else str(err)
            unknown = isinstance(err, ResponseLost) or (isinstance(err, ResourceError) and err.unknown)
            self._record.report_failure(
                make_change(_OPS[intent.op], intent.resource),
                f"cannot recover the interrupted operation: {text}",
                unknown=unknown,
                cause=err,
            )

    def _resolve_intent(self, number: int, intent: OperationIntent) -> None:
        resource: Resource = self._record.state.secrets.decrypt(intent.resource)
        match intent.op:
            case "creating":
                self._resolve_create(number, resource, intent.at)
            case "updating":
                self._resolve_update(number, resource)
            case "deleting":
                self._resolve_delete(number, intent.resource)
            case _:
                self._record.state.drop_intent(number)

    def _resolve_create(self, number: int, resource: Resource, at: float) -> None:
        unsettled = at + _IN_FLIGHT_S - time.time()
        found = self.find_created(resource, at, min(unsettled, self._record.request.settle))
        if found:
            self.adopt(number, resource, found)
        else:
            self._record.state.drop_intent(number)

    def find_created(self, resource: Resource, started_at: float, timeout: float) -> CloudObject | None:
        """Find the object that an interrupted create produced, or return None.

        `started_at` is the Unix time at which the create started, or 0 if that is unknown.

        Waits `timeout` seconds for a request still in flight. Raises ResourceError, listing the IDs, if several objects
        match or if all matches were created by someone else.
        """
        until, pause = time.monotonic() + timeout, _FIRST_PAUSE
        while True:
            found = self.find_unmanaged(resource, started_at)
            ours = [candidate for candidate in found if not candidate.foreign_created_at]
            if len(ours) > 1:
                ids = ", ".join(sorted(candidate.id for candidate in ours))
                raise ResourceError(
                    f"several objects match: {ids}; delete or rename all but the right one and run again",
                    unknown=True,
                )
            if ours:
                return ours[0]
            if time.monotonic() + pause > until:
                _reject_foreign_objects(found, started_at)
                return None
            time.sleep(pause)
            pause *= 2

    def find_unmanaged(self, resource: Resource, started_at: float = 0.0) -> list[CloudObject]:
        """Return the existing OpenStack objects that match this resource but are not in the stack's state."""
        connection = self._providers.get_connection(resource["provider"])
        return connection.find(resource, self.list_managed_ids(resource["type"]), started_at)

    def list_managed_ids(self, type_: str) -> frozenset[str]:
        """Return the IDs of the stack's objects of one resource type.

        IDs are unique only within a type: a project's Nova, Neutron and Cinder quotas all have the same ID.
        """
        state = self._record.state
        stored = (*list(state.live.values()), *list(state.pending_deletes.values()))
        return frozenset(resource.get("id", "") for resource in stored if resource["type"] == type_)

    def adopt(self, number: int, resource: Resource, found: CloudObject) -> Resource:
        """Record an existing object in the stack's state, with its actual property values as the inputs."""
        connection = self._providers.get_connection(resource["provider"])
        made = {**resource, "id": found.id, "outputs": {}, "created": utc_timestamp(), "modified": utc_timestamp()}
        current = merge_actual_outputs(connection, made, found.outputs).resource
        with self._adopting:
            if found.id in self.list_managed_ids(resource["type"]):
                raise ResourceError(f"{found.id} is already in the stack under another name", unknown=True)
            self._record.state.put(current, number)
        self._record.report_done(make_change(Op.ADOPT, current))
        return current

    def _resolve_update(self, number: int, resource: Resource) -> None:
        state = self._record.state
        stored = state.live.get(resource["urn"])
        if stored is None or stored.get("id") != resource["id"]:
            state.drop_intent(number)
            return
        connection, old = self._providers.get_connection(resource["provider"]), state.secrets.decrypt(stored)
        inputs, outputs = old.get("inputs") or {}, old.get("outputs") or {}
        changed = connection.diff(resource["type"], inputs, resource["inputs"], outputs).changed
        try:
            after = connection.update(resource, inputs, changed)
        except ApiRejected:
            self._reread(number, old)
            return
        secret = mark_secret_outputs(after, resource["inputs"], set(resource.get("additionalSecretOutputs") or ()))
        state.put({**resource, "outputs": secret, "modified": utc_timestamp()}, number)

    def _reread(self, number: int, old: Resource) -> None:
        # A rejected retry does not show whether the first attempt took effect, so read the object.
        seen = observe_resource(self._providers.get_connection(old["provider"]), old)
        if seen is None:
            self._record.state.record_deleted(old, number)
        else:
            self._record.state.put(seen.resource, number)

    def _resolve_delete(self, number: int, resource: Resource) -> None:
        state = self._record.state
        stored = state.live.get(resource["urn"])
        is_live = stored is not None and stored.get("id") == resource.get("id")
        if not is_live and (resource["urn"], resource.get("id", "")) not in state.pending_deletes:
            state.drop_intent(number)
            return
        # If the delete is rejected, the object still exists and this run plans it again.
        with suppress(ApiRejected):
            self._deletes.delete_under_intent(number, resource, pending=is_live)


def _reject_foreign_objects(found: list[CloudObject], started_at: float) -> None:
    if found:
        made = ", ".join(f"{stranger.id} created at {stranger.foreign_created_at}" for stranger in found)
        at = datetime.fromtimestamp(started_at, UTC).isoformat(timespec="seconds")
        raise ResourceError(
            f"the name is in use: {made}. The interrupted create started at {at}, so someone else created that object;"
            " rename or delete it and run again"
        )


_OPS = {"creating": Op.CREATE, "updating": Op.UPDATE, "deleting": Op.DELETE, "reading": Op.READ}
