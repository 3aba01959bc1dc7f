"""What Ansible tells is understood, crosses the pipe unchanged, and is bounded."""

from __future__ import annotations

import pytest

from playbooks.controller.events import (
    NO_LOG_REASON,
    PlayStarted,
    RunFinished,
    TaskOutcome,
    TaskResult,
    TaskStarted,
    decode_event,
    encode_event,
    from_runner_event,
)


def told(event: str, **data: object) -> dict[str, object]:
    """Return an event as ansible-runner gives it."""
    return {"event": event, "event_data": {"host": "db-1", "task": "Install", **data}}


@pytest.mark.parametrize(
    "event",
    [
        PlayStarted("Base"),
        TaskStarted("设置"),
        TaskResult("a", "t", TaskOutcome.CHANGED),
        RunFinished("failed", 2, "x\ny"),
    ],
)
def test_event_sent_as_a_line_comes_back_the_same(event: PlayStarted | TaskStarted | TaskResult | RunFinished) -> None:
    """One line of text for each, whatever is in it."""
    assert encode_event(event).count("\n") == 1
    assert decode_event(encode_event(event)) == event


@pytest.mark.parametrize("text", ["", "{}", "[]", "null", '{"kind": "Other"}', '{"kind": "PlayBegan"}', "not json"])
def test_parse_of_any_other_text_is_refused(text: str) -> None:
    """A line that is no event is an error, never half an event."""
    with pytest.raises(ValueError, match=r"not an event|Expecting"):
        decode_event(text)


@pytest.mark.parametrize(
    ("kind", "data", "outcome"),
    [
        ("runner_on_ok", {"res": {"changed": False}}, TaskOutcome.OK),
        ("runner_on_ok", {"res": {"changed": True}}, TaskOutcome.CHANGED),
        ("runner_on_failed", {"res": {"msg": "no"}}, TaskOutcome.FAILED),
        ("runner_on_failed", {"res": {"msg": "no"}, "ignore_errors": True}, TaskOutcome.IGNORED),
        ("runner_on_unreachable", {"res": {"msg": "no"}}, TaskOutcome.UNREACHABLE),
        ("runner_on_skipped", {}, TaskOutcome.SKIPPED),
    ],
)
def test_of_runner_judges_how_a_task_ended(kind: str, data: dict[str, object], outcome: TaskOutcome) -> None:
    """Each of ansible-runner's kinds has one outcome."""
    found = from_runner_event(told(kind, **data))

    assert isinstance(found, TaskResult)
    assert found.outcome is outcome


def test_of_runner_for_what_adds_nothing_is_none() -> None:
    """Retries, items and statistics are left out."""
    assert from_runner_event(told("runner_item_on_ok")) is None
    assert from_runner_event({"event": "verbose", "stdout": "x"}) is None


def test_reason_of_a_hidden_task_says_only_that() -> None:
    """Where the role hides a result there is nothing to tell."""
    found = from_runner_event(told("runner_on_failed", res={"censored": "the output has been hidden"}))

    assert isinstance(found, TaskResult)
    assert found.reason == NO_LOG_REASON


@pytest.mark.parametrize(("word", "outcome"), [("changed", TaskOutcome.CHANGED), ("ok", TaskOutcome.OK)])
def test_of_runner_for_a_hidden_task_counts_its_change(word: str, outcome: TaskOutcome) -> None:
    """What a role hides is its result, not that it did something."""
    hidden = {"censored": "the output has been hidden"}
    found = from_runner_event({**told("runner_on_ok", res=hidden), "stdout": f"\x1b[0;33m{word}: [db-1]\x1b[0m"})

    assert isinstance(found, TaskResult)
    assert found.outcome is outcome


def test_of_runner_for_a_task_that_is_shown_asks_its_result_alone() -> None:
    """What it prints may have any words."""
    found = from_runner_event(
        {**told("runner_on_ok", res={"changed": False}), "stdout": "ok: [db-1] => it said changed: [x]"}
    )

    assert isinstance(found, TaskResult)
    assert found.outcome is TaskOutcome.OK


def test_reason_of_a_loop_names_the_items_that_failed() -> None:
    """Message, stderr, and each failed item's own."""
    items = [{"failed": True, "msg": "no room"}, {"msg": "fine"}, {"failed": True, "stderr": "too old"}]
    found = from_runner_event(told("runner_on_failed", res={"msg": "One or more items failed", "results": items}))

    assert isinstance(found, TaskResult)
    assert found.reason == "One or more items failed; no room; too old"


def test_reason_of_great_length_is_cut() -> None:
    """A megabyte of stderr does not cross the pipe."""
    found = from_runner_event(told("runner_on_failed", res={"msg": "x" * 10**6}))

    assert isinstance(found, TaskResult)
    assert len(found.reason) == 2000
