"""In-process implementation of Pulumi's resource monitor and engine services."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from google.protobuf import empty_pb2
from pulumi.runtime.proto import engine_pb2, resource_pb2

from govcloud.errors import GovcloudError
from stacks.engine import urns
from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.drift import observe_resource
from stacks.engine.events import Op, ResourceChange
from stacks.engine.executors import ResourceTask, TaskExecutor
from stacks.engine.goals import ResourceGoal, read_goal
from stacks.engine.paths import restore_paths
from stacks.engine.provider import ApiRejected, InputDiff, Properties, ResponseLost, Unsupported
from stacks.engine.providers import ProviderConnection, ProviderRegistry
from stacks.engine.record import LOG, ResourceError, ResourceSkipped, RunRecord
from stacks.engine.steps import ResourceStep, StepContext, apply_replace_on_changes, choose_step
from stacks.engine.structs import from_struct, to_struct
from stacks.engine.values import UNKNOWN, escape_unknowns, has_secret, has_unknown, mark_secret_outputs, without_unknown

_FEATURES = (
    resource_pb2.RESOURCE_MONITOR_FEATURE_SECRETS,
    resource_pb2.RESOURCE_MONITOR_FEATURE_RESOURCE_REFERENCES,
    resource_pb2.RESOURCE_MONITOR_FEATURE_ALIAS_SPECS,
    resource_pb2.RESOURCE_MONITOR_FEATURE_DELETED_WITH,
    resource_pb2.RESOURCE_MONITOR_FEATURE_INVOKE_DEPENDS_ON,
)
_LEVELS = {engine_pb2.DEBUG: 10, engine_pb2.INFO: 20, engine_pb2.WARNING: 30, engine_pb2.ERROR: 40}
_REFERENCE = "pulumi:pulumi:StackReference"
_GET_RESOURCE = "pulumi:pulumi:getResource"


class AlreadyReported(Exception):
    """Raised inside the Pulumi program to abort it after a failure that the engine has already recorded."""


class ResourceMonitor:
    """The in-process service that receives the Pulumi SDK's resource registrations.

    If one resource fails, the SDK gets a FAIL result for that resource, so that independent resources continue.
    """

    def __init__(self, record: RunRecord, providers: ProviderRegistry, executor: TaskExecutor) -> None:
        self._record, self._providers, self._executor = record, providers, executor
        self._reads = ReadHandler(record, providers)

    def GetDeploymentInfo(self, _: empty_pb2.Empty, **__: Any) -> resource_pb2.DeploymentInfo:  # noqa: N802  name set by the gRPC protocol
        record = self._record
        return resource_pb2.DeploymentInfo(
            project=record.request.project,
            stack=record.state.name,
            organization=record.request.organization,
            dryRun=record.dry_run,
            parallel=record.request.parallel,
            supportedFeatures=_FEATURES,
        )

    def SignalAndWaitForShutdown(self, _: empty_pb2.Empty, **__: Any) -> empty_pb2.Empty:  # noqa: N802  name set by the gRPC protocol
        return empty_pb2.Empty()

    def RegisterResource(  # noqa: N802  name set by the gRPC protocol
        self, request: resource_pb2.RegisterResourceRequest, **_: Any
    ) -> resource_pb2.RegisterResourceResponse:
        urn = self._urn(request.parent, request.type, request.name)
        failed = resource_pb2.RegisterResourceResponse(urn=urn, result=resource_pb2.FAIL)

        def register() -> resource_pb2.RegisterResourceResponse:
            self._record.start(urn)
            resource = self._register(read_goal(request, urn))
            outputs = {key: value for key, value in resource["outputs"].items() if key != "id" and key[:2] != "__"}
            return resource_pb2.RegisterResourceResponse(
                urn=urn, id=resource.get("id") or "", object=to_struct(outputs)
            )

        makes = self._record.request.mode != "recover"
        return self._run_recording_errors(
            ResourceChange(Op.CREATE if makes else Op.READ, urn, request.type), register, failed
        )

    def RegisterResourceOutputs(  # noqa: N802  name set by the gRPC protocol
        self, request: resource_pb2.RegisterResourceOutputsRequest, **_: Any
    ) -> empty_pb2.Empty:
        stored, outputs = self._record.registered.get(request.urn), from_struct(request.outputs)
        if urns.type_of(request.urn) == urns.STACK_TYPE:
            # Stack outputs are stored only once it is known whether the program succeeded.
            self._record.root_outputs = outputs
        elif stored is not None:
            known = outputs if self._record.preview else without_unknown(outputs, stored.get("outputs") or {})
            self._store_outputs(stored, known)
        return empty_pb2.Empty()

    def _store_outputs(self, stored: Resource, outputs: dict[str, Any]) -> None:
        if stored.get("outputs") == outputs:
            return
        resource = {**stored, "outputs": outputs, "modified": utc_timestamp()}
        self._record.register(resource)
        if not self._record.preview:
            self._record.state.put(resource, sync=False)

    def ReadResource(  # noqa: N802  name set by the gRPC protocol
        self, request: resource_pb2.ReadResourceRequest, **_: Any
    ) -> resource_pb2.ReadResourceResponse:
        urn = self._urn(request.parent, request.type, request.name)
        failed = resource_pb2.ReadResourceResponse(urn=urn, result=resource_pb2.FAIL)
        return self._run_recording_errors(
            ResourceChange(Op.READ, urn, request.type), lambda: self._reads.read_resource(request, urn), failed
        )

    def ExistsResource(  # noqa: N802  name set by the gRPC protocol
        self, request: resource_pb2.ExistsResourceRequest, **_: Any
    ) -> resource_pb2.ExistsResourceResponse:
        unknown = resource_pb2.ExistsResourceResponse(unknown=True)
        change = ResourceChange(Op.READ, self._urn(request.parent, request.type, request.id), request.type)
        return self._run_recording_errors(change, lambda: self._reads.exists(request), unknown)

    def Invoke(  # noqa: N802  name set by the gRPC protocol
        self, request: resource_pb2.ResourceInvokeRequest, **_: Any
    ) -> resource_pb2.ResourceInvokeResponse:
        change = ResourceChange(Op.READ, self._urn("", request.tok, "invoke"), request.tok)
        unknown = resource_pb2.ResourceInvokeResponse(unknown=True)
        before = len(self._record.outcome.failures)
        response = self._run_recording_errors(change, lambda: self._reads.invoke(request), unknown)
        if response is unknown and len(self._record.outcome.failures) > before:
            # A plain invoke (a Pulumi function call) returns its result to program code, which needs it to continue.
            raise AlreadyReported(request.tok)
        return response

    def Call(self, request: resource_pb2.ResourceCallRequest, **_: Any) -> None:  # noqa: N802  name set by the gRPC protocol
        self._reject_unsupported(
            f"{request.tok}: the embedded engine does not support method calls; use --engine pulumi"
        )

    def RegisterPackage(self, request: resource_pb2.RegisterPackageRequest, **_: Any) -> None:  # noqa: N802  as above
        self._reject_unsupported(
            f"{request.name}: the embedded engine does not support parameterized packages; use --engine pulumi"
        )

    def _reject_unsupported(self, message: str) -> None:
        self._record.stop()
        self._record.report_failure(
            ResourceChange(Op.READ, self._urn("", urns.STACK_TYPE, message.partition(":")[0]), ""), message
        )
        raise AlreadyReported(message)

    def _urn(self, parent: str, type_: str, name: str) -> str:
        return urns.make_urn(self._record.state.name, self._record.request.project, parent, type_, name)

    def _run_recording_errors[Response](
        self, change: ResourceChange, act: Callable[[], Response], failed: Response
    ) -> Response:
        record = self._record
        try:
            return act()
        except ResourceSkipped:
            return failed
        except ResourceError as err:
            record.report_failure(change, str(err), unknown=err.unknown, cause=err)
        except Unsupported as err:
            record.stop()
            record.report_failure(change, str(err))
        except ResponseLost as err:
            record.report_failure(change, f"no response: {err}", unknown=True, cause=err)
        except ApiRejected as err:
            record.report_failure(change, str(err), cause=err)
        except GovcloudError as err:
            record.stop()
            record.report_failure(change, err.say("en"), cause=err)
        except Exception as err:  # noqa: BLE001  an engine bug must not hide the results of other resources
            LOG.exception("%s", change.urn)
            record.stop()
            record.report_failure(change, f"internal error: {type(err).__name__}: {err}", unknown=True)
        return failed

    def _register(self, goal: ResourceGoal) -> Resource:
        record = self._record
        former = urns.list_former_urns(
            urns.UrnParts(record.state.name, record.request.project, goal.parent, goal.type, goal.name),
            goal.aliases,
            record.former_urns.get(goal.parent, ()),
        )
        record.former_urns[goal.urn] = former
        record.apply_alias(goal.urn, former)
        record.check_can_start(goal.urn, goal.to_resource(goal.inputs))
        if goal.is_provider:
            return self._providers.register(goal)
        return self._register_custom(goal) if goal.custom else self._register_component(goal)

    def _register_component(self, goal: ResourceGoal) -> Resource:
        old = self._record.get_stored(goal.urn)
        kept = {key: (old or {}).get(key) or utc_timestamp() for key in ("created", "modified")}
        resource = goal.to_resource(goal.inputs) | kept | {"outputs": (old or {}).get("outputs") or {}}
        self._record.register(resource)
        if not self._record.preview and resource != old:
            self._record.state.put(resource, sync=False)
        self._record.report_done(ResourceChange(Op.SAME if old else Op.CREATE, goal.urn, goal.type))
        return resource

    def _register_custom(self, goal: ResourceGoal) -> Resource:
        goal = replace(goal, provider=self._providers.resolve_reference(goal.provider, goal.type, goal.version))
        if self._record.has_provider_failed(goal.provider):
            raise ResourceSkipped
        connection = self._providers.get_connection(goal.provider)
        stored = self._record.get_stored(goal.urn)
        old = self._refresh_resource(stored, connection) if stored and self._record.request.refresh else stored
        inputs = self._check_inputs(goal, old, old, connection)
        step = self._plan_step(goal, old, inputs, connection)
        if step.op is Op.REPLACE:
            # Generate a new name for the replacement, so that it does not collide with the old object's.
            inputs = self._check_inputs(goal, old, None, connection)
        return self._executor.execute(ResourceTask(goal, stored, old, inputs, step, connection))

    @staticmethod
    def _check_inputs(
        goal: ResourceGoal, old: Resource | None, named: Resource | None, connection: ProviderConnection
    ) -> dict[str, Any]:
        inputs = connection.check(goal, named)
        return restore_paths(inputs, old.get("inputs") or {}, goal.ignore_changes) if old else inputs

    def _refresh_resource(self, stored: Resource, connection: ProviderConnection) -> Resource | None:
        if stored.get("pendingReplacement") or not self._providers.has_known_inputs(stored["provider"]):
            return stored
        seen = observe_resource(connection, stored)
        if seen is None:
            self._record.report_done(ResourceChange(Op.FORGET, stored["urn"], stored["type"], stored["id"]))
            if not self._record.preview:
                self._record.state.record_deleted(stored)
        return seen.resource if seen else None

    @staticmethod
    def _plan_step(
        goal: ResourceGoal, old: Resource | None, inputs: dict[str, Any], connection: ProviderConnection
    ) -> ResourceStep:
        if old is None or old.get("pendingReplacement"):
            return choose_step(StepContext(old, goal.import_id, InputDiff(), goal.delete_before_replace))
        before = old.get("inputs") or {}
        diff = connection.diff(goal.type, before, inputs, old.get("outputs") or {})
        diff = apply_replace_on_changes(diff, goal.replace_on_changes, before, inputs)
        step = choose_step(StepContext(old, goal.import_id, diff, goal.delete_before_replace))
        return replace(step, op=Op.UPDATE) if step.op is Op.SAME and old.get("interruptedUpdate") else step


class EngineService:
    """Pulumi's engine service. It forwards SDK logs to Python logging; its other calls are not needed in-process."""

    def Log(self, request: engine_pb2.LogRequest, **_: Any) -> empty_pb2.Empty:  # noqa: N802  name set by the gRPC protocol
        LOG.log(_LEVELS[request.severity], "%s", request.message)
        return empty_pb2.Empty()

    def RequirePulumiVersion(  # noqa: N802  name set by the gRPC protocol
        self, _: engine_pb2.RequirePulumiVersionRequest, **__: Any
    ) -> engine_pb2.RequirePulumiVersionResponse:
        return engine_pb2.RequirePulumiVersionResponse()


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
