"""Rebuilds a stack's lost state from the OpenStack objects that exist. The next deploy creates missing objects."""

from dataclasses import replace

from stacks.engine.deployment import Resource, utc_timestamp
from stacks.engine.events import Op
from stacks.engine.executors import ApplyExecutor, ResourceTask
from stacks.engine.provider import CloudObject, Properties
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import ResourceError, RunRecord
from stacks.engine.recovery import IntentRecovery
from stacks.engine.steps import ResourceStep
from stacks.engine.values import UNKNOWN, has_secret, mark_secret, without_unknown


class AdoptExecutor:
    """Executor for `govcloud state recover`: records existing OpenStack objects in the state instead of creating them.

    An object is changed only to reset a secret that was lost with the state, or to re-create it with the inputs that
    `RunRequest.recall` returns.
    """

    def __init__(
        self, record: RunRecord, providers: ProviderRegistry, recovery: IntentRecovery, builder: ApplyExecutor
    ) -> None:
        self._record, self._providers = record, providers
        self._recovery, self._builder = recovery, builder

    def execute(self, task: ResourceTask) -> Resource:
        """Find the existing object for the task's resource and record it in the state.

        Raises ResourceError if several objects match, or if the account needed for the lookup no longer exists.
        """
        if not self._providers.has_known_inputs(task.goal.provider):
            raise ResourceError(
                "cannot look up the object: the account that created it is gone; re-create the account and its role"
            )
        found = self._find_existing(task)
        if found is None:
            missing = {**task.to_resource(), "outputs": dict.fromkeys(task.inputs, UNKNOWN)}
            self._record.register(missing)
            self._record.report_done(task.change)
            return missing
        inputs = without_unknown(task.inputs, found.outputs)
        stored = self._recovery.adopt(0, task.goal.to_resource(inputs), found)
        self._record.register(stored)
        return self._restore_outputs(task, self._reset_secrets(task, stored))

    def _find_existing(self, task: ResourceTask) -> CloudObject | None:
        seen = task.connection.find_existing(task.to_resource(), self._recovery.list_managed_ids(task.goal.type))
        found = self._record.request.choose(task.goal.type, task.goal.name, seen)
        return found and replace(found, outputs=without_unknown(found.outputs, {}))

    def _reset_secrets(self, task: ResourceTask, stored: Resource) -> Resource:
        """Reset an object's secrets (such as a password) to the program's values, as the old ones are lost."""
        secret = {key: value for key, value in task.inputs.items() if has_secret(value)}
        return (
            self._apply_inputs(task, stored, secret, ResourceStep(Op.UPDATE, "renew", tuple(sorted(secret))))
            if secret
            else stored
        )

    def _restore_outputs(self, task: ResourceTask, stored: Resource) -> Resource:
        recalled = self._record.request.recall(stored["type"], stored["outputs"])
        if not recalled.outputs:
            return stored
        inputs, keys = stored["inputs"], tuple(recalled.inputs)
        if keys:
            stored = self._apply_inputs(
                task, stored, recalled.inputs, ResourceStep(Op.REPLACE, "recall", keys, keys, delete_first=True)
            )
        outputs = {**stored["outputs"], **{key: mark_secret(value) for key, value in recalled.outputs.items()}}
        known = {**stored, "inputs": inputs, "outputs": outputs, "modified": utc_timestamp()}
        self._record.state.put(known)
        self._record.register(known)
        return known

    def _apply_inputs(self, task: ResourceTask, stored: Resource, inputs: Properties, step: ResourceStep) -> Resource:
        return self._builder.execute(replace(task, old=stored, inputs={**stored["inputs"], **inputs}, step=step))
