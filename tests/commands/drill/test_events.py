"""Tests of how drill events are displayed."""

from typing import Any

import pytest

from commands.drill.events import _FORMATTERS, format_event, format_outage, format_rows_lost
from dr_drills.evidence.journal.event import EventKind
from govcloud.text import Text
from tests.dr_drills.evidence.report.runs import FAULT, Builder, site_lost

OUTAGE = {"seconds": 27.685, "low_s": 27.55, "high_s": 27.69, "held": True, "attempts": 400, "failed": 255}


def render_event(kind: EventKind, **data: Any) -> Text:
    run = Builder()
    run.at(0.0, kind, "", **data)
    return format_event(run.events[0])


def test_every_event_renders_in_both_languages() -> None:
    """Every event that a run writes can be displayed."""
    lines = {event.kind: format_event(event) for event in site_lost()}
    lines["resumed"], lines["torn-tail"] = render_event(EventKind.RESUMED), render_event(EventKind.TORN_TAIL)
    lines["gate"] = render_event(EventKind.GATE, passed=True, remarks=[])
    lines["step-waiting"] = render_event(EventKind.STEP_WAITING, step="s/fence", reason={"en": "busy", "zh": "繁忙"})
    lines["step-doubt"] = render_event(
        EventKind.STEP_DOUBT, step="s/switch/b", seconds=30.0, detail={"en": "silent", "zh": "无应答"}
    )

    assert set(lines) >= set(_FORMATTERS)
    assert all(line.en and line.zh and line.en != line.zh for line in lines.values())
    assert lines["step-doubt"].en == "step s/switch/b: OUTCOME UNKNOWN, 30.0 s: silent"


@pytest.mark.parametrize("kind", EventKind)
def test_event_of_any_kind_renders_with_any_data(kind: EventKind) -> None:
    """An event without a dedicated text is still displayed and does not stop the run."""
    run = Builder()
    run.at(0.0, EventKind.RUN_ENDED, "", site="anxi", verdict="pass", nested={"a": 1})
    if kind not in _FORMATTERS:
        run.at(1.0, kind, "", site="anxi", nested={"a": 1})
        assert format_event(run.events[-1]).en.endswith(": site anxi")
    assert format_event(run.events[0]).en == "run finished: pass"


@pytest.mark.parametrize(
    ("outage", "en"),
    [
        (OUTAGE, "27.7 s (27.6 to 27.7)"),
        ({**OUTAGE, "held": False}, "27.7 s (27.6 to 27.7), not confirmed stable"),
        ({**OUTAGE, "seconds": None, "high_s": None}, "did not recover"),
        ({**OUTAGE, "seconds": 0.0, "failed": 0, "high_s": 1.1}, "none (400 attempts)"),
        ({**OUTAGE, "seconds": 0.0, "failed": 0, "high_s": 7.6}, "no failed request; longest wait 7.6 s"),
        ({**OUTAGE, "attempts": 0}, "not measured"),
        (None, "not measured"),
    ],
)
def test_outage_text_never_understates_the_measurement(outage: dict[str, Any] | None, en: str) -> None:
    """An unmeasured outage is not shown as zero."""
    assert format_outage(outage).en == en


def test_uncounted_lost_rows_are_not_shown_as_zero() -> None:
    """An empty ledger does not prove that no rows were lost."""
    assert format_rows_lost(None).en == "not measured"
    assert format_rows_lost({"lost": 0, "acknowledged": 1105}) == Text("0 of 1105", "0（共 1105 条）")


def test_decision_gate_shows_outcome_and_reason() -> None:
    """A closed gate without findings is not shown as passed."""
    because = {"en": "two of three see it", "zh": "三方中两方看到"}

    assert render_event(EventKind.GATE, passed=True, reason=because).en == "gate passed: two of three see it"
    assert render_event(EventKind.GATE, passed=False, reason=because).zh == "门禁未通过：三方中两方看到"


def test_unhealed_fault_is_highlighted() -> None:
    """A fault that is still active must be hard to overlook."""
    assert render_event(EventKind.HEALED, **FAULT, ok=False, trouble="still in force").en == (
        "NOT HEALED: cut site donghai: still in force"
    )


def test_closed_gate_shows_its_reasons() -> None:
    """All findings appear on one line."""
    assert render_event(EventKind.GATE, passed=False, remarks=["S02 a", "S03 b"]).zh == "状态异常：S02 a; S03 b"
