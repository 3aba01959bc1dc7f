"""Entry point of the embedded engine: runs one operation on one stack."""

import traceback
from collections.abc import Callable

from govcloud.errors import GovcloudError, OutsideFailed
from stacks.engine.adopt import AdoptExecutor
from stacks.engine.deletes import ResourceDeleter
from stacks.engine.deployment import utc_timestamp
from stacks.engine.drift import StackRefresher
from stacks.engine.events import Op, ResourceChange, RunOutcome
from stacks.engine.executors import ApplyExecutor, PreviewExecutor, TaskExecutor
from stacks.engine.monitor import AlreadyReported, ResourceMonitor
from stacks.engine.providers import ProviderRegistry
from stacks.engine.record import LOG, RunRecord
from stacks.engine.recovery import IntentRecovery
from stacks.engine.request import RunRequest
from stacks.engine.sdk import run_program
from stacks.engine.state import StackState
from stacks.engine.urns import STACK_TYPE, make_urn
from stacks.engine.values import without_unknown

Program = Callable[[], None]
_CLI_UNSUPPORTED_PREFIX = "The Pulumi CLI does not support "


def run_stack(state: StackState, program: Program | None, request: RunRequest) -> RunOutcome:
    """Preview, update, recover, destroy or refresh one stack. Resource failures are returned in the outcome.

    Raises InputInvalid, before changing anything, if the passphrase does not decrypt the state.
    Unsupported features are reported by a preview, so run one before an update.
    """
    if _has_secrets(state):
        state.secrets.verify_passphrase()
    try:
        return _StackRun(state, request).execute(program)
    finally:
        state.close()


def _has_secrets(state: StackState) -> bool:
    stored = (
        *state.live.values(),
        *state.pending_deletes.values(),
        *(intent.resource for intent in state.intents.values()),
    )
    return any(_has_ciphertext(resource) for resource in stored)


def _has_ciphertext(value: object) -> bool:
    if isinstance(value, dict):
        return "ciphertext" in value or any(_has_ciphertext(item) for item in value.values())
    return isinstance(value, list) and any(_has_ciphertext(item) for item in value)


class _StackRun:
    def __init__(self, state: StackState, request: RunRequest) -> None:
        self._record = RunRecord(state, request)
        self._providers = ProviderRegistry(self._record, self._recover)
        self._deletes = ResourceDeleter(self._record, self._providers)
        self._recovery = IntentRecovery(self._record, self._providers, self._deletes)

    def _recover(self, provider_urn: str) -> None:
        self._recovery.resolve_for_provider(provider_urn)

    def execute(self, program: Program | None) -> RunOutcome:
        outcome, mode = self._record.outcome, self._record.request.mode
        try:
            if mode in {"preview", "update", "recover"}:
                self._execute_program(program)
            else:
                self._recovery.resolve_remaining()
                if outcome.ok and mode == "destroy":
                    self._deletes.destroy()
                elif outcome.ok:
                    StackRefresher(self._record, self._providers).run()
        finally:
            if mode != "preview":
                self._save_checkpoint()
        return outcome

    def _execute_program(self, program: Program | None) -> None:
        if program is None:
            raise ValueError("a preview, an update or a recovery needs a program")
        try:
            run_program(program, self._record, ResourceMonitor(self._record, self._providers, self._create_executor()))
        except Exception as err:  # noqa: BLE001  user code: any exception is reported as a program failure
            self._report_program_error(err)
            return
        self._store_outputs()
        if self._record.request.mode == "recover":
            return
        if not self._record.preview and self._record.outcome.ok:
            self._recovery.resolve_remaining()
        if self._record.outcome.ok and not self._record.stopped:
            self._deletes.delete_obsolete()

    def _create_executor(self) -> TaskExecutor:
        if self._record.preview:
            return PreviewExecutor(self._record)
        builder = ApplyExecutor(self._record, self._recovery, self._deletes)
        recovers = self._record.request.mode == "recover"
        return AdoptExecutor(self._record, self._providers, self._recovery, builder) if recovers else builder

    def _report_program_error(self, err: BaseException) -> None:
        record = self._record
        if _was_reported(err):
            return
        LOG.debug("the program failed", exc_info=err)
        name = f"{record.request.project}-{record.state.name}"
        urn = make_urn(record.state.name, record.request.project, "", STACK_TYPE, name)
        record.report_failure(ResourceChange(Op.UPDATE, urn, STACK_TYPE), _describe_error(err))

    def _store_outputs(self) -> None:
        record = self._record
        stored = next((resource for resource in record.registered.values() if resource["type"] == STACK_TYPE), None)
        if stored is None or record.root_outputs is None:
            return
        before = stored.get("outputs") or {}
        outputs = record.root_outputs if record.preview else without_unknown(record.root_outputs, before)
        if not record.preview and not record.outcome.ok:
            outputs = {**before, **outputs}
        record.outcome.outputs = outputs
        if not record.preview and outputs != before:
            record.state.put({**stored, "outputs": outputs, "modified": utc_timestamp()}, sync=False)

    def _save_checkpoint(self) -> None:
        try:
            self._record.state.compact()
        except OutsideFailed as err:
            urn = make_urn(self._record.state.name, self._record.request.project, "", STACK_TYPE, "state")
            self._record.report_failure(ResourceChange(Op.UPDATE, urn, STACK_TYPE), err.say("en"))


def _was_reported(err: BaseException | None) -> bool:
    while err is not None:
        if isinstance(err, AlreadyReported):
            return True
        err = err.__cause__ or err.__context__
    return False


def _describe_error(err: BaseException) -> str:
    if isinstance(err, GovcloudError):
        return err.say("en")
    text = str(err)
    if _CLI_UNSUPPORTED_PREFIX in text:
        feature = text.partition(_CLI_UNSUPPORTED_PREFIX)[2].partition(".")[0]
        return f"the embedded engine does not support {feature}; use --engine pulumi"
    frames = [frame for frame in traceback.extract_tb(err.__traceback__) if "/site-packages/" not in frame.filename]
    where = f" ({frames[-1].filename}:{frames[-1].lineno})" if frames else ""
    return f"the program failed: {type(err).__name__}: {text}{where}"
