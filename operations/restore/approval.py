"""Requires a second person's approval before live data is replaced."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

from dr_drills.evidence.approvals.approval import (
    ApprovalRequirement,
    VerifiedApproval,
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
from operations.restore.report import RestoreReport
from operations.restore.request import RestoreRequest
from operations.restore.service import RestoreService


def approve_changes(service: RestoreService, request: RestoreRequest, report: RestoreReport) -> None:
    """Require and record a second person's approval if a planned change replaces live data. Raises GateRefused."""
    if report.needs_second_person:
        plan, retry_options = str(report.plan_sha256), f"--at {request.at.isoformat()} "
        report.record_approval(
            require_second_person(service, plan, request.approval, retry_options, report.read_used_approvals())
        )


def require_second_person(
    service: RestoreService, plan: str, file: Path | None, retry_options: str, used: set[str]
) -> VerifiedApproval:
    """Verify and return a second person's approval of a plan. Raises GateRefused.

    `retry_options` are the options that the error message tells the user to pass when running the command again.
    """
    require_named_operator()
    approval = find_approval(file, plan) if file else None
    if approval is None:
        sign = f"govcloud approve {service.path} --plan {plan}"
        raise GateRefused(
            Text(
                "this changes live data, so a second person must approve the plan",
                "将变更现网数据：需第二人对计划签名",
            ),
            code="restore-approval-required",
            fix=Text(
                f"{sign} --as NAME --key FILE, then repeat with {retry_options}--approval FILE",
                f"{sign} --as 姓名 --key 密钥，再以 {retry_options}--approval 文件 重新执行",
            ),
        )
    verified = verify_approval(
        approval, load_approvers(service.path, service.cloud, service.home.folder, approval.parsed_statement.who)
    )
    require_valid_approval(
        verified,
        ApprovalRequirement(
            service.cloud.name, plan, service.digest, get_operator_names(), read_operator_fingerprints(), used
        ),
        datetime.now(UTC),
    )
    return verified
