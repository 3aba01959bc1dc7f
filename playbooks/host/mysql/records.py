"""What a member remembers of its groups. A snapshot can revert the records on disk, but not those in memory."""

from __future__ import annotations

from typing import Any

from playbooks.host.files import replace_text
from playbooks.host.mysql.applier import read_failure
from playbooks.host.mysql.group import ONLINE, MemberStatus
from playbooks.host.mysql.settings import RUNTIME, STATE, read_record, write_record

LAST_VIEW, PERMITS, HOLD = (STATE / f"{name}.json" for name in ("last-view", "permits", "hold"))
WAS_RUNNING, SAW_GROUP_END, ONCE_EXECUTED = (RUNTIME / name for name in ("was-running", "saw-group-end", "executed"))
SOLE_PARTNER = RUNTIME / "sole-partner.json"


def read_records() -> dict[str, Any]:
    """Return the fields of MemberStatus that the records hold."""
    try:
        once_executed = ONCE_EXECUTED.read_text(encoding="utf-8")
    except FileNotFoundError:
        once_executed = ""
    return {
        "last_view": read_record(LAST_VIEW, []),
        "permits": read_record(PERMITS, []),
        "is_held": HOLD.exists(),
        "was_running": WAS_RUNNING.exists(),
        "saw_group_end": SAW_GROUP_END.exists(),
        "once_executed": once_executed,
        "sole_partner": read_record(SOLE_PARTNER, {}),
        **read_failure(),
    }


def record_group(own: MemberStatus) -> None:
    if own.is_held or not own.is_in_group:
        return
    if not own.has_majority:
        SAW_GROUP_END.touch()
        return
    SAW_GROUP_END.unlink(missing_ok=True)
    if sorted(own.members) != own.last_view:
        write_record(LAST_VIEW, sorted(own.members))
    if own.state == ONLINE and own.executed != own.once_executed:
        replace_text(ONCE_EXECUTED, own.executed)
    if not own.was_running:
        WAS_RUNNING.touch()
