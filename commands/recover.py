"""`govcloud recover` and `govcloud switchover`: say what is the matter, ask, act, and look again."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.drill_live import Timeline
from commands.drill_show import foreseen_table
from commands.drills import VERDICTS, ended_run
from commands.injector import lab_of
from commands.terminal import terminal
from console import Voice
from failures import AnswerNo, GateRefused, Text, WrongUsage

if TYPE_CHECKING:
    from dr_drills.observe.loss import Loss
    from dr_drills.session.cloud import OpenCloud
    from dr_drills.session.drill import OpenRun
    from dr_drills.session.planned import Asked, Planned
    from dr_drills.session.recovery import Outlook
    from topology.planning.recovery import Advice

WATCH_S = 5.0
PROVE_OFF = "prove-off"
"""The step that waits for a person where nobody else can prove it."""
MOST = 5
"""Plans that are carried out one after the other; more are never needed, so something else is the matter."""


@dataclass(frozen=True)
class Wanted:
    """What the command line says: `to` shall lead, `asked` has the consents."""

    asked: Asked
    to: str = ""
    plan_only: bool = False
    watch: bool = False
    yes: bool = False


@dataclass
class Told:
    """The document of one command."""

    services: Mapping[str, Any] = field(default_factory=dict)
    way_out: Mapping[str, Any] | None = None
    runs: list[Mapping[str, Any]] = field(default_factory=list)

    def speak(self, voice: Voice, code: int) -> int:
        voice.document({"ok": not code, "exit_code": code, **vars(self)})
        return code


def recover(voice: Voice, path: Path, wanted: Wanted) -> int:
    """Lead a cloud out of what is the matter, plan by plan; 0 when all is well in the end, 1 when it is not."""
    from dr_drills.session.cloud import open_cloud
    from dr_drills.session.drill import begun, resumed
    from dr_drills.session.recovery import look, unfinished

    if wanted.watch and voice.as_json:
        raise WrongUsage(Text("--watch and --json do not go together", "--watch 与 --json 不能同时使用"))
    opened, told = open_cloud(path, lab_of, voice.note), Told()
    if (left := unfinished(opened)) and not wanted.plan_only:
        voice.note(Text(f"going on with {left}, which did not come to its end", f"继续执行尚未结束的 {left}"))
        _rehearsed(voice, resumed(path, left, wanted.asked, lab_of, voice.note), told)
    done, code = None, 0
    for _ in range(MOST):
        outlook = _awaited(voice, opened, wanted) if wanted.watch else look(opened, wanted.to)
        told.services, told.way_out = _services(outlook), _way_out(outlook)
        _show(voice, outlook)
        if outlook.planned is None or wanted.plan_only:
            return told.speak(voice, 0 if outlook.is_well else AnswerNo.exit_code)
        if code and outlook.planned.script.courses == done:
            break
        _confirm(voice, outlook.planned, wanted)
        # A promise that was not kept is told; what counts is whether there is something left to do.
        done, code = (
            outlook.planned.script.courses,
            _rehearsed(voice, begun(outlook.planned, wanted.asked, voice.note), told),
        )
        # An approval is of one plan.
        wanted = replace(wanted, asked=replace(wanted.asked, plan=""))
    for name in (name for name, advice in outlook.advice.items() if not advice.leader):
        line = f"govcloud restore {path} --service {name} --rebuild"
        voice.note(Text(f"if no copy of {name} has sound data: {line}", f"若 {name} 的所有副本均已损坏：{line}"))
    return told.speak(voice, code or AnswerNo.exit_code)


def switchover(voice: Voice, path: Path, wanted: Wanted) -> int:
    """Let another site lead, in order."""
    from dr_drills.session.cloud import open_cloud
    from dr_drills.session.drill import begun
    from dr_drills.session.recovery import look
    from dr_drills.session.recovery import switchover as plan

    opened, told = open_cloud(path, lab_of, voice.note), Told()
    planned = plan(opened, wanted.to)
    told.way_out = _planned(planned)
    voice.table(foreseen_table(planned.steps))
    if wanted.plan_only:
        return told.speak(voice, 0)
    _confirm(voice, planned, wanted)
    code = _rehearsed(voice, begun(planned, wanted.asked, voice.note), told)
    outlook, to = look(opened), planned.script.courses[0].case.to
    told.services = _services(outlook)
    moved = all(outlook.advice[name].leader == to for name in planned.script.services)
    return told.speak(voice, 0 if moved else code or AnswerNo.exit_code)


def _awaited(voice: Voice, opened: OpenCloud, wanted: Wanted) -> Outlook:
    """Return the outlook once there is a way out of something; until then say what changes."""
    from dr_drills.session.recovery import look

    said: object = None
    while True:
        outlook = look(opened, wanted.to)
        if outlook.planned:
            return outlook
        now = {name: one.situation for name, one in outlook.advice.items()}
        if now != said:
            _show(voice, outlook)
        said = now
        time.sleep(WATCH_S)


def _confirm(voice: Voice, planned: Planned, wanted: Wanted) -> None:
    """Ask whether to go on; where a second person has to agree and nobody has, the run itself says how."""
    if wanted.yes or (planned.needs_second_person and not wanted.asked.approval):
        return
    if not terminal(voice).confirm(Text("Carry this out? (yes/no)", "执行该方案？(yes/no)"), "yes"):
        raise GateRefused(Text("not confirmed; nothing was touched", "未确认；未做任何修改"))


def _rehearsed(voice: Voice, run: AbstractContextManager[OpenRun], told: Told) -> int:
    """Carry a run out, with its own journal and report, and return the exit code of its verdict."""
    with run as there, Timeline(voice, lambda: there.opened.watch) as timeline:
        ended = there.rehearse(timeline.tell, voice.note)
    told.runs.append(ended_run(voice, ended))
    failure = VERDICTS[ended.verdict]
    return failure.exit_code if failure else 0


def _show(voice: Voice, outlook: Outlook) -> None:
    for name, advice in outlook.advice.items():
        voice.say(Text(f"{name}: {advice.matter.en}", f"{name}：{advice.matter.zh}"))
        voice.say(Text(f"  citizens: {advice.notice.text.en}", f"  市民：{advice.notice.text.zh}"))
        if not advice.plan and not advice.is_well:
            for line in _why_not(advice):
                voice.say(line)
    if outlook.planned:
        for line in _offer(outlook.planned, outlook):
            voice.say(line)
        voice.table(foreseen_table(outlook.planned.steps))
        voice.say(Text(f"plan {outlook.planned.digest}", f"计划 {outlook.planned.digest}"))


def _why_not(advice: Advice) -> Iterator[Text]:
    """Yield why nothing is offered: what has to come back first, or which steps must not be done."""
    if advice.fix:
        yield Text(f"  {advice.fix.en}", f"  {advice.fix.zh}")
    elif not advice.refused:
        yield Text("  no plan helps before what is missing is back", "  须待失联部分恢复后方可执行方案")
    for one in advice.refused:
        step, why = one.step.id, one.unmet
        yield Text(f"  {step} must not be done: {why.en}", f"  不得执行 {step}：{why.zh}")


def _offer(planned: Planned, outlook: Outlook) -> Iterator[Text]:
    """Yield what leads out, how long it should take, what may be lost, and who has to agree."""
    title, seconds = planned.script.scenario.title, planned.predicted_s
    names = ", ".join(planned.script.services)
    yield Text(
        f"way out: {title.en} ({names}), about {seconds:.0f} s", f"恢复方案：{title.zh}（{names}），约 {seconds:.0f} 秒"
    )
    yield from _loss(planned, outlook.loss)
    if planned.needs_second_person:
        who = ", ".join(outlook.approvers)
        yield Text(
            f"  a second person has to agree: {who or 'nobody is listed (docs/report.md#who-may-approve)'}",
            f"  须第二人批准：{who or '尚无批准人（见 docs/report.md#who-may-approve）'}",
        )
    if off := " ".join(dict.fromkeys(one.step.target for one in planned.steps if one.step.rule.id == PROVE_OFF)):
        yield Text(
            f"  has to be off: {off}; who saw it signs where neither hosts nor cloud answer: govcloud drill vouch",
            f"  须已关闭：{off}；如其主机与云平台均无应答，由现场确认的人员签名：govcloud drill vouch",
        )


def _loss(planned: Planned, loss: Loss | None) -> Iterator[Text]:
    if planned.script.scenario.expect.rows == "none":
        yield Text("  no acknowledged row is lost", "  不丢失已确认的数据")
        return
    if loss is None:
        yield Text(
            "  may be lost: what the DR site had not received; how much is not known",
            "  可能丢失：灾备中心尚未收到的数据；数量未知",
        )
        return
    now, newest = datetime.now(UTC), f"{loss.newest.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"
    yield Text(
        f"  may be lost: what was written after {newest}, at most {loss.seconds(now):.0f} s of writes",
        f"  可能丢失：{newest} 之后写入的数据，最多 {loss.seconds(now):.0f} 秒",
    )
    if (rows := loss.rows(now)) is not None:
        yield Text(
            f"    about {rows:,} rows, if the city went on writing {loss.rows_per_s:.1f} a second until now",
            f"    若城内以每秒 {loss.rows_per_s:.1f} 行持续写入至今，约 {rows:,} 行",
        )


def _services(outlook: Outlook) -> dict[str, Any]:
    return {
        name: {
            "situation": one.situation,
            "matter": one.matter._asdict(),
            "served": str(one.notice.served),
            "leader": one.leader or None,
            "refused": [{"step": r.step.id, "answer": str(r.answer)} for r in one.refused],
        }
        for name, one in outlook.advice.items()
    }


def _way_out(outlook: Outlook) -> dict[str, Any] | None:
    if outlook.planned is None:
        return None
    loss, now = outlook.loss, datetime.now(UTC)
    return {
        **_planned(outlook.planned),
        "newest_at_dr": loss and loss.newest.isoformat(),
        "may_lose": loss and {"seconds": round(loss.seconds(now), 1), "rows": loss.rows(now)},
        "approvers": list(outlook.approvers),
    }


def _planned(planned: Planned) -> dict[str, Any]:
    return {
        "plan": planned.script.scenario.scenario,
        "plan_sha256": planned.digest,
        "services": list(planned.script.services),
        "to": planned.script.courses[0].case.to,
        "lost": list(planned.script.courses[0].case.lost),
        "second_person": planned.needs_second_person,
        "predicted_s": round(planned.predicted_s, 1),
        "steps": [one.document() for one in planned.steps],
    }
