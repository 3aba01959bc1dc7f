"""Rebuilds a lost state by adopting the objects that exist at a site. The next update creates the missing ones."""

from __future__ import annotations

from dataclasses import replace

from stacks.engine.builder import Builder, Task
from stacks.engine.deployment import Resource, now
from stacks.engine.events import Op
from stacks.engine.provider import Found, Properties
from stacks.engine.providers import Providers
from stacks.engine.record import Broken, RunRecord
from stacks.engine.recovery import Recovery
from stacks.engine.steps import Step
from stacks.engine.values import UNKNOWN, has_secret, without_unknown, wrap


class Finder:
    """Executor for `state recover`. It changes only secrets lost with the state, and what `recall` asks for."""

    def __init__(self, record: RunRecord, providers: Providers, recovery: Recovery, builder: Builder) -> None:
        self._record, self._providers = record, providers
        self._recovery, self._builder = recovery, builder

    def act(self, task: Task) -> Resource:
        """Adopt the matching object. Raises ResourceError if the match is ambiguous or no account can look it up."""
        if not self._providers.is_known(task.goal.provider):
            raise Broken("cannot look it up: the account that created it is gone; re-create the account and its role")
        found = self._found(task)
        if found is None:
            missing = {**task.resource(), "outputs": dict.fromkeys(task.inputs, UNKNOWN)}
            self._record.saw(missing)
            self._record.done(task.change)
            return missing
        inputs = without_unknown(task.inputs, found.outputs)
        held = self._recovery.adopt(0, task.goal.resource(inputs), found)
        self._record.saw(held)
        return self._recalled(task, self._renewed(task, held))

    def _found(self, task: Task) -> Found | None:
        seen = task.connection.existing(task.resource(), self._recovery.known(task.goal.type))
        found = self._record.request.choose(task.goal.type, task.goal.name, seen)
        return found and replace(found, outputs=without_unknown(found.outputs, {}))

    def _renewed(self, task: Task, held: Resource) -> Resource:
        """Set the program's secrets on an object, because its current secrets were lost with the state."""
        secret = {key: value for key, value in task.inputs.items() if has_secret(value)}
        return self._changed(task, held, secret, Step(Op.UPDATE, "renew", tuple(sorted(secret)))) if secret else held

    def _recalled(self, task: Task, held: Resource) -> Resource:
        recalled = self._record.request.recall(held["type"], held["outputs"])
        if not recalled.outputs:
            return held
        inputs, keys = held["inputs"], tuple(recalled.inputs)
        if keys:
            held = self._changed(task, held, recalled.inputs, Step(Op.REPLACE, "recall", keys, keys, delete_first=True))
        outputs = {**held["outputs"], **{key: wrap(value) for key, value in recalled.outputs.items()}}
        known = {**held, "inputs": inputs, "outputs": outputs, "modified": now()}
        self._record.state.put(known)
        self._record.saw(known)
        return known

    def _changed(self, task: Task, held: Resource, inputs: Properties, step: Step) -> Resource:
        return self._builder.act(replace(task, old=held, inputs={**held["inputs"], **inputs}, step=step))
