"""Detects drift between a cloud object and its resource in the stack's state."""

from __future__ import annotations

from dataclasses import dataclass

from stacks.engine.deployment import Resource
from stacks.engine.provider import Properties
from stacks.engine.providers import ProviderConnection
from stacks.engine.values import has_secret, mark_secret, mark_secret_outputs, reveal_secrets


@dataclass(frozen=True)
class ObservedResource:
    """A resource updated to match its cloud object. `keys` are the inputs and outputs that drifted."""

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
