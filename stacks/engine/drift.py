"""Detects drift between cloud objects and a stack's state, and refreshes the state to match them."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from govcloud.errors import GovcloudError
from stacks.engine.deletes import owns_cloud_object
from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.events import Op, ResourceChange
from stacks.engine.provider import ApiRejected, Properties, ResponseLost, Unsupported
from stacks.engine.providers import ProviderConnection, ProviderRegistry
from stacks.engine.record import ResourceError, ResourceSkipped, RunRecord, make_change
from stacks.engine.values import has_secret, mark_secret, mark_secret_outputs, reveal_secrets


@dataclass(frozen=True)
class ObservedResource:
    """A state entry updated to match the real OpenStack object. `keys` names the properties that had drifted."""

    resource: Resource
    keys: tuple[str, ...]


def observe_resource(connection: ProviderConnection, resource: Resource) -> ObservedResource | None:
    """Read a resource's cloud object; return None if it is gone. Raises ApiRejected or ResponseLost."""
    outputs = connection.read(resource)
    return None if outputs is None else merge_actual_outputs(connection, resource, outputs)


def merge_actual_outputs(connection: ProviderConnection, resource: Resource, outputs: Properties) -> ObservedResource:
    """Return the resource with the object's actual outputs, and with drifted inputs set to their actual values."""
    inputs, before = resource.get("inputs") or {}, resource.get("outputs") or {}
    drifted = _find_drifted_inputs(connection, resource["type"], inputs, outputs)
    named = set(resource.get("additionalSecretOutputs") or ())
    after = mark_secret_outputs({**before, **outputs}, {**inputs, **drifted}, named)
    moved = {key for key in outputs if not key.startswith("__") and reveal_secrets(before.get(key)) != outputs[key]}
    current = {**resource, "inputs": {**inputs, **drifted}, "outputs": after}
    return ObservedResource(current, tuple(sorted(moved | set(drifted))))


def _find_drifted_inputs(
    connection: ProviderConnection, type_: str, inputs: Properties, outputs: Properties
) -> Properties:
    plain = reveal_secrets(inputs)
    actual = {key: outputs[key] for key in plain if key in outputs and not key.startswith("__")}
    if all(plain[key] == value for key, value in actual.items()):
        return {}
    # Only the provider knows which spellings of a value are equivalent.
    changed = connection.diff(type_, {**plain, **actual}, plain, outputs).changed
    return {
        key: mark_secret(actual[key]) if has_secret(inputs[key]) else actual[key] for key in changed if key in actual
    }


class StackRefresher:
    """Reads every object of a stack, removes missing ones from the state and records drift."""

    def __init__(self, record: RunRecord, providers: ProviderRegistry) -> None:
        self._record, self._providers = record, providers

    def run(self) -> None:
        resources = [resource for resource in self._record.state.live.values() if owns_cloud_object(resource)]
        with ThreadPoolExecutor(self._record.request.parallel, "refresh") as pool:
            list(pool.map(self._try_refresh, resources))

    def _try_refresh(self, sealed: Resource) -> None:
        started = time.monotonic()
        try:
            self._record.check_cancel()
            change = self._refresh_resource(self._record.state.secrets.decrypt(sealed))
        except ResourceSkipped:
            return
        except (ResourceError, ApiRejected, ResponseLost, Unsupported) as err:
            self._record.report_failure(
                make_change(Op.READ, sealed), str(err), seconds=time.monotonic() - started, cause=err
            )
        except GovcloudError as err:
            self._record.report_failure(make_change(Op.READ, sealed), err.say("en"), cause=err)
        else:
            self._record.report_done(change, time.monotonic() - started)

    def _refresh_resource(self, resource: Resource) -> ResourceChange:
        seen, state = (
            observe_resource(self._providers.get_connection(resource["provider"]), resource),
            self._record.state,
        )
        if seen is None:
            state.record_deleted(resource)
            return make_change(Op.FORGET, resource)
        if not seen.keys:
            return make_change(Op.SAME, resource)
        state.put({**seen.resource, "modified": utc_timestamp()}, sync=False)
        return ResourceChange(Op.UPDATE, resource["urn"], resource["type"], resource["id"], seen.keys)
