"""What `recover` and `switchover` say and return, over the model of three sites."""

from __future__ import annotations

import io
import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, cast

import pytest

from commands import recover
from commands.recover import Wanted
from console import Voice
from dr_drills.observe.loss import Loss
from dr_drills.session import cloud, recovery
from dr_drills.session.forecast import foresee
from dr_drills.session.planned import Asked, Planned
from dr_drills.session.recovery import Outlook
from dr_drills.session.script import Move
from failures import GateRefused, WrongUsage
from tests.dr_drills.session.stand import SERVICE, script
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.test_recovery import STATES
from topology.planning.recovery import advise

PATH = Path("city.yaml")
NEWEST = datetime.now(UTC) - timedelta(seconds=90)


def outlook(situation: str) -> Outlook:
    world = STATES[situation][0].observe(OPERATOR)
    advice = advise(world)
    if advice.plan is None:
        return Outlook({SERVICE: advice})
    way = script(str(advice.plan.kind), (), [Move(advice.plan.kind, advice.plan.case)])
    steps = foresee(way, {SERVICE: world})
    return Outlook({SERVICE: advice}, Planned(cast("Any", None), way, steps, "0" * 64), Loss(NEWEST, 10.0), ("li.na",))


def asked(
    situation: str, monkeypatch: pytest.MonkeyPatch, *, as_json: bool = False, lang: str = "en", **wanted: Any
) -> tuple[int, str]:
    """Return the exit code and the answer of `recover` where this is the matter."""
    monkeypatch.setattr(cloud, "open_cloud", lambda *_: None)
    monkeypatch.setattr(recovery, "unfinished", lambda _: "")
    monkeypatch.setattr(recovery, "look", lambda *_: outlook(situation))
    voice = Voice(lang, as_json=as_json, out=io.StringIO(), err=io.StringIO())
    code = recover.recover(voice, PATH, replace(Wanted(Asked()), **wanted))
    return code, cast("io.StringIO", voice.out).getvalue()


def test_well_city_needs_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    """Two lines, and exit code 0."""
    assert asked("well", monkeypatch) == (
        0,
        "citizen-db: a leads, and every copy follows\n  citizens: they are served\n",
    )


def test_lost_city_is_told_with_the_way_out_and_what_it_may_cost(monkeypatch: pytest.MonkeyPatch) -> None:
    """One sentence each for what is the matter, what citizens notice, and the newest row that is safe."""
    code, said = asked("city-lost", monkeypatch, plan_only=True)

    assert code == 1
    assert said.splitlines()[:2] == [
        "citizen-db: the whole city cannot be reached: a and b",
        "  citizens: they are not served",
    ]
    assert "way out: The DR site takes over from the city (citizen-db)" in said
    assert f"may be lost: what was written after {NEWEST:%Y-%m-%d %H:%M:%S} UTC, " in said
    assert "rows, if the city went on writing 10.0 a second" in said
    assert "a second person has to agree: li.na" in said
    assert "has to be off: a b; " in said


def test_city_that_waits_for_its_dr_site_is_told_how_to_go_on(monkeypatch: pytest.MonkeyPatch) -> None:
    """A person can find out what the hosts cannot."""
    assert "sudo touch /run/patroni/started" in asked("city-waits", monkeypatch)[1]


def test_site_that_is_lost_beside_a_leader_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is offered, and why is said, in Chinese as well."""
    code, said = asked("site-lost", monkeypatch)

    assert code == 1
    assert "no plan helps before what is missing is back" in said
    assert "须待失联部分恢复后方可执行方案" in asked("site-lost", monkeypatch, lang="zh")[1]


def test_document_has_the_plan_that_a_second_person_signs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Scripts read one document, whatever is the matter."""
    code, said = asked("majority-lost", monkeypatch, as_json=True, plan_only=True)
    document = json.loads(said)

    assert (code, document["exit_code"], document["runs"]) == (1, 1, [])
    assert document["services"][SERVICE]["situation"] == "majority-lost"
    assert document["services"][SERVICE]["served"] == "no"
    assert (document["way_out"]["plan"], document["way_out"]["to"]) == ("takeover", "b")
    assert document["way_out"]["second_person"] is True
    assert len(document["way_out"]["plan_sha256"]) == 64


def test_without_a_terminal_nothing_is_done_unless_yes_is_said(monkeypatch: pytest.MonkeyPatch) -> None:
    """The plan is shown, and the command ends before it."""
    monkeypatch.setattr("sys.stdin", io.StringIO())
    with pytest.raises(GateRefused, match="no terminal"):
        asked("dr-leads", monkeypatch)


def test_watching_has_no_document(monkeypatch: pytest.MonkeyPatch) -> None:
    """There would be a document for each look."""
    with pytest.raises(WrongUsage):
        asked("well", monkeypatch, as_json=True, watch=True)


@pytest.mark.parametrize(
    ("then", "code"),
    [(["dr-leads", "well"], 0), (["city-lost", "dr-leads-alone"], 1), (["dr-leads", "dr-leads"], 6)],
    ids=lambda then: then[-1] if isinstance(then, list) else "",
)
def test_what_counts_is_what_is_left_to_do(then: list[str], code: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """A run whose clients proved nothing may have helped; the same plan is not carried out twice in vain."""
    looks, ran = iter(map(outlook, then)), []
    monkeypatch.setattr(cloud, "open_cloud", lambda *_: None)
    monkeypatch.setattr(recovery, "unfinished", lambda _: "")
    monkeypatch.setattr(recovery, "look", lambda *_: next(looks))
    monkeypatch.setattr(recover, "_rehearsed", lambda *_: ran.append(1) or 6)
    voice = Voice("en", out=io.StringIO(), err=io.StringIO())

    assert recover.recover(voice, PATH, replace(Wanted(Asked()), yes=True)) == code
    assert len(ran) == 1
