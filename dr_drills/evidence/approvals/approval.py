"""Approvals as files, and what makes one count for a run."""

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
    """A statement's text and the signature of it."""

    statement: str
    signature: str

    @property
    def text(self) -> str:
        return json.dumps(vars(self), ensure_ascii=False, indent=1) + "\n"

    @property
    def said(self) -> Statement:
        """Return what was signed. Raises InputInvalid when it is no approval."""
        try:
            return Statement.parse(self.statement)
        except ValueError as error:
            raise InputInvalid(Text(f"this is no approval: {error}", f"不是批准文件：{error}")) from error


@dataclass(frozen=True)
class Agreement:
    """An approval whose signature was checked: `key` is the fingerprint, `names` and `keys` are all that he has.

    `approvers` is what the run keeps of the list that he is on.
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
        """Return it as JSON values, as an event has it."""
        said = self.approval.said
        facts = {"who": said.who, "key": self.key, "names": list(self.names), "signed_at": said.signed_at}
        return {**facts, "approvers": dict(self.approvers), "plan_sha256": said.plan_sha256, **vars(self.approval)}


@dataclass(frozen=True)
class Due:
    """What a run needs an approval of: its plan now, by somebody who is none of `operators` and signed with no key of
    theirs; `used` are the statements that other runs had.
    """

    cloud: str
    plan_sha256: str
    topology_sha256: str
    operators: frozenset[str]
    own_keys: frozenset[str] = frozenset()
    used: Collection[str] = ()


def approve(statement: Statement, key: Path) -> Approval:
    """Return the approval of a person who holds a key. Raises InputInvalid when it does not sign."""
    return Approval(statement.text, sign(statement.text, key))


def read_approval(path: Path) -> Approval:
    """Return the approval in a file. Raises InputInvalid when there is none."""
    with path.open("rb") as file:
        raw = file.read(LARGEST)
    try:
        found = json.loads(raw.decode("utf-8"))
        return Approval(str(found["statement"]), str(found["signature"]))
    except (ValueError, TypeError, KeyError, RecursionError) as error:
        raise InputInvalid(
            Text("this is no approval", "不是批准文件"),
            where=str(path),
            fix=Text("it is made by `govcloud drill approve`", "应由 `govcloud drill approve` 生成"),
        ) from error


def find_approval(path: Path, plan: str) -> Approval | None:
    """Return the approval in a file, or the latest one of a plan in a folder of them; None when that has none."""
    if not path.is_dir():
        return read_approval(path)
    found = (_of_plan(file, plan) for file in path.iterdir() if file.is_file())
    return max((one for one in found if one), key=lambda one: one.said.signed_at, default=None)


def _of_plan(file: Path, plan: str) -> Approval | None:
    """Return the approval in a file if it is one of the plan: other files in a folder are nobody's fault."""
    try:
        found = read_approval(file)
        signed = found.said.plan_sha256
    except InputInvalid:
        return None
    return found if signed == plan else None


def agreement(approval: Approval, approvers: Approvers) -> Agreement:
    """Return an approval once its signature is checked. Raises GateRefused for a forged one or a stranger's."""
    key, names, keys = signer(approval, approval.said.who, approvers)
    return Agreement(approval, key, tuple(sorted(names)), keys, approvers.document())


def signer(signed: Approval, who: str, approvers: Approvers) -> tuple[str, frozenset[str], frozenset[str]]:
    """Return the key that signed for `who`, and every name and key that he has. Raises as `agreement`."""
    key = signed_by(signed.statement, signed.signature)
    if key is None:
        raise GateRefused(
            Text(
                "the approval is forged or damaged: its signature is not of its text",
                "批准是伪造或损坏的：签名与内容不符",
            ),
            where=who,
        )
    approvers.refuse(who, key, datetime.now(UTC))
    if not verified(signed.statement, signed.signature, who, approvers.text):
        raise approvers.refusal(stranger(who))
    return key, *approvers.holder(key, who)


def refuse(found: Agreement, due: Due, now: datetime | None) -> None:
    """Raise GateRefused when an approval is not one for this run; `now` is None where its age counts no more."""
    said = found.approval.said
    ages = now is not None and not -SKEW <= now - said.at <= VALID
    rows = (
        (said.cloud != due.cloud, Text(f"it is for the cloud {said.cloud}", f"针对的是 {said.cloud}")),
        (said.plan_sha256 != due.plan_sha256, Text("it is stale: of another plan", "已过期：针对另一份计划")),
        (said.topology_sha256 != due.topology_sha256, Text("it is stale: of another topology", "已过期：拓扑已变化")),
        (
            bool({said.who, *found.names} & due.operators),
            Text("its signer is the operator: a second person is needed", "签名人就是操作员：需要第二人"),
        ),
        (
            bool({found.key, *found.keys} & due.own_keys),
            Text("it was signed with a key of the operator's own", "使用了操作员自己的密钥签名"),
        ),
        (
            ages,
            Text(
                f"it is stale: signed at {said.signed_at}, good for 24 h",
                f"已过期：签于 {said.signed_at}，有效 24 小时",
            ),
        ),
        (said.text in due.used, Text("it was used by another run", "已被另一次演练使用")),
    )
    for refused, why in rows:
        if refused:
            raise GateRefused(
                Text(f"the approval does not count: {why.en}", f"批准无效：{why.zh}"),
                where=said.who,
                fix=Text(
                    f"govcloud drill approve TOPOLOGY --plan {due.plan_sha256} --as NAME --key FILE",
                    f"govcloud drill approve 拓扑文件 --plan {due.plan_sha256} --as 姓名 --key 密钥",
                ),
            )
