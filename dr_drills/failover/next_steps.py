"""Hints that tell the operator what to do after a drill or recovery that left the cloud unhealthy."""

from collections.abc import Sequence

from dr_drills.evidence.journal.event import Event, EventKind
from govcloud.text import Text

STATUS_HINT = Text("check the cloud's state: govcloud status", "请查看云的状态：govcloud status")
RECOVER_HINT = Text(
    "run `govcloud recover TOPOLOGY` to diagnose the problem and recover",
    "请执行 `govcloud recover 拓扑文件` 诊断问题并恢复",
)


def suggest_next_step(events: Sequence[Event]) -> Text:
    """Return the command to suggest after a drill: `govcloud recover` if a plan step was started, else `status`."""
    return RECOVER_HINT if any(event.kind == EventKind.STEP_INTENT for event in events) else STATUS_HINT
