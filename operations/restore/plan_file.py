"""The plan file of a restore, a load or an action on a data flow: what the approver reads, and signs the digest of.

A plan has nothing that changes with the live data, such as a row count, because that would void its approval.
"""

from collections.abc import Iterator
from datetime import datetime
from zoneinfo import ZoneInfo

from dr_drills.evidence.approvals.plan_file import (
    PLANS_FOLDER,
    format_approve_command,
    get_plan_path,
    hash_plan,
    save_plan_file,
)
from dr_drills.evidence.report.words import change
from govcloud.text import Text
from operations.restore.report import PlannedChange, RestoreReport
from operations.restore.service import RestoreService
from topology.derived.applications import list_applications

_KEPT = Text("; the replaced data is kept as a copy", "；被替换的数据会保留一份副本")


def record_plan(
    service: RestoreService, report: RestoreReport, data_digest: str | None, purpose: Text, at: datetime | None = None
) -> None:
    """Give the report's changes their plan digest, and write the plan file if they need a second person.

    `data_digest` identifies the data that will be written. `at` is its time, unless it does not come from a backup.
    """
    if data_digest is None:
        return
    time = at.astimezone(ZoneInfo(service.cloud.time_zone or "UTC")).isoformat(" ") if at else ""
    actions = [purpose, *([Text(f"restore point: {time}", f"恢复时刻：{time}")] if time else [])]
    actions += (*_name_applications(service, report), *(change(one.document()) for one in report.changes))
    content = {
        "topology_sha256": service.deployed.digest,
        "data_sha256": data_digest,
        "actions": [line._asdict() for line in actions],
        "losses": [line._asdict() for one in report.changes for line in _describe_loss(one, time)],
    }
    report.plan_sha256 = hash_plan(content)
    if report.needs_second_person:
        save_plan_file(service.deployed.home.folder / PLANS_FOLDER, content)


def format_signing(service: RestoreService, report: RestoreReport) -> Text:
    """Return the command with which an approver reads and signs the recorded plan."""
    file = get_plan_path(service.deployed.home.folder / PLANS_FOLDER, str(report.plan_sha256))
    return format_approve_command(service.deployed.path, file)


def _name_applications(service: RestoreService, report: RestoreReport) -> Iterator[Text]:
    """The names of a database or a service need not say whose data they hold."""
    targets = {one.database for one in report.changes}
    for application in list_applications(service.cloud):
        name = application.current_name
        for need in application.list_needs("database"):
            if targets & {database := need.storage_name, need.service}:
                yield Text(f"{database} belongs to the application {name}", f"{database} 属于应用 {name}")


def _describe_loss(one: PlannedChange, time: str) -> Iterator[Text]:
    if one.action == "rebuild-cluster":
        until = time or one.details["until"]
        yield Text(f"every write to {one.database} after {until}", f"{until} 之后对 {one.database} 的所有写入")
    elif one.action == "resync":
        yield Text(
            f"the rows in the target of {one.flow} that differ from its source", f"{one.flow} 目标端与源不同的行"
        )
    elif not one.flow and not one.action.startswith("create-"):
        subject = one.details.get("path") or " ".join(filter(None, (one.database, one.table)))
        if time:
            lost = Text(
                f"every change to {subject} after {time} is undone", f"{time} 之后对 {subject} 的所有修改将被撤销"
            )
        else:
            lost = Text(f"everything that is in {subject} now is replaced", f"{subject} 中现有的全部内容将被替换")
        yield Text(lost.en + _KEPT.en, lost.zh + _KEPT.zh)
