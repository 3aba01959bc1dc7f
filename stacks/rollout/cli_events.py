"""Converts the Pulumi CLI's event stream into the events of the embedded engine."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from pulumi.automation.events import DiagnosticEvent, EngineEvent, OpType, StepEventMetadata

from stacks.engine.events import Op, ProgressEvent, ProgressListener, ResourceChange, ResourceFailure, RunOutcome

REPORTED_OPS: Mapping[OpType, Op] = MappingProxyType(
    {
        OpType.SAME: Op.SAME,
        OpType.CREATE: Op.CREATE,
        OpType.UPDATE: Op.UPDATE,
        OpType.DELETE: Op.DELETE,
        OpType.REPLACE: Op.REPLACE,
        OpType.READ: Op.READ,
        OpType.IMPORT: Op.IMPORT,
    }
)
"""The operations that are reported. Sub-steps of a replacement (create-replacement, delete-replaced) are omitted."""


class CliEventCollector:
    """Collects Pulumi CLI events into a `RunOutcome`. In a preview, it collects the planned changes."""

    def __init__(self, listen: ProgressListener, *, preview: bool = False) -> None:
        self.outcome = RunOutcome()
        self.errors: list[str] = []
        self._listen, self._preview = listen, preview

    def handle_event(self, event: EngineEvent) -> None:
        if event.resource_pre_event:
            self._on_step_start(event.resource_pre_event.metadata)
        elif event.res_outputs_event:
            self._on_step_end(event.res_outputs_event.metadata)
        elif event.res_op_failed_event:
            self._on_step_failure(event.res_op_failed_event.metadata)
        elif event.diagnostic_event:
            self._on_diagnostic(event.diagnostic_event)

    def _on_step_start(self, step: StepEventMetadata) -> None:
        change = _to_change(step)
        if change and self._preview:
            self.outcome.changes.append(change)
        elif change:
            self._listen(ProgressEvent("start", change))

    def _on_step_end(self, step: StepEventMetadata) -> None:
        change = _to_change(step)
        if change and not self._preview:
            self.outcome.changes.append(change)
            self._listen(ProgressEvent("done", change))

    def _on_step_failure(self, step: StepEventMetadata) -> None:
        change = _to_change(step) or ResourceChange(Op.UPDATE, step.urn, step.type)
        error = "; ".join(self.errors) or "the pulumi CLI gave no reason"
        self.outcome.failures.append(ResourceFailure(change.urn, change.op, error))
        self._listen(ProgressEvent("failed", change, error=error))

    def _on_diagnostic(self, diagnostic: DiagnosticEvent) -> None:
        if diagnostic.severity == "error" and diagnostic.message.strip():
            self.errors.append(" ".join(diagnostic.message.split()))


def _to_change(step: StepEventMetadata) -> ResourceChange | None:
    op = REPORTED_OPS.get(step.op)
    state = step.new or step.old
    return ResourceChange(op, step.urn, step.type, state.id if state else "", tuple(step.diffs or ())) if op else None
