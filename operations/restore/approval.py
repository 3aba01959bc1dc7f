"""Requires a second person's approval before live data is replaced."""

from datetime import UTC, datetime
from pathlib import Path

from dr_drills.evidence.approvals.approval import (
    ApprovalRequirement,
    find_approval,
    require_valid_approval,
    verify_approval,
)
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.operator_identity import (
    get_operator_names,
    read_operator_fingerprints,
    require_named_operator,
)
from govcloud.errors import GateRefused
from govcloud.text import Text
from operations.restore.plan_file import format_signing
from operations.restore.report import RestoreReport
from operations.restore.request import RestoreRequest
from operations.restore.service import RestoreService


def approve_changes(service: RestoreService, request: RestoreRequest, report: RestoreReport) -> None:
    """Require and record a second person's approval if a planned change replaces live data. Raises GateRefused."""
    if report.needs_second_person:
        retry_options = f"--at {request.at.isoformat()} "
        require_second_person(service, report, request.approval, retry_options, report.read_used_approvals())


def announce_plan(service: RestoreService, report: RestoreReport) -> None:
    """After a comparison alone, say how its changes get approved."""
    if report.needs_second_person:
        sign = format_signing(service, report)
        service.note(Text(f"the approver reads and signs it with: {sign.en}", f"批准人阅读并签署：{sign.zh}"))


def require_second_person(
    service: RestoreService, report: RestoreReport, file: Path | None, retry_options: str, used: set[str]
) -> None:
    """Verify and record a second person's approval of the report's plan. Raises GateRefused.

    `retry_options` are the options that the error message tells the user to pass when running the command again.
    """
    require_named_operator()
    plan = str(report.plan_sha256)
    approval = find_approval(file, plan) if file else None
    if approval is None:
        sign = format_signing(service, report)
        raise GateRefused(
            Text(
                "this changes live data, so a second person must approve the plan",
                "将变更现网数据：需第二人对计划签名",
            ),
            code="restore-approval-required",
            fix=Text(
                f"{sign.en}, then repeat with {retry_options}--approval FILE",
                f"{sign.zh}，再以 {retry_options}--approval 文件 重新执行",
            ),
        )
    verified = verify_approval(
        approval,
        load_approvers(
            service.deployed.path, service.cloud, service.deployed.home.folder, approval.parsed_statement.who
        ),
    )
    require_valid_approval(
        verified,
        ApprovalRequirement(
            service.cloud.name, plan, service.deployed.digest, get_operator_names(), read_operator_fingerprints(), used
        ),
        datetime.now(UTC),
    )
    report.record_approval(verified)
