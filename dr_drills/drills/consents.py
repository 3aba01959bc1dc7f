"""Approvals of a run: a second person's signature on its plan, or two signatures to resume without etcd quorum."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from dr_drills.drills.cloud import OpenCloud
from dr_drills.drills.planning import Planned, operator
from dr_drills.drills.run import Consents
from dr_drills.drills.runs import Run, drills_folder, runs
from dr_drills.drills.stores import elsewhere_at
from dr_drills.evidence.approvals.approval import (
    Agreement,
    Approval,
    Due,
    agreement,
    approve,
    find_approval,
    read_approval,
    refuse,
)
from dr_drills.evidence.approvals.people import operator_name, operators, own_keys, refuse_nameless
from dr_drills.evidence.approvals.pinning import approvers_of
from dr_drills.evidence.approvals.statement import Statement
from dr_drills.evidence.journal.break_glass import break_glass
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.heads import put_whole
from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import home_of
from govcloud.text import Text
from topology.load import cloud_of, read


@dataclass(frozen=True)
class Signature:
    """One of the two verified signatures needed to resume a run without etcd quorum (break-glass)."""

    who: str
    key: str
    digest: str


def approve_plan(
    path: Path, plan: str, who: str, key: Path, to: Path | None, note: Callable[[Text], None]
) -> tuple[Path, Approval]:
    """Sign a plan as the second person and return the approval and its file. Works without access to the cloud."""
    reading = read(path)
    cloud = cloud_of(reading)
    made = approve(Statement.new(cloud.name, plan, reading.digest, who), key)
    try:
        approvers = approvers_of(path, cloud, home_of(cloud.name, os.environ).folder, who)
    except GateRefused as error:
        note(Text(error.say("en"), error.say("zh")))
    else:
        agreement(made, approvers)
        note(approvers.worth)
    name = f"{cloud.name}-{plan[:12]}-{who}.approval"
    file = to / name if to and to.is_dir() else to or Path(name)
    put_whole(file, made.text)
    return file, made


def consents_of(planned: Planned, approval: Path | None, *, allow_data_loss: bool) -> Consents:
    """Return the approvals for a new run. Raises GateRefused if a required approval is missing or does not match.

    A supplied approval is verified even if none is required. In a directory, only the approval for this plan is read.
    """
    opened, losing = planned.opened, planned.needs_second_person
    if losing:
        refuse_nameless()
    used = _statements(runs(drills_folder(opened.home)))
    found = _given(opened, approval, _due(opened, planned.digest, used))
    consents = Consents(operator_name(), found, allow_data_loss)
    if losing and not consents.second_person:
        sign = f"govcloud drill approve {opened.path} --plan {planned.digest}"
        missing = f"--approval FILE --allow-data-loss --plan {planned.digest}"
        raise GateRefused(
            Text("this plan can lose data, so a second person must sign it", "该计划可能丢失数据：需第二人签名"),
            code="approval-required",
            where=planned.digest,
            fix=Text(
                f"{sign} --as NAME --key FILE, then add {missing}",
                f"{sign} --as 姓名 --key 密钥，再加上 {missing}",
            ),
        )
    return consents


def consents_again(opened: OpenCloud, run: Run, approval: Path | None) -> Consents:
    """Return the approvals for a resumed run: a new approval, or else the one in its journal, verified again."""
    me = operator_name()
    due = _due(opened, str(run.events[0].data.get("plan_sha256", "")), ())
    given = _given(opened, approval, due)
    if given:
        return Consents(me, given, allow_data_loss=True)
    told = [event.data for event in run.events if event.kind == EventKind.APPROVAL]
    if not told:
        return Consents(me)
    kept = Approval(str(told[-1].get("statement", "")), str(told[-1].get("signature", "")))
    return Consents(me, _checked(opened, kept, due, None), allow_data_loss=True)


def go_on_without_majority(opened: OpenCloud, folder: Path, name: str, files: Sequence[Path]) -> None:
    """Allow a run to resume without etcd quorum. Raises GateRefused unless two people have signed for it."""
    quorum = elsewhere_at(opened).quorum
    if quorum is None or not name or Path(name).name != name:
        raise InputInvalid(
            Text(
                "--break-glass needs the name of a run and a cloud that has etcd",
                "--break-glass 需要指定演练名称，且该云须部署有 etcd",
            ),
            code="break-glass-unusable",
        )
    due = _due(opened, "", _statements(runs(drills_folder(opened.home))))
    found: list[Agreement] = []
    for approval in map(read_approval, files):
        # The signed digest is checked later by the journal, which knows the run's last event.
        one = _checked(opened, approval, replace(due, plan_sha256=approval.said.plan_sha256), datetime.now(UTC))
        if not any({*one.names} & {*other.names} for other in found):
            found.append(one)
    signed = [Signature(one.who, one.key, one.approval.said.plan_sha256) for one in found]
    facts = {**operator(), "signatures": [one.document() for one in found]}
    break_glass(folder / name, quorum, signed, facts).close()


def _given(opened: OpenCloud, approval: Path | None, due: Due) -> Agreement | None:
    """Return the verified approval for the expected plan from a file or directory, or None if there is none."""
    found = find_approval(approval, due.plan_sha256) if approval else None
    return _checked(opened, found, due, datetime.now(UTC)) if found else None


def _checked(opened: OpenCloud, approval: Approval, due: Due, now: datetime | None) -> Agreement:
    refuse_nameless()
    found = agreement(approval, approvers_of(opened.path, opened.cloud, opened.home.folder, approval.said.who))
    refuse(found, due, now)
    return found


def _due(opened: OpenCloud, plan: str, used: Collection[str]) -> Due:
    return Due(opened.cloud.name, plan, opened.digest, operators(), own_keys(), used)


def _statements(found: Iterable[Run]) -> frozenset[str]:
    """Return the signed statements that earlier runs have used, for a plan or for break-glass."""
    events = [event.data for run in found for event in run.events]
    told = [data for data in events if "statement" in data]
    return frozenset(
        str(one.get("statement")) for one in (*told, *(s for d in events for s in d.get("signatures", ())))
    )
