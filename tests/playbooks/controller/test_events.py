"""Ansible events are translated, survive the pipe unchanged, and are limited in size."""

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


def build_runner_event(event: str, **data: object) -> dict[str, object]:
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
    """Each event is encoded as one line, whatever it contains."""
    assert encode_event(event).count("\n") == 1
    assert decode_event(encode_event(event)) == event


@pytest.mark.parametrize("text", ["", "{}", "[]", "null", '{"kind": "Other"}', '{"kind": "PlayBegan"}', "not json"])
def test_parse_of_any_other_text_is_refused(text: str) -> None:
    """A line that is not an event raises an error."""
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
def test_runner_event_maps_to_a_task_outcome(kind: str, data: dict[str, object], outcome: TaskOutcome) -> None:
    """Each of ansible-runner's kinds has one outcome."""
    found = from_runner_event(build_runner_event(kind, **data))

    assert isinstance(found, TaskResult)
    assert found.outcome is outcome


def test_irrelevant_runner_events_are_dropped() -> None:
    """Retries, items and statistics are left out."""
    assert from_runner_event(build_runner_event("runner_item_on_ok")) is None
    assert from_runner_event({"event": "verbose", "stdout": "x"}) is None


def test_hidden_task_reveals_no_failure_reason() -> None:
    """The reason only says that the result is hidden."""
    found = from_runner_event(build_runner_event("runner_on_failed", res={"censored": "the output has been hidden"}))

    assert isinstance(found, TaskResult)
    assert found.reason == NO_LOG_REASON


@pytest.mark.parametrize(("word", "outcome"), [("changed", TaskOutcome.CHANGED), ("ok", TaskOutcome.OK)])
def test_change_of_a_hidden_task_is_counted(word: str, outcome: TaskOutcome) -> None:
    """A role hides the result, but not that the task changed something."""
    hidden = {"censored": "the output has been hidden"}
    found = from_runner_event(
        {**build_runner_event("runner_on_ok", res=hidden), "stdout": f"\x1b[0;33m{word}: [db-1]\x1b[0m"}
    )

    assert isinstance(found, TaskResult)
    assert found.outcome is outcome


def test_change_of_a_visible_task_comes_from_its_result() -> None:
    """Its printed output is ignored."""
    found = from_runner_event(
        {**build_runner_event("runner_on_ok", res={"changed": False}), "stdout": "ok: [db-1] => it said changed: [x]"}
    )

    assert isinstance(found, TaskResult)
    assert found.outcome is TaskOutcome.OK


def test_reason_of_a_loop_names_the_items_that_failed() -> None:
    """The reason has the message, stderr and the message of each failed item."""
    items = [{"failed": True, "msg": "no room"}, {"msg": "fine"}, {"failed": True, "stderr": "too old"}]
    found = from_runner_event(
        build_runner_event("runner_on_failed", res={"msg": "One or more items failed", "results": items})
    )

    assert isinstance(found, TaskResult)
    assert found.reason == "One or more items failed; no room; too old"


def test_reason_of_great_length_is_cut() -> None:
    """A megabyte of stderr does not cross the pipe."""
    found = from_runner_event(build_runner_event("runner_on_failed", res={"msg": "x" * 10**6}))

    assert isinstance(found, TaskResult)
    assert len(found.reason) == 2000
