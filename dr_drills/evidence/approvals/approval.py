"""Approval files, and the checks that decide whether an approval is valid for a run."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from dr_drills.evidence.approvals.approvers import Approvers, stranger
from dr_drills.evidence.approvals.signing import sign, signed_by, verified
from dr_drills.evidence.approvals.statement import Statement
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text

VALID = timedelta(hours=24)
SKEW = timedelta(minutes=5)
LARGEST = 64 << 10


@dataclass(frozen=True)
class Approval:
    """The content of an approval file: the text of a signed statement and its SSH signature."""

    statement: str
    signature: str

    @property
    def text(self) -> str:
        return json.dumps(vars(self), ensure_ascii=False, indent=1) + "\n"

    @property
    def said(self) -> Statement:
        """Return the parsed statement. Raises InputInvalid if the text is not an approval statement."""
        try:
            return Statement.parse(self.statement)
        except ValueError as error:
            what = Text(f"the approval is malformed: {error}", f"批准文件格式错误：{error}")
            raise InputInvalid(what, code="approval-malformed") from error


@dataclass(frozen=True)
class Agreement:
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
        return self.approval.said.who

    def document(self) -> dict[str, Any]:
        """Return the JSON form that is stored in the journal's approval event."""
        said = self.approval.said
        facts = {"who": said.who, "key": self.key, "names": list(self.names), "signed_at": said.signed_at}
        return {**facts, "approvers": dict(self.approvers), "plan_sha256": said.plan_sha256, **vars(self.approval)}


@dataclass(frozen=True)
class Due:
    """What an approval must match to be valid for a run.

    It must name the current cloud, plan and topology. Its signer must not be one of `operators` or hold any of
    `own_keys`. `used` holds the statements that other runs have already used.
    """

    cloud: str
    plan_sha256: str
    topology_sha256: str
    operators: frozenset[str]
    own_keys: frozenset[str] = frozenset()
    used: Collection[str] = ()


def approve(statement: Statement, key: Path) -> Approval:
    """Sign a statement with a private key and return the approval. Raises InputInvalid if signing fails."""
    return Approval(statement.text, sign(statement.text, key))


def read_approval(path: Path) -> Approval:
    """Read an approval file. Raises InputInvalid if it is malformed."""
    with path.open("rb") as file:
        raw = file.read(LARGEST)
    try:
        found = json.loads(raw.decode("utf-8"))
        return Approval(str(found["statement"]), str(found["signature"]))
    except (ValueError, TypeError, KeyError, RecursionError) as error:
        raise InputInvalid(
            Text("the file is not a valid approval", "该文件不是有效的批准文件"),
            code="approval-malformed",
            where=str(path),
            fix=Text("create one with `govcloud drill approve`", "请用 `govcloud drill approve` 生成"),
        ) from error


def find_approval(path: Path, plan: str) -> Approval | None:
    """Read an approval file or, given a directory, return its newest approval of the plan (None if it has none)."""
    if not path.is_dir():
        return read_approval(path)
    found = (_of_plan(file, plan) for file in path.iterdir() if file.is_file())
    return max((one for one in found if one), key=lambda one: one.said.signed_at, default=None)


def _of_plan(file: Path, plan: str) -> Approval | None:
    """Return the file's approval if it is for the plan, else None. Unrelated files in a directory are not errors."""
    try:
        found = read_approval(file)
        signed = found.said.plan_sha256
    except InputInvalid:
        return None
    return found if signed == plan else None


def agreement(approval: Approval, approvers: Approvers) -> Agreement:
    """Verify an approval's signature. Raises GateRefused if it is forged or the signer is not an approver."""
    key, names, keys = signer(approval, approval.said.who, approvers)
    return Agreement(approval, key, tuple(sorted(names)), keys, approvers.document())


def signer(signed: Approval, who: str, approvers: Approvers) -> tuple[str, frozenset[str], frozenset[str]]:
    """Verify that `who` signed; return the signing key and all names and keys of the signer. Raises GateRefused."""
    key = signed_by(signed.statement, signed.signature)
    if key is None:
        raise GateRefused(
            Text(
                "the approval is forged or damaged: the signature does not match the statement",
                "批准是伪造或损坏的：签名与内容不符",
            ),
            code="approval-signature-invalid",
            where=who,
        )
    approvers.refuse(who, key, datetime.now(UTC))
    if not verified(signed.statement, signed.signature, who, approvers.text):
        raise approvers.refusal(stranger(who))
    return key, *approvers.holder(key, who)


def refuse(found: Agreement, due: Due, now: datetime | None) -> None:
    """Raise GateRefused if an approval is not valid for this run. Pass `now=None` to skip the expiry check."""
    said = found.approval.said
    ages = now is not None and not -SKEW <= now - said.at <= VALID
    rows = (
        (said.cloud != due.cloud, Text(f"it was issued for cloud {said.cloud}", f"它针对的是云 {said.cloud}")),
        (said.plan_sha256 != due.plan_sha256, Text("it was signed for a different plan", "已失效：针对另一份计划")),
        (
            said.topology_sha256 != due.topology_sha256,
            Text("the topology has changed since it was signed", "已失效：拓扑已变化"),
        ),
        (
            bool({said.who, *found.names} & due.operators),
            Text("the signer is the operator; a second person must approve", "签名人就是操作员，须由第二人批准"),
        ),
        (
            bool({found.key, *found.keys} & due.own_keys),
            Text("it was signed with one of the operator's own keys", "使用了操作员自己的密钥签名"),
        ),
        (
            ages,
            Text(
                f"it was signed at {said.signed_at} and is only valid for 24 hours from then",
                f"已过期：签于 {said.signed_at}，有效 24 小时",
            ),
        ),
        (said.text in due.used, Text("another run has already used it", "已被另一次演练使用")),
    )
    for refused, why in rows:
        if refused:
            raise GateRefused(
                Text(f"approval rejected: {why.en}", f"批准无效：{why.zh}"),
                code="approval-rejected",
                where=said.who,
                fix=Text(
                    f"govcloud drill approve TOPOLOGY --plan {due.plan_sha256} --as NAME --key FILE",
                    f"govcloud drill approve 拓扑文件 --plan {due.plan_sha256} --as 姓名 --key 密钥",
                ),
            )
