"""Approval files, in which a second person signs a plan that may lose data, and the checks of their validity."""

import json
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.signing import find_signing_key, is_signed_by_approver, sign_text
from dr_drills.evidence.approvals.statement import ApprovalStatement
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from govcloud.times import format_time

APPROVAL_LIFETIME = timedelta(hours=24)
MAX_CLOCK_SKEW = timedelta(minutes=5)
MAX_FILE_BYTES = 64 << 10


@dataclass(frozen=True)
class Approval:
    """The content of an approval file: the text of a signed statement and its SSH signature."""

    statement: str
    signature: str

    @property
    def text(self) -> str:
        return json.dumps(vars(self), ensure_ascii=False, indent=1) + "\n"

    @property
    def parsed_statement(self) -> ApprovalStatement:
        """Return the parsed statement. Raises InputInvalid if the text is not an approval statement."""
        try:
            return ApprovalStatement.parse(self.statement)
        except ValueError as error:
            what = Text(f"the approval is malformed: {error}", f"批准文件格式错误：{error}")
            raise InputInvalid(what, code="approval-malformed") from error


@dataclass(frozen=True)
class VerifiedApproval:
    """An approval whose signature has been verified.

    `key` is the fingerprint of the signing key, `names` and `keys` are all names and keys of the signer, and
    `approvers` is what the journal records about the approvers list.
    """

    approval: Approval
    key: str
    names: tuple[str, ...]
    keys: frozenset[str] = frozenset()
    approvers: Mapping[str, Any] = field(default_factory=dict)

    @property
    def who(self) -> str:
        return self.approval.parsed_statement.who

    def document(self) -> dict[str, Any]:
        """Return the JSON form that is stored in the journal's approval event."""
        statement = self.approval.parsed_statement
        facts = {"who": statement.who, "key": self.key, "names": list(self.names), "signed_at": statement.signed_at}
        return {**facts, "approvers": dict(self.approvers), "plan_sha256": statement.plan_sha256, **vars(self.approval)}


@dataclass(frozen=True)
class ApprovalRequirement:
    """What an approval must match to be valid for a drill, recovery or restore run.

    It must name the current cloud, plan and topology. Its signer must not be one of `operators` or hold any of
    `own_keys`. `used` holds the statements that other runs have already used.
    """

    cloud: str
    plan_sha256: str
    topology_sha256: str
    operators: frozenset[str]
    own_keys: frozenset[str] = frozenset()
    used: Collection[str] = ()


def sign_approval(statement: ApprovalStatement, key: Path) -> Approval:
    """Sign a statement with a private key and return the approval. Raises InputInvalid if signing fails."""
    return Approval(statement.text, sign_text(statement.text, key))


def read_approval(path: Path) -> Approval:
    """Read an approval file. Raises InputInvalid if it is malformed."""
    with path.open("rb") as file:
        raw = file.read(MAX_FILE_BYTES)
    try:
        document = json.loads(raw.decode("utf-8"))
        return Approval(str(document["statement"]), str(document["signature"]))
    except (ValueError, TypeError, KeyError, RecursionError) as error:
        raise InputInvalid(
            Text("the file is not a valid approval", "该文件不是有效的批准文件"),
            code="approval-malformed",
            where=str(path),
            fix=Text("create one with `govcloud approve`", "请用 `govcloud approve` 生成"),
        ) from error


def find_approval(path: Path, plan: str) -> Approval | None:
    """Read an approval file or, given a directory, return its newest approval of the plan (None if it has none)."""
    if not path.is_dir():
        return read_approval(path)
    approvals = (_read_if_for_plan(file, plan) for file in path.iterdir() if file.is_file())
    return max((one for one in approvals if one), key=lambda one: one.parsed_statement.signed_at, default=None)


def list_approved_plans(path: Path) -> set[str]:
    """Return the plan digests that an approval file, or a directory of them, names. Verifies nothing."""
    digests = set()
    for file in path.iterdir() if path.is_dir() else (path,):
        with suppress(InputInvalid, OSError):
            digests.add(read_approval(file).parsed_statement.plan_sha256)
    return digests


def _read_if_for_plan(file: Path, plan: str) -> Approval | None:
    """Return the approval in `file` if it approves this plan digest; None for any other file, even a malformed one."""
    try:
        approval = read_approval(file)
        signed = approval.parsed_statement.plan_sha256
    except InputInvalid:
        return None
    return approval if signed == plan else None


def verify_approval(approval: Approval, approvers: Approvers) -> VerifiedApproval:
    """Verify an approval's signature. Raises GateRefused if it is forged or the signer is not an approver."""
    key, names, keys = verify_signer(approval, approval.parsed_statement.who, approvers)
    return VerifiedApproval(approval, key, tuple(sorted(names)), keys, approvers.document())


def verify_signer(signed: Approval, who: str, approvers: Approvers) -> tuple[str, frozenset[str], frozenset[str]]:
    """Verify that the approver `who` signed a statement. Raises GateRefused if not.

    Return the fingerprint of the signing key, and all names and all keys that the approvers list has for that person.
    """
    statement = signed.statement.encode(errors="replace")
    key = find_signing_key(statement, signed.signature)
    if key is None:
        raise GateRefused(
            Text(
                "the approval is forged or damaged: the signature does not match the statement",
                "批准是伪造或损坏的：签名与内容不符",
            ),
            code="approval-signature-invalid",
            where=who,
        )
    if not is_signed_by_approver(statement, signed.signature, who, approvers.text):
        raise approvers.build_refusal(approvers.explain_rejection(who, key, datetime.now(UTC)))
    if why := approvers.find_broken_rule(who, key):
        raise approvers.build_refusal(why)
    return key, *approvers.find_identities(key, who)


def require_valid_approval(
    verified_approval: VerifiedApproval, required: ApprovalRequirement, now: datetime | None
) -> None:
    """Raise GateRefused if an approval is for another plan, signed by the operator, expired or already used.

    An approval for another cloud or topology is rejected too. Pass `now=None` to skip the expiry check.
    """
    statement = verified_approval.approval.parsed_statement
    is_expired = now is not None and not -MAX_CLOCK_SKEW <= now - statement.at <= APPROVAL_LIFETIME
    checks = (
        (
            statement.cloud != required.cloud,
            Text(f"it was issued for cloud {statement.cloud}", f"它针对的是云 {statement.cloud}"),
        ),
        (
            statement.plan_sha256 != required.plan_sha256,
            Text("it was signed for a different plan", "已失效：针对另一份计划"),
        ),
        (
            statement.topology_sha256 != required.topology_sha256,
            Text("the topology has changed since it was signed", "已失效：拓扑已变化"),
        ),
        (
            bool({statement.who, *verified_approval.names} & required.operators),
            Text("the signer is the operator; a second person must approve", "签名人就是操作员，须由第二人批准"),
        ),
        (
            bool({verified_approval.key, *verified_approval.keys} & required.own_keys),
            Text("it was signed with one of the operator's own keys", "使用了操作员自己的密钥签名"),
        ),
        (
            is_expired,
            Text(
                f"it was signed at {format_time(statement.signed_at)} and is only valid for 24 hours from then",
                f"已过期：签于 {format_time(statement.signed_at)}，有效 24 小时",
            ),
        ),
        (statement.text in required.used, Text("another run has already used it", "已被另一次演练使用")),
    )
    for refused, why in checks:
        if refused:
            raise GateRefused(
                Text(f"approval rejected: {why.en}", f"批准无效：{why.zh}"),
                code="approval-rejected",
                where=statement.who,
                fix=Text(
                    f"govcloud approve TOPOLOGY --plan {required.plan_sha256} --as NAME --key FILE",
                    f"govcloud approve 拓扑文件 --plan {required.plan_sha256} --as 姓名 --key 密钥",
                ),
            )
