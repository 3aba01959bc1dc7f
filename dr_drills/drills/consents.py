"""Who agrees to a run: a second person who signed its plan, or two who signed that it goes on without a majority."""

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
    """An approval that was checked, as two persons sign that a run goes on without a majority."""

    who: str
    key: str
    digest: str


def approve_plan(
    path: Path, plan: str, who: str, key: Path, to: Path | None, note: Callable[[Text], None]
) -> tuple[Path, Approval]:
    """Sign a plan as a second person and return the file with the approval; needs nothing of the cloud."""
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
    """Return who agrees to a run that begins. Raises GateRefused when somebody else must, and did not, or not to this.

    An approval that is given is checked even where none is needed; of a folder, only that of this plan is looked at.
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
            Text("rows may be lost: a second person must sign the plan", "可能丢失数据：需第二人对计划签名"),
            where=planned.digest,
            fix=Text(
                f"{sign} --as NAME --key FILE, then add {missing}",
                f"{sign} --as 姓名 --key 密钥，再加上 {missing}",
            ),
        )
    return consents


def consents_again(opened: OpenCloud, run: Run, approval: Path | None) -> Consents:
    """Return who agrees to a run that goes on: by a new approval, or the one in its journal, checked again."""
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
    """Let a run go on where its sites have no majority. Raises GateRefused unless two persons signed that."""
    quorum = elsewhere_at(opened).quorum
    if quorum is None or not name or Path(name).name != name:
        raise InputInvalid(Text("name the run, and a cloud that has a consensus store", "请指明演练及有仲裁服务的云"))
    due = _due(opened, "", _statements(runs(drills_folder(opened.home))))
    found: list[Agreement] = []
    for approval in map(read_approval, files):
        # Which event was signed for is compared where the last one is known.
        one = _checked(opened, approval, replace(due, plan_sha256=approval.said.plan_sha256), datetime.now(UTC))
        if not any({*one.names} & {*other.names} for other in found):
            found.append(one)
    signed = [Signature(one.who, one.key, one.approval.said.plan_sha256) for one in found]
    facts = {**operator(), "signatures": [one.document() for one in found]}
    break_glass(folder / name, quorum, signed, facts).close()


def _given(opened: OpenCloud, approval: Path | None, due: Due) -> Agreement | None:
    """Return the checked approval of what is due in a file or a folder, None where nobody gave one."""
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
    """Return every statement that a run had: signed for its plan, or for going on without a majority."""
    events = [event.data for run in found for event in run.events]
    told = [data for data in events if "statement" in data]
    return frozenset(
        str(one.get("statement")) for one in (*told, *(s for d in events for s in d.get("signatures", ())))
    )
