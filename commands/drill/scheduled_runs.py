"""Runs a drill command and, if the command is one of the topology's scheduled drills, records how it ended."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, OutcomeUnknown, convert_os_error
from govcloud.interrupts import allow_interrupts
from govcloud.text import NOTHING, Text

if TYPE_CHECKING:
    from dr_drills.drills.schedule_recorder import ScheduleRecorder
    from dr_drills.drills.scheduled_runs import Invocation
    from playbooks.controller.deployed_cloud import DeployedCloud

CODE_BY_EXIT_CODE = {AnswerNo.exit_code: "drill-failed", OutcomeUnknown.exit_code: "drill-inconclusive"}
_STALE_TIMER = Text(
    "this run matches no scheduled drill of the topology, so it is not recorded as one; "
    "if a timer started it, run govcloud timers and install the units again",
    "本次运行与拓扑中的任何定时演练都不对应，因此不记为定时演练；"
    "若由定时器启动，请重新执行 govcloud timers 并安装单元文件",
)


def run_and_record(console: Console, deployed: DeployedCloud, invocation: Invocation, run: Callable[[], int]) -> int:
    """Run a drill by calling `run`, record its outcome if it matches a scheduled drill, and return the exit code.

    Timers pass --window, and every outcome of such a run is recorded. For a manual run only a pass is recorded, because
    a pass makes up for a scheduled run that was missed, refused or failed.
    """
    from dr_drills.drills.schedule_recorder import ScheduleRecorder
    from dr_drills.drills.scheduled_runs import find_scheduled_drills

    calendars = find_scheduled_drills(deployed.cloud, invocation)
    if not calendars:
        if invocation.window:
            console.note(_STALE_TIMER)
        return run()
    recorder = ScheduleRecorder(deployed, calendars)
    try:
        if invocation.window:
            recorder.record_start()
        exit_code = run()
    except BaseException as error:
        if invocation.window:
            _record(recorder, *_describe_error(error))
        raise
    if invocation.window or not exit_code:
        _record(recorder, exit_code, CODE_BY_EXIT_CODE.get(exit_code, ""), NOTHING)
    return exit_code


def _describe_error(error: BaseException) -> tuple[int, str, Text]:
    """Return the exit code, the error code and the message with which the command reports an exception."""
    cause = convert_os_error(error) if isinstance(error, OSError) else error
    if isinstance(cause, GovcloudError):
        return cause.exit_code, cause.code, Text(cause.say("en"), cause.say("zh"))
    return GovcloudError.exit_code, "interrupted" if isinstance(error, KeyboardInterrupt) else "internal-error", NOTHING


def _record(recorder: ScheduleRecorder, exit_code: int, code: str, message: Text) -> None:
    with allow_interrupts(0):
        if exit_code == GateRefused.exit_code:
            recorder.record_outcome("refused", code, message)
        else:
            recorder.record_outcome("failed" if exit_code else "passed", code, message)
