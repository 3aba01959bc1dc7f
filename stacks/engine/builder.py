"""Executes planned steps: through the provider with write-ahead journaling, or as a simulation in a preview."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Protocol

from stacks.engine.deletes import Deletes, refusal
from stacks.engine.deployment import Resource, now
from stacks.engine.drift import compare
from stacks.engine.events import Change, Op
from stacks.engine.goals import Goal
from stacks.engine.provider import BROKEN, AnswerLost, Found, Properties, RefusedByApi, Unsupported, repeated
from stacks.engine.providers import Connection
from stacks.engine.record import Broken, RunRecord, with_id
from stacks.engine.recovery import Recovery
from stacks.engine.steps import Step
from stacks.engine.values import has_unknown, keep_secret

_CONFLICT = 409
_TRIES = 3
"""Attempts for a create that a busy service rejected. Each retry follows a lookup that found no object."""


@dataclass(frozen=True)
class Task:
    """One resource and the step planned for it.

    `stored` is the resource in the state, `old` is the same after an optional refresh, and `inputs` are validated.
    """

    goal: Goal
    held: Resource | None
    old: Resource | None
    inputs: Properties
    step: Step
    connection: Connection

    @property
    def change(self) -> Change:
        id_ = (self.old or {}).get("id") or ""
        return Change(self.step.op, self.goal.urn, self.goal.type, id_, self.step.keys, self.step.replace_keys)

    def resource(self) -> Resource:
        return self.goal.resource(self.inputs)


class Executor(Protocol):
    """Executes a task and returns the resulting resource."""

    def act(self, task: Task) -> Resource: ...


def _imported(task: Task) -> Resource:
    """Return the resource for an imported object. Raises ResourceError if it is missing or differs from the program."""
    held, wanted = (task.old or {}).get("id"), task.goal.import_id
    if held:
        raise Broken(
            f"the stack already manages {held} here, but import_ is {wanted}; remove import_ or use another name"
        )
    resource = {**task.resource(), "id": wanted}
    outputs = task.connection.read(resource)
    if outputs is None:
        raise Broken(f"cannot import {task.goal.type} {wanted}: no object has that ID")
    seen = compare(task.connection, {**resource, "outputs": outputs}, outputs)
    ignored = {path.partition(".")[0].partition("[")[0] for path in task.goal.ignore_changes}
    if wrong := set(seen.keys) - ignored:
        raise Broken(
            f"{wanted} differs from the program in {', '.join(sorted(wrong))};"
            " declare the actual values, or list them in ignore_changes"
        )
    return {**seen.resource, "created": now(), "modified": now()}


class Preview:
    """Executor that only reports planned changes. It calls the API only for imports."""

    def __init__(self, record: RunRecord) -> None:
        self._record = record

    def act(self, task: Task) -> Resource:
        resource = self._planned(task)
        self._record.saw(resource)
        self._record.done(task.change)
        return resource

    def _planned(self, task: Task) -> Resource:
        resource, old = task.resource(), task.old
        if task.step.op is Op.IMPORT and not has_unknown(task.goal.import_id):
            return _imported(task)
        if old is None or task.step.op in {Op.CREATE, Op.IMPORT, Op.REPLACE}:
            return {**resource, "outputs": dict(task.inputs)}
        changed = {key: task.inputs.get(key) for key in task.step.keys}
        return {**resource, "id": old["id"], "outputs": {**(old.get("outputs") or {}), **changed}}


class Builder:
    """Executor that creates, updates and replaces objects, journaling an intent before each change."""

    def __init__(self, record: RunRecord, recovery: Recovery, deletes: Deletes) -> None:
        self._record, self._recovery, self._deletes = record, recovery, deletes
        self._acts: dict[Op, Callable[[Task], Resource]] = {
            Op.SAME: self._same,
            Op.CREATE: self._create,
            Op.UPDATE: self._update,
            Op.REPLACE: self._replace,
            Op.IMPORT: self._import,
        }

    def act(self, task: Task) -> Resource:
        """Execute the task. Raises ResourceError, ResourceSkipped, or GovcloudError if the state cannot be written."""
        if task.step.op is not Op.SAME:
            self._record.check_turn(task.goal.urn, task.resource())
            self._record.begin(task.change)
        started = time.monotonic()
        resource = self._acts[task.step.op](task)
        self._record.saw(resource)
        self._record.done(with_id(task.change, resource["id"]), time.monotonic() - started)
        return resource

    def _same(self, task: Task) -> Resource:
        old = task.old or {}
        kept = {key: old[key] for key in ("id", "outputs", "created", "modified") if key in old}
        resource = task.resource() | kept
        if resource != task.held:
            self._record.state.put(resource, sync=False)
        return resource

    def _import(self, task: Task) -> Resource:
        resource = _imported(task)
        self._record.state.put(resource)
        return resource

    def _update(self, task: Task) -> Resource:
        old = task.old or {}
        kept = {key: old[key] for key in ("id", "outputs", "created") if key in old}
        resource, inputs = task.resource() | kept, old.get("inputs") or {}
        number = self._record.state.begin("updating", resource)
        try:
            outputs = repeated(lambda: task.connection.update(resource, inputs, task.step.keys))
        except (RefusedByApi, Unsupported) as err:
            self._record.state.drop(number)
            raise Broken(str(err)) from err
        except AnswerLost as err:
            raise Broken(f"no response: {err}", unknown=True) from err
        done = {**resource, "outputs": _secret(task, outputs), "modified": now()}
        self._record.state.put(done, number)
        return done

    def _replace(self, task: Task) -> Resource:
        old = task.old or {}
        if old.get("pendingReplacement"):
            return self._create(task)
        if why := refusal(self._record.request, old, "replace"):
            raise Broken(why)
        if task.step.delete_first:
            self._deletes.make_room(self._record.state.live[task.goal.urn])
        return self._create(task)

    def _create(self, task: Task, tries: int = _TRIES) -> Resource:
        resource = task.resource()
        begun, number = time.time(), self._record.state.begin("creating", resource)
        try:
            found = task.connection.create(resource)
        except (RefusedByApi, Unsupported) as err:
            self._record.state.drop(number)
            raise Broken(self._explain(task, resource, err)) from err
        except AnswerLost as err:
            if there := self._found_after_all(resource, begun, err):
                return self._completed(task, self._recovery.adopt(number, resource, there))
            if err.busy and tries > 1:
                self._record.state.drop(number)
                return self._create(task, tries - 1)
            raise Broken(
                f"no response: {err}; the object was not found but may still appear; run again", unknown=True
            ) from err
        stamp = now()
        made = {
            **resource,
            "id": found.id,
            "outputs": _secret(task, found.outputs),
            "created": stamp,
            "modified": stamp,
        }
        self._record.state.put(made, number)
        return made

    def _found_after_all(self, resource: Resource, begun: float, lost: AnswerLost) -> Found | None:
        try:
            return self._recovery.look(resource, begun, self._record.request.settle)
        except (AnswerLost, RefusedByApi) as err:
            raise Broken(f"no response: {lost}; looking up the object also failed: {err}", unknown=True) from err

    def _completed(self, task: Task, adopted: Resource) -> Resource:
        """Apply the settings, such as tags, that an adopted object lacks because its create was interrupted.

        Raises ResourceError if the object must be replaced; the next run replaces it.
        """
        old = adopted["inputs"], adopted["outputs"]
        diff = task.connection.diff(task.goal.type, old[0], task.inputs, old[1])
        if why := old[1].get(BROKEN):
            raise Broken(f"{adopted['id']} was created but is unusable: {why}; run again to replace it")
        if diff.replace:
            raise Broken(
                f"{adopted['id']} was created with a different {', '.join(diff.replace)}; run again to replace it"
            )
        if not diff.changed:
            return adopted
        return self._update(replace(task, old=adopted, step=replace(task.step, keys=diff.changed)))

    def _explain(self, task: Task, resource: Resource, err: Exception) -> str:
        if not isinstance(err, RefusedByApi) or err.status != _CONFLICT:
            return str(err)
        try:
            others = self._recovery.others(resource)
        except (AnswerLost, RefusedByApi):
            return str(err)
        if len(others) != 1:
            return str(err)
        return (
            f"a matching object already exists outside this stack: {task.goal.type} {others[0].id} ({err});"
            f" rename or delete it, or import it in a Pulumi program with import_={others[0].id!r}"
        )


def _secret(task: Task, outputs: Properties) -> Properties:
    marked: Properties = keep_secret(outputs, task.inputs, set(task.goal.additional_secret_outputs))
    return marked
