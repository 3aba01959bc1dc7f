"""Every alert says what to do in both languages, and links to its entry in the manual."""

import re
from typing import Any

import pytest

from tests.docs.alerts import PAGE_PATH, load_alerts, render_page
from tests.repository.sources import ROOT

ALERTS = load_alerts()
CHINESE = re.compile(r"[\u4e00-\u9fff]")
CODE = re.compile(r"`[^`]+`")


def list_invalid_annotations(alert: dict[str, Any]) -> list[str]:
    """Return the names of the annotations that are missing, in the wrong language, or link to another entry."""
    annotations = alert["annotations"]
    action = annotations.get("action", "").strip()
    valid = {
        "action": action and not CHINESE.search(action),
        "action_zh": CHINESE.search(annotations.get("action_zh", "")),
        "runbook_url": annotations.get("runbook_url") == f"{PAGE_PATH}#{alert['alert'].lower()}",
    }
    return [name for name, is_valid in valid.items() if not is_valid]


def test_alert_page_is_up_to_date() -> None:
    """`make docs` updates it."""
    page = (ROOT / PAGE_PATH).read_text(encoding="utf-8")

    assert page == render_page()
    assert "{{" not in page
    assert re.findall(r"^### (.+)$", page, re.MULTILINE) == sorted({alert["alert"] for alert in ALERTS})


def test_every_alert_has_an_action_and_a_link() -> None:
    """The person on call may have only the notification."""
    assert [(alert["alert"], name) for alert in ALERTS for name in list_invalid_annotations(alert)] == []


@pytest.mark.parametrize("name", ["action", "action_zh", "runbook_url"])
def test_missing_annotation_is_detected(name: str) -> None:
    """The check above can fail."""
    annotations = {key: text for key, text in ALERTS[0]["annotations"].items() if key != name}

    assert list_invalid_annotations(ALERTS[0] | {"annotations": annotations}) == [name]


def test_both_languages_give_the_same_commands() -> None:
    """A command that changes in an action must change in its translation too."""
    for alert in ALERTS:
        english, chinese = (set(CODE.findall(alert["annotations"][key])) for key in ("action", "action_zh"))
        assert chinese == english, alert["alert"]
