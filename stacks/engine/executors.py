"""Carries out the planned create, update or replace of each resource, or only reports it in a preview.

Each real change is written to the stack's journal before the OpenStack API is called.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Protocol

from stacks.engine.deletes import ResourceDeleter, find_delete_blocker
from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.drift import merge_actual_outputs
from stacks.engine.events import Op, ResourceChange
from stacks.engine.goals import ResourceGoal
from stacks.engine.provider import (
    UNUSABLE_KEY,
    ApiRejected,
    CloudObject,
    Properties,
    ResponseLost,
    Unsupported,
    retry_if_lost,
)
from stacks.engine.providers import ProviderConnection
from stacks.engine.record import ResourceError, RunRecord, with_id
from stacks.engine.recovery import IntentRecovery
from stacks.engine.steps import ResourceStep
from stacks.engine.values import has_unknown, mark_secret_outputs

_CONFLICT = 409
_CREATE_ATTEMPTS = 3
"""The maximum number of attempts for a create that an overloaded service rejects.

Each retry first checks that no object was created.
"""


@dataclass(frozen=True)
class ResourceTask:
    """Everything that an executor needs to create, update, replace or import one OpenStack resource.

    `goal` is the resource as the Pulumi program declares it, and `inputs` are its validated properties. `step` is the
    planned operation. `stored` is the resource's entry in the stack's state, or None if it has none. `old` is the same
    entry, updated from OpenStack if the run refreshes the state.
    """

    goal: ResourceGoal
    stored: Resource | None
    old: Resource | None
    inputs: Properties
    step: ResourceStep
    connection: ProviderConnection

    @property
    def change(self) -> ResourceChange:
        id_ = (self.old or {}).get("id") or ""
        return ResourceChange(self.step.op, self.goal.urn, self.goal.type, id_, self.step.keys, self.step.replace_keys)

    def to_resource(self) -> Resource:
        return self.goal.to_resource(self.inputs)


class TaskExecutor(Protocol):
    """Carries out the operation planned for one resource and returns the resource's new state entry."""

    def execute(self, task: ResourceTask) -> Resource: ...


def _read_for_import(task: ResourceTask) -> Resource:
    """Read an existing OpenStack object that the program imports, and return its state entry.

    Raises ResourceError if the object does not exist or its properties differ from those that the program declares.
    """
    managed_id, wanted = (task.old or {}).get("id"), task.goal.import_id
    if managed_id:
        raise ResourceError(
            f"the stack already manages {managed_id} here, but import_ is {wanted}; remove import_ or use another name"
        )
    resource = {**task.to_resource(), "id": wanted}
    outputs = task.connection.read(resource)
    if outputs is None:
        raise ResourceError(f"cannot import {task.goal.type} {wanted}: no object has that ID")
    observed = merge_actual_outputs(task.connection, {**resource, "outputs": outputs}, outputs)
    ignored = {path.partition(".")[0].partition("[")[0] for path in task.goal.ignore_changes}
    if wrong := set(observed.keys) - ignored:
        raise ResourceError(
            f"{wanted} differs from the program in {', '.join(sorted(wrong))};"
            " declare the actual values, or list them in ignore_changes"
        )
    return {**observed.resource, "created": utc_timestamp(), "modified": utc_timestamp()}


class PreviewExecutor:
    """Executor that only reports planned changes. It calls the API only for imports."""

    def __init__(self, record: RunRecord) -> None:
        self._record = record

    def execute(self, task: ResourceTask) -> Resource:
        resource = self._predict_resource(task)
        self._record.register(resource)
        self._record.report_done(task.change)
        return resource

    def _predict_resource(self, task: ResourceTask) -> Resource:
        resource, old = task.to_resource(), task.old
        if task.step.op is Op.IMPORT and not has_unknown(task.goal.import_id):
            return _read_for_import(task)
        if old is None or task.step.op in {Op.CREATE, Op.IMPORT, Op.REPLACE}:
            return {**resource, "outputs": dict(task.inputs)}
        changed = {key: task.inputs.get(key) for key in task.step.keys}
        return {**resource, "id": old["id"], "outputs": {**(old.get("outputs") or {}), **changed}}


class ApplyExecutor:
    """Executor that creates, updates and replaces OpenStack objects. It journals each change before making it."""

    def __init__(self, record: RunRecord, recovery: IntentRecovery, deletes: ResourceDeleter) -> None:
        self._record, self._recovery, self._deletes = record, recovery, deletes
        self._handlers: dict[Op, Callable[[ResourceTask], Resource]] = {
            Op.SAME: self._keep_unchanged,
            Op.CREATE: self._create,
            Op.UPDATE: self._update,
            Op.REPLACE: self._replace,
            Op.IMPORT: self._import,
        }

    def execute(self, task: ResourceTask) -> Resource:
        """Create, update or replace one resource as planned, and return its new state entry.

        Raises ResourceError if the operation fails, ResourceSkipped if it was not started, and GovcloudError if the
        state cannot be written.
        """
        if task.step.op is not Op.SAME:
            self._record.check_can_start(task.goal.urn, task.to_resource())
            self._record.report_start(task.change)
        started = time.monotonic()
        resource = self._handlers[task.step.op](task)
        self._record.register(resource)
        self._record.report_done(with_id(task.change, resource["id"]), time.monotonic() - started)
        return resource

    def _keep_unchanged(self, task: ResourceTask) -> Resource:
        old = task.old or {}
        kept = {key: old[key] for key in ("id", "outputs", "created", "modified") if key in old}
        resource = task.to_resource() | kept
        if resource != task.stored:
            self._record.state.put(resource, sync=False)
        return resource

    def _import(self, task: ResourceTask) -> Resource:
        resource = _read_for_import(task)
        self._record.state.put(resource)
        return resource

    def _update(self, task: ResourceTask) -> Resource:
        old = task.old or {}
        kept = {key: old[key] for key in ("id", "outputs", "created") if key in old}
        resource, inputs = task.to_resource() | kept, old.get("inputs") or {}
        number = self._record.state.record_intent("updating", resource)
        try:
            outputs = retry_if_lost(lambda: task.connection.update(resource, inputs, task.step.keys))
        except (ApiRejected, Unsupported) as err:
            self._record.state.drop_intent(number)
            raise ResourceError(str(err)) from err
        except ResponseLost as err:
            raise ResourceError(f"no response: {err}", unknown=True) from err
        done = {**resource, "outputs": _mark_secret_outputs(task, outputs), "modified": utc_timestamp()}
        self._record.state.put(done, number)
        return done

    def _replace(self, task: ResourceTask) -> Resource:
        old = task.old or {}
        if old.get("pendingReplacement"):
            return self._create(task)
        if why := find_delete_blocker(self._record.request, old, "replace"):
            raise ResourceError(why)
        if task.step.delete_first:
            self._deletes.delete_before_replace(self._record.state.live[task.goal.urn])
        return self._create(task)

    def _create(self, task: ResourceTask, tries: int = _CREATE_ATTEMPTS) -> Resource:
        resource = task.to_resource()
        begun, number = time.time(), self._record.state.record_intent("creating", resource)
        try:
            found = task.connection.create(resource)
        except (ApiRejected, Unsupported) as err:
            self._record.state.drop_intent(number)
            raise ResourceError(self._explain_conflict(task, resource, err)) from err
        except ResponseLost as err:
            if there := self._find_after_lost_response(resource, begun, err):
                return self._finish_adopted(task, self._recovery.adopt(number, resource, there))
            if err.busy and tries > 1:
                self._record.state.drop_intent(number)
                return self._create(task, tries - 1)
            raise ResourceError(
                f"no response: {err}; the object was not found but may still appear; run again", unknown=True
            ) from err
        stamp = utc_timestamp()
        made = {
            **resource,
            "id": found.id,
            "outputs": _mark_secret_outputs(task, found.outputs),
            "created": stamp,
            "modified": stamp,
        }
        self._record.state.put(made, number)
        return made

    def _find_after_lost_response(self, resource: Resource, begun: float, lost: ResponseLost) -> CloudObject | None:
        try:
            return self._recovery.find_created(resource, begun, self._record.request.settle)
        except (ResponseLost, ApiRejected) as err:
            raise ResourceError(f"no response: {lost}; looking up the object also failed: {err}", unknown=True) from err

    def _finish_adopted(self, task: ResourceTask, adopted: Resource) -> Resource:
        """Finish setting up an object left by an interrupted create: apply the settings it lacks, such as tags.

        Raises ResourceError if the object must be replaced; the next run replaces it.
        """
        old = adopted["inputs"], adopted["outputs"]
        diff = task.connection.diff(task.goal.type, old[0], task.inputs, old[1])
        if why := old[1].get(UNUSABLE_KEY):
            raise ResourceError(f"{adopted['id']} was created but is unusable: {why}; run again to replace it")
        if diff.replace:
            raise ResourceError(
                f"{adopted['id']} was created with a different {', '.join(diff.replace)}; run again to replace it"
            )
        if not diff.changed:
            return adopted
        return self._update(replace(task, old=adopted, step=replace(task.step, keys=diff.changed)))

    def _explain_conflict(self, task: ResourceTask, resource: Resource, err: Exception) -> str:
        if not isinstance(err, ApiRejected) or err.status != _CONFLICT:
            return str(err)
        try:
            others = self._recovery.find_unmanaged(resource)
        except ResponseLost, ApiRejected:
            return str(err)
        if len(others) != 1:
            return str(err)
        return (
            f"a matching object already exists outside this stack: {task.goal.type} {others[0].id} ({err});"
            f" rename or delete it, or import it in a Pulumi program with import_={others[0].id!r}"
        )


def _mark_secret_outputs(task: ResourceTask, outputs: Properties) -> Properties:
    marked: Properties = mark_secret_outputs(outputs, task.inputs, set(task.goal.additional_secret_outputs))
    return marked
