"""Checks the signatures that a drill or recovery needs.

A plan that can lose data needs a second person's signature. Resuming without etcd quorum needs two signatures.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.planning import PlannedRun, describe_operator
from dr_drills.drills.remote_journals import get_journal_replicas
from dr_drills.drills.runs import RecordedRun, get_drills_directory, list_runs
from dr_drills.evidence.approvals.approval import (
    Approval,
    ApprovalRequirement,
    VerifiedApproval,
    find_approval,
    read_approval,
    require_valid_approval,
    sign_approval,
    verify_approval,
)
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.break_glass import resume_without_quorum
from dr_drills.evidence.approvals.operator_identity import (
    get_operator_name,
    get_operator_names,
    read_operator_fingerprints,
    require_named_operator,
)
from dr_drills.evidence.approvals.plan_file import PLANS_FOLDER, format_approve_command, save_plan_file
from dr_drills.evidence.approvals.statement import ApprovalStatement
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.heads import write_text_atomically
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud


@dataclass(frozen=True)
class RunApprovals:
    """The operator of a drill or recovery and, if given, a second person's verified approval of possible data loss."""

    operator: str
    approval: VerifiedApproval | None = None
    allow_data_loss: bool = False

    @property
    def allows_data_loss_steps(self) -> bool:
        approval = self.approval
        return approval is not None and self.operator not in {approval.who, *approval.names} and self.allow_data_loss


@dataclass(frozen=True)
class BreakGlassSignature:
    """One of the two verified signatures needed to resume a run without etcd quorum (break-glass)."""

    who: str
    key: str
    digest: str


def approve_plan(deployed: DeployedCloud, plan: str, who: str, key: Path, to: Path | None) -> tuple[Path, Approval]:
    """Sign a plan as the second person and return the approval and its file. Works without access to the cloud."""
    cloud, note = deployed.cloud, deployed.note
    made = sign_approval(ApprovalStatement.new(cloud.name, plan, deployed.digest, who), key)
    try:
        approvers = load_approvers(deployed.path, cloud, deployed.home.folder, who)
    except GateRefused as error:
        note(Text(error.say("en"), error.say("zh")))
    else:
        verify_approval(made, approvers)
        note(approvers.trust_note)
    name = f"{cloud.name}-{plan[:12]}-{who}.approval"
    file = to / name if to and to.is_dir() else to or Path(name)
    write_text_atomically(file, made.text)
    return file, made


def save_plan_for_approver(planned: PlannedRun) -> Text:
    """Write a plan's file, and return the command that shows and signs it."""
    deployed = planned.deployed
    file = save_plan_file(deployed.home.folder / PLANS_FOLDER, planned.content, is_confirmed=False)
    return format_approve_command(deployed.path, file)


def check_start_approvals(planned: PlannedRun, approval: Path | None, *, allow_data_loss: bool) -> RunApprovals:
    """Return the approvals for a new run. Raises GateRefused if a required approval is missing or does not match.

    A supplied approval is verified even if none is required. In a directory, only the approval for this plan is read.
    """
    deployed, can_lose_data = planned.deployed, planned.needs_second_person
    if can_lose_data:
        require_named_operator()
    used = _collect_used_statements(list_runs(get_drills_directory(deployed.home)))
    found = _load_approval(deployed, approval, _build_expected_approval(deployed, planned.digest, used))
    approvals = RunApprovals(get_operator_name(), found, allow_data_loss)
    if can_lose_data and not approvals.allows_data_loss_steps:
        sign = save_plan_for_approver(planned)
        missing = f"--approval FILE --allow-data-loss --plan {planned.digest}"
        raise GateRefused(
            Text("this plan can lose data, so a second person must sign it", "该计划可能丢失数据：需第二人签名"),
            code="approval-required",
            where=planned.digest,
            fix=Text(
                f"{sign.en}, then add {missing}",
                f"{sign.zh}，再加上 {missing}",
            ),
        )
    return approvals


def check_resume_approvals(deployed: DeployedCloud, run: RecordedRun, approval: Path | None) -> RunApprovals:
    """Return the approvals for a resumed drill: the approval file if given, else the approval in its journal.

    An approval from the journal is verified again.
    """
    me = get_operator_name()
    due = _build_expected_approval(deployed, str(run.events[0].data.get("plan_sha256", "")), ())
    given = _load_approval(deployed, approval, due)
    if given:
        return RunApprovals(me, given, allow_data_loss=True)
    records = [event.data for event in run.events if event.kind == EventKind.APPROVAL]
    if not records:
        return RunApprovals(me)
    kept = Approval(str(records[-1].get("statement", "")), str(records[-1].get("signature", "")))
    return RunApprovals(me, _verify_approval(deployed, kept, due, None), allow_data_loss=True)


def authorize_break_glass(tools: FailoverTools, folder: Path, name: str, files: Sequence[Path]) -> None:
    """Allow a drill or recovery to resume without etcd quorum. Raises GateRefused unless two people signed for it."""
    deployed, quorum = tools.deployed, get_journal_replicas(tools).quorum
    if quorum is None or not name or Path(name).name != name:
        raise InputInvalid(
            Text(
                "--break-glass needs a run name, and works only on a cloud that has etcd",
                "--break-glass 需要指定演练名称，且该云须部署有 etcd",
            ),
            code="break-glass-unusable",
        )
    due = _build_expected_approval(
        deployed, "", _collect_used_statements(list_runs(get_drills_directory(deployed.home)))
    )
    found: list[VerifiedApproval] = []
    for approval in map(read_approval, files):
        # The signed digest is checked later by the journal, which knows the run's last event.
        one = _verify_approval(
            deployed, approval, replace(due, plan_sha256=approval.parsed_statement.plan_sha256), datetime.now(UTC)
        )
        if not any({*one.names} & {*other.names} for other in found):
            found.append(one)
    signed = [BreakGlassSignature(one.who, one.key, one.approval.parsed_statement.plan_sha256) for one in found]
    facts = {**describe_operator(), "signatures": [one.document() for one in found]}
    resume_without_quorum(folder / name, quorum, signed, facts).close()


def _load_approval(deployed: DeployedCloud, approval: Path | None, due: ApprovalRequirement) -> VerifiedApproval | None:
    """Return the verified approval for the expected plan from a file or directory, or None if there is none."""
    found = find_approval(approval, due.plan_sha256) if approval else None
    return _verify_approval(deployed, found, due, datetime.now(UTC)) if found else None


def _verify_approval(
    deployed: DeployedCloud, approval: Approval, due: ApprovalRequirement, now: datetime | None
) -> VerifiedApproval:
    require_named_operator()
    found = verify_approval(
        approval,
        load_approvers(deployed.path, deployed.cloud, deployed.home.folder, approval.parsed_statement.who),
    )
    require_valid_approval(found, due, now)
    return found


def _build_expected_approval(deployed: DeployedCloud, plan: str, used: Collection[str]) -> ApprovalRequirement:
    return ApprovalRequirement(
        deployed.cloud.name, plan, deployed.digest, get_operator_names(), read_operator_fingerprints(), used
    )


def _collect_used_statements(found: Iterable[RecordedRun]) -> frozenset[str]:
    """Return the signed approval statements that earlier drills have used, so that none is accepted twice."""
    events = [event.data for run in found for event in run.events]
    records = [data for data in events if "statement" in data]
    return frozenset(
        str(one.get("statement")) for one in (*records, *(s for d in events for s in d.get("signatures", ())))
    )
