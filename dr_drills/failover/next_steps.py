"""What to do next where a run did not leave all well."""

from __future__ import annotations

from collections.abc import Sequence

from dr_drills.evidence.journal.event import Event, EventKind
from govcloud.text import Text

LOOK = Text("look: govcloud status", "请查看：govcloud status")
RECOVER = Text(
    "govcloud recover TOPOLOGY says what is the matter and leads out of it",
    "govcloud recover 拓扑文件：说明问题所在并执行恢复",
)


def way_back(events: Sequence[Event]) -> Text:
    """Return what to do where the plans of a run may not have been carried out to their end."""
    return RECOVER if any(event.kind == EventKind.STEP_INTENT for event in events) else LOOK
