"""Applies the plan of one stack: records the start, runs the engine, and records the result."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from threading import Event, Lock
from types import MappingProxyType
from typing import Any

from stacks.engine.events import RunOutcome
from stacks.rollout.engines import Engine, EngineOptions
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus, dependency_hash
from stacks.rollout.preview import DeployBackends
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.records import BuildRecord, BuildResult
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.workspace import Workspace


class StackApplier:
    """Builds or destroys the stacks of a confirmed plan. `apply_stack` is thread-safe.

    `held` lists, per stack, the servers whose resize is deferred to a rolling restart. A stack with such servers stays
    unfinished and must run again.
    """

    def __init__(
        self,
        workspace: Workspace,
        plan: PlanReport,
        options: RunOptions,
        backends: DeployBackends,
        board: ProgressBoard,
        held: Mapping[str, frozenset[str]] = MappingProxyType({}),
    ) -> None:
        self._workspace, self._options, self._backends, self._board = workspace, options, backends, board
        self._held = held
        self._allow = {stack.stack: destroyable_urns(stack, plan, options) for stack in plan.stacks}
        self._store = workspace.records
        self._records = known_stacks(workspace.home)
        self._lock = Lock()

    def apply_stack(self, stack: StackPlan, stop: Event) -> RunOutcome:
        engine = self._backends.engines(self._records.get(stack.stack))
        held, refresh = self._held.get(stack.stack, frozenset()), self._options.refresh and not stack.fenced
        run = EngineOptions(self._allow[stack.stack], refresh, self._board.listener(stack.site), stop, held)
        if stack.status is StackStatus.REMOVED:
            outcome = self._destroy(stack, engine, run)
        else:
            outcome = self._build(stack, engine, run)
        if not held:
            self._board.stack_done(stack.site)
        return outcome

    def _destroy(self, stack: StackPlan, engine: Engine, run: EngineOptions) -> RunOutcome:
        self._store.begin(self._records[stack.stack])
        outcome = engine.destroy(stack.stack, run)
        if outcome.ok:
            self._store.forget(stack.stack)
        return outcome

    def _build(self, stack: StackPlan, engine: Engine, run: EngineOptions) -> RunOutcome:
        shard = self._workspace.shard(stack.stack)
        with self._lock:
            needs = dependency_hash(shard, self._records)
        before = self._records.get(stack.stack)
        if stack.status is StackStatus.UNCHANGED and before and before.needs == needs and not self._options.refresh:
            return RunOutcome()
        record = BuildRecord(
            stack=shard.stack,
            site=shard.site,
            kind=shard.kind,
            digest=shard.digest,
            program=self._workspace.program,
            engine=engine.name,
            result=BuildResult.IN_PROGRESS,
            at=_now(),
            needs=needs,
            generation=self._workspace.generations[shard.site],
        )
        self._store.begin(record)
        outcome = engine.build(shard, run)
        result = BuildResult.IN_PROGRESS if run.held and outcome.ok else _build_result(outcome)
        done = replace(record, result=result, at=_now(), outputs=outputs_hash(outcome.outputs))
        self._store.finish(done)
        with self._lock:
            self._records[shard.stack] = done
        return outcome


def destroyable_urns(stack: StackPlan, plan: PlanReport, options: RunOptions) -> frozenset[str]:
    """Return the URNs of the resources that a stack may replace or delete: approved by the user, or without data."""
    named = {loss.change.urn for loss in plan.losses if loss.stack == stack.stack and not loss.required_option}
    return options.replace | options.delete | named


def outputs_hash(outputs: Mapping[str, Any]) -> str:
    """Return the SHA-256 of stack outputs, with secrets masked."""
    from stacks.engine.values import mask_secrets  # noqa: PLC0415 - protobuf, only where something was built

    return hashlib.sha256(json.dumps(mask_secrets(dict(outputs)), sort_keys=True, default=str).encode()).hexdigest()


def _build_result(outcome: RunOutcome) -> BuildResult:
    if any(failed.unknown for failed in outcome.failures):
        return BuildResult.UNKNOWN
    return BuildResult.DONE if outcome.ok else BuildResult.FAILED


def _now() -> str:
    return datetime.now().astimezone().isoformat(timespec="seconds")
