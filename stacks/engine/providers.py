"""Tracks the Pulumi providers that a stack uses, and wraps calls to them to handle secrets and timeouts."""

import threading
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.events import Op, ResourceChange
from stacks.engine.goals import ResourceGoal
from stacks.engine.provider import (
    ApiRejected,
    CloudObject,
    CreationWindow,
    InputDiff,
    Properties,
    ResourceProvider,
    ResponseLost,
    Unsupported,
)
from stacks.engine.record import ResourceError, RunRecord
from stacks.engine.urns import PROVIDER_PREFIX, make_urn, package_of, provider_urn
from stacks.engine.values import UNKNOWN, has_secret, has_unknown, mark_secret, reveal_secrets

_INTERNAL = "__internal"


class ProviderConnection:
    """Wraps a provider for the engine: passes it secrets in plain text, applies timeouts and counts calls.

    Methods that call the API raise only ApiRejected, ResponseLost or Unsupported.
    """

    def __init__(self, provider: ResourceProvider, record: RunRecord) -> None:
        self._provider, self._record = provider, record

    def check(self, goal: ResourceGoal, old: Resource | None) -> Properties:
        """Validate a resource's inputs and return them with defaults added. Secret values stay marked as secret."""
        before = reveal_secrets(old["inputs"]) if old and old.get("inputs") else None
        checked = self._provider.check(goal.type, reveal_secrets(goal.inputs), before, goal.urn)
        return {key: _mark_if_secret(value, goal.inputs.get(key)) for key, value in checked.items()}

    def diff(self, type_: str, old: Properties, new: Properties, outputs: Properties) -> InputDiff:
        return self._provider.diff(type_, reveal_secrets(old), reveal_secrets(new), reveal_secrets(outputs))

    def create(self, resource: Resource) -> CloudObject:
        inputs, seconds = reveal_secrets(resource["inputs"]), self._timeout_for(resource, "create")
        return self._call_provider(lambda: self._provider.create(resource["type"], inputs, seconds))

    def read(self, resource: Resource) -> Properties | None:
        inputs, seconds = reveal_secrets(resource.get("inputs") or {}), self._timeout_for(resource, "read")
        return self._call_provider(lambda: self._provider.read(resource["type"], resource["id"], inputs, seconds))

    def update(self, resource: Resource, old: Properties, changed: Sequence[str]) -> Properties:
        """Update a resource's object to match its inputs. `old` are its current inputs."""
        type_, id_, new, seconds = (
            resource["type"],
            resource["id"],
            resource["inputs"],
            self._timeout_for(resource, "update"),
        )
        return self._call_provider(
            lambda: self._provider.update(type_, id_, reveal_secrets(old), reveal_secrets(new), changed, seconds)
        )

    def delete(self, resource: Resource) -> None:
        inputs, outputs = reveal_secrets(resource.get("inputs") or {}), reveal_secrets(resource.get("outputs") or {})
        seconds = self._timeout_for(resource, "delete")
        self._call_provider(lambda: self._provider.delete(resource["type"], resource["id"], inputs, outputs, seconds))

    def find(self, resource: Resource, known: frozenset[str], started_at: float = 0.0) -> list[CloudObject]:
        """Return the objects that an interrupted create of this resource may have produced.

        If the create's start time `started_at` is known, objects from another time are marked as someone else's.
        """
        inputs, seconds = reveal_secrets(resource["inputs"]), self._timeout_for(resource, "find")
        window = CreationWindow(started_at, started_at + self._timeout_for(resource, "create")) if started_at else None
        return self._call_provider(lambda: self._provider.find(resource["type"], inputs, known, seconds, window))

    def find_existing(self, resource: Resource, known: frozenset[str]) -> list[CloudObject]:
        """Return the existing objects that correspond to the resource. Its inputs may contain unknown values."""
        inputs, seconds = reveal_secrets(resource["inputs"]), self._timeout_for(resource, "find")
        return self._call_provider(lambda: self._provider.find_existing(resource["type"], inputs, known, seconds))

    def invoke(self, token: str, args: Mapping[str, Any]) -> Properties:
        seconds = self._record.request.budgets(token, "invoke")
        return self._call_provider(lambda: self._provider.invoke(token, reveal_secrets(dict(args)), seconds))

    def _timeout_for(self, resource: Resource, op: str) -> float:
        own: float | None = (resource.get("customTimeouts") or {}).get(op)
        return own or self._record.request.budgets(resource["type"], op)

    def _call_provider[T](self, call: Callable[[], T]) -> T:
        self._record.count_call()
        try:
            return call()
        except ApiRejected, ResponseLost, Unsupported:
            raise
        except Exception as err:  # a provider bug leaves the outcome unknown, just like a lost connection
            raise ResponseLost(f"{type(err).__name__}: {err}") from err


def _mark_if_secret(value: Any, given: Any) -> Any:
    if not has_secret(given):
        return value
    return given if reveal_secrets(given) == value else mark_secret(value)


class ProviderRegistry:
    """The providers declared by the program or referenced by the state.

    `ready` is called once with each provider's URN before that provider is first used.
    """

    def __init__(self, record: RunRecord, ready: Callable[[str], None]) -> None:
        self._record, self._ready = record, ready
        self._connections: dict[str, ProviderConnection] = {}
        self._defaults: dict[tuple[str, str], str] = {}
        self._lock, self._defaults_lock = threading.Lock(), threading.Lock()

    def register(self, goal: ResourceGoal) -> Resource:
        """Register a provider declared by the program and return its resource."""
        record, old = self._record, self._record.get_stored(goal.urn)
        inputs = {**goal.inputs, _INTERNAL: {}}
        if goal.version:
            inputs["version"] = goal.version
        outputs = {key: value for key, value in inputs.items() if key != _INTERNAL}
        resource = goal.to_resource(inputs) | {"id": _choose_provider_id(old, record), "outputs": outputs}
        changed = tuple(sorted(_find_changed_keys(old, inputs)))
        op = Op.CREATE if old is None else Op.UPDATE if changed else Op.SAME
        if old and not changed:
            resource |= {"inputs": old["inputs"], "outputs": old["outputs"]}
        resource |= {
            "created": (old or {}).get("created") or utc_timestamp(),
            "modified": (old or {}).get("modified") or utc_timestamp(),
        }
        record.register(resource)
        if not record.preview and resource != old:
            record.state.put(resource, sync=False)
        record.report_done(ResourceChange(op, goal.urn, goal.type, "", changed))
        if not record.preview:
            self._ready(goal.urn)
        return resource

    def resolve_reference(self, goal_provider: str, type_: str, version: str) -> str:
        """Return the provider reference to use: the one given, else the package's default provider."""
        return goal_provider or self._default(package_of(type_), version)

    def _default(self, package: str, version: str) -> str:
        with self._defaults_lock:
            key = (package, version)
            if key not in self._defaults:
                goal = self._default_goal(package, version)
                self._defaults[key] = f"{goal.urn}::{self.register(goal)['id']}"
            return self._defaults[key]

    def _default_goal(self, package: str, version: str) -> ResourceGoal:
        request, type_ = self._record.request, PROVIDER_PREFIX + package
        name = f"default_{version.replace('.', '_')}" if version else "default"
        config: dict[str, Any] = {
            key.partition(":")[2]: mark_secret(value) if key in request.secret_config_keys else value
            for key, value in request.config.items()
            if key.startswith(f"{package}:")
        }
        urn = make_urn(self._record.state.name, request.project, "", type_, name)
        return ResourceGoal(urn, type_, name, custom=True, inputs=config, version=version)

    def get_connection(self, reference: str) -> ProviderConnection:
        """Return the connection for a provider reference. Raises ResourceError if the stack has no such provider."""
        urn = provider_urn(reference)
        with self._lock:
            if urn not in self._connections:
                self._connections[urn] = self._connect(urn)
            return self._connections[urn]

    def _connect(self, urn: str) -> ProviderConnection:
        resource = self._record.registered.get(urn) or self._record.get_stored(urn)
        if resource is None:
            raise ResourceError(f"the resource's provider {urn} is not in the stack")
        inputs = {key: value for key, value in reveal_secrets(resource.get("inputs") or {}).items() if key != _INTERNAL}
        package = resource["type"].removeprefix(PROVIDER_PREFIX)
        return ProviderConnection(self._record.request.connect(package, inputs), self._record)

    def has_known_inputs(self, reference: str) -> bool:
        """Return whether all inputs of a provider are known, so that it can be called."""
        resource = self._record.registered.get(provider_urn(reference)) or {}
        return not has_unknown(resource.get("inputs"))


def _choose_provider_id(old: Resource | None, record: RunRecord) -> str:
    if old:
        return str(old["id"])
    return UNKNOWN if record.preview else str(uuid.uuid4())


def _find_changed_keys(old: Resource | None, inputs: Properties) -> set[str]:
    if old is None:
        return set()
    before, after = reveal_secrets(old.get("inputs") or {}), reveal_secrets(inputs)
    return {key for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
