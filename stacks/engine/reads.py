"""Read-only requests of a program: external resources, functions and outputs of other stacks."""

from __future__ import annotations

from typing import Any

from pulumi.runtime.proto import resource_pb2

from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.events import Op, ResourceChange
from stacks.engine.provider import Properties
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import ResourceError, RunRecord
from stacks.engine.structs import from_struct, to_struct
from stacks.engine.values import (
    UNKNOWN,
    escape_unknowns,
    has_secret,
    has_unknown,
    mark_secret_outputs,
)

_REFERENCE = "pulumi:pulumi:StackReference"
_GET_RESOURCE = "pulumi:pulumi:getResource"


class ReadHandler:
    """Serves a Pulumi program's read-only requests: existing resources, lookup functions and stack references.

    In a preview, a result is unknown if it depends on a resource that has not been created yet.
    """

    def __init__(self, record: RunRecord, providers: ProviderRegistry) -> None:
        self._record, self._providers = record, providers

    def read_resource(self, request: resource_pb2.ReadResourceRequest, urn: str) -> resource_pb2.ReadResourceResponse:
        """Read an object that this stack does not manage. Raises ResourceError if it does not exist."""
        reference = self._providers.resolve_reference(request.provider, request.type, request.version)
        resource = self._build_external_resource(request, urn, reference)
        self._record.check_can_start(urn, resource)
        if request.id in {"", UNKNOWN} or not self._providers.has_known_inputs(reference):
            self._record.register({**resource, "outputs": {}})
            return resource_pb2.ReadResourceResponse(urn=urn, properties=request.properties)
        if request.type == _REFERENCE:
            outputs = self._stack_outputs(str(resource["inputs"].get("name") or request.id))
        else:
            read = self._providers.get_connection(reference).read(resource)
            if read is None:
                raise ResourceError(f"there is no {request.type} with ID {request.id}")
            outputs = mark_secret_outputs(read, resource["inputs"], set(request.additionalSecretOutputs))
        self._store_resource(resource, outputs)
        shown = {key: value for key, value in outputs.items() if key != "id" and not key.startswith("__")}
        return resource_pb2.ReadResourceResponse(urn=urn, id=request.id, properties=to_struct(shown))

    @staticmethod
    def _build_external_resource(request: resource_pb2.ReadResourceRequest, urn: str, reference: str) -> Resource:
        resource: Resource = {
            "urn": urn,
            "custom": True,
            "external": True,
            "id": request.id,
            "type": request.type,
            "inputs": from_struct(request.properties),
            "provider": reference,
        }
        optional = {
            "parent": request.parent,
            "dependencies": sorted(request.dependencies),
            "additionalSecretOutputs": list(request.additionalSecretOutputs),
        }
        return resource | {key: value for key, value in optional.items() if value}

    def _store_resource(self, resource: Resource, outputs: Properties) -> None:
        stored = self._record.get_stored(resource["urn"])
        stamps = {key: (stored or {}).get(key) or utc_timestamp() for key in ("created", "modified")}
        resource = {**resource, "outputs": outputs, **stamps}
        self._record.register(resource)
        if not self._record.preview and resource != stored:
            self._record.state.put(resource, sync=False)
        self._record.report_done(ResourceChange(Op.READ, resource["urn"], resource["type"], resource["id"]))

    def _stack_outputs(self, name: str) -> Properties:
        outputs = self._record.request.references(name)
        if outputs is None:
            if self._record.preview:
                return {"name": name}
            raise ResourceError(f"the referenced stack {name} does not exist; deploy it first")
        secret = sorted(key for key, value in outputs.items() if has_secret(value))
        return {"name": name, "outputs": escape_unknowns(dict(outputs)), "secretOutputNames": secret}

    def exists(self, request: resource_pb2.ExistsResourceRequest) -> resource_pb2.ExistsResourceResponse:
        reference = self._providers.resolve_reference(request.provider, request.type, request.version)
        if request.id in {"", UNKNOWN} or not self._providers.has_known_inputs(reference):
            return resource_pb2.ExistsResourceResponse(unknown=True)
        lookup = {"type": request.type, "id": request.id, "inputs": from_struct(request.properties)}
        exists = self._providers.get_connection(reference).read(lookup) is not None
        return resource_pb2.ExistsResourceResponse(exists=exists)

    def invoke(self, request: resource_pb2.ResourceInvokeRequest) -> resource_pb2.ResourceInvokeResponse:
        """Run a Pulumi function such as `getNetwork`. The result is unknown until the resources it depends on exist."""
        args = from_struct(request.args)
        if request.tok == _GET_RESOURCE:
            return _build_invoke_response(self._get_registered(str(args["urn"])))
        reference = self._providers.resolve_reference(request.provider, request.tok, request.version)
        if any(self._is_pending(urn) for urn in request.dependsOn) or self._record.has_provider_failed(reference):
            return resource_pb2.ResourceInvokeResponse(unknown=True)
        self._record.check_can_start("", {"dependencies": list(request.dependsOn), "provider": reference})
        if has_unknown(args) or not self._providers.has_known_inputs(reference):
            return resource_pb2.ResourceInvokeResponse(unknown=True)
        return _build_invoke_response(self._providers.get_connection(reference).invoke(request.tok, args))

    def _is_pending(self, urn: str) -> bool:
        resource = self._record.registered.get(urn)
        return bool(self._record.dry_run and resource and resource["custom"] and not resource.get("id"))

    def _get_registered(self, urn: str) -> dict[str, Any]:
        resource = self._record.registered.get(urn)
        if resource is None:
            raise ResourceError(f"{urn} is not a resource of this program")
        return {"urn": urn, "id": resource.get("id") or "", "state": resource.get("outputs") or {}}


def _build_invoke_response(values: Properties) -> resource_pb2.ResourceInvokeResponse:
    return resource_pb2.ResourceInvokeResponse(**{"return": to_struct(values)})
