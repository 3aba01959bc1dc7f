"""Typed events of an Ansible run: translated from ansible-runner's events and sent to the parent as JSON lines."""

import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from typing import Any, get_args

MAX_TASK_REASON_LENGTH = 2000
NO_LOG_REASON = "the task's output is hidden because it may contain a secret (no_log)"
_PROGRESS = re.compile(r"progress on (\S+): (.*)")
"""Matches the progress line that the action `govcloud_run` prints for a job."""


class TaskOutcome(StrEnum):
    """The result of one Ansible task on one host."""

    OK = "ok"
    CHANGED = "changed"
    FAILED = "failed"
    IGNORED = "ignored"
    """The task failed, but has `ignore_errors`."""
    UNREACHABLE = "unreachable"
    SKIPPED = "skipped"


@dataclass(frozen=True)
class PlayStarted:
    name: str


@dataclass(frozen=True)
class TaskStarted:
    task: str


@dataclass(frozen=True)
class TaskResult:
    """The result of a task on a host. `reason` says why it failed, in at most 2,000 characters."""

    host: str
    task: str
    outcome: TaskOutcome
    reason: str = ""


@dataclass(frozen=True)
class HostProgress:
    """The latest progress report of a long task on a host."""

    host: str
    text: str


@dataclass(frozen=True)
class RunFinished:
    """The end of an Ansible run. `status` is from ansible-runner; `text` is the tail of Ansible's other output."""

    status: str
    code: int
    text: str = ""


AnsibleEvent = PlayStarted | TaskStarted | TaskResult | HostProgress | RunFinished
_KINDS: dict[str, type[AnsibleEvent]] = {kind.__name__: kind for kind in get_args(AnsibleEvent)}
_OUTCOMES = {
    "runner_on_ok": TaskOutcome.OK,
    "runner_on_failed": TaskOutcome.FAILED,
    "runner_on_unreachable": TaskOutcome.UNREACHABLE,
    "runner_on_skipped": TaskOutcome.SKIPPED,
}


def from_runner_event(raw_event: Mapping[str, Any]) -> AnsibleEvent | None:
    """Translate an ansible-runner event. Return None for events that are not needed."""
    kind, data = raw_event.get("event"), raw_event.get("event_data") or {}
    if kind == "playbook_on_play_start":
        return PlayStarted(str(data.get("name") or data.get("play") or ""))
    if kind in {"playbook_on_task_start", "playbook_on_handler_task_start"}:
        return TaskStarted(str(data.get("task") or ""))
    if kind in _OUTCOMES:
        return TaskResult(str(data["host"]), str(data.get("task") or ""), *_classify_result(_OUTCOMES[kind], raw_event))
    if kind == "verbose" and (found := _PROGRESS.match(str(raw_event.get("stdout") or ""))):
        return HostProgress(found[1], "".join(filter(str.isprintable, found[2])))
    return None


class EventTranslator:
    """Translates the ansible-runner events of one run into typed events.

    It remembers loop item results, because only those show whether a `no_log` loop changed anything.
    """

    def __init__(self) -> None:
        self._changed: set[tuple[str, str]] = set()

    def translate(self, raw_event: Mapping[str, Any]) -> AnsibleEvent | None:
        """Return the typed event for an ansible-runner event, or None if there is nothing to report yet."""
        data = raw_event.get("event_data") or {}
        task_key = str(data.get("host")), str(data.get("task_uuid"))
        if raw_event.get("event") == "runner_item_on_ok" and _shows_change(raw_event):
            self._changed.add(task_key)
        found = from_runner_event(raw_event)
        if isinstance(found, TaskResult) and found.outcome is TaskOutcome.OK and task_key in self._changed:
            return replace(found, outcome=TaskOutcome.CHANGED)
        return found


def encode_event(event: AnsibleEvent) -> str:
    """Return an event as one line of JSON."""
    return json.dumps({"kind": type(event).__name__, **asdict(event)}, ensure_ascii=True) + "\n"


def decode_event(text: str) -> AnsibleEvent:
    """Parse one JSON line into an event. Raises ValueError for any other text."""
    try:
        data = json.loads(text)
        kind = _KINDS[data.pop("kind")]
        if kind is TaskResult:
            data["outcome"] = TaskOutcome(data["outcome"])
        return kind(**data)
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"not an event: {text[:80]!r}") from error


def _classify_result(outcome: TaskOutcome, raw_event: Mapping[str, Any]) -> tuple[TaskOutcome, str]:
    data = raw_event.get("event_data") or {}
    result = data.get("res") or {}
    if outcome is TaskOutcome.OK:
        return (TaskOutcome.CHANGED if result.get("changed") or _shows_change(raw_event) else TaskOutcome.OK), ""
    if outcome is TaskOutcome.SKIPPED:
        return outcome, ""
    judged = TaskOutcome.IGNORED if outcome is TaskOutcome.FAILED and data.get("ignore_errors") else outcome
    return judged, _failure_reason(result)


def _shows_change(raw_event: Mapping[str, Any]) -> bool:
    """Return whether a `no_log` task changed something. For such a task only Ansible's output line shows this."""
    hidden = "censored" in ((raw_event.get("event_data") or {}).get("res") or {})
    return hidden and "changed: [" in str(raw_event.get("stdout") or "")


def _failure_reason(result: Mapping[str, Any]) -> str:
    """Return why a task failed: its message, its stderr, and the reasons of any failed loop items."""
    if "censored" in result:
        return NO_LOG_REASON
    output = _text(result.get("stderr")) or _text(result.get("module_stderr")) or _text(result.get("stdout"))
    parts = [_text(result.get("msg")), output]
    items = (item for item in result.get("results") or () if isinstance(item, Mapping))
    parts += [_failure_reason(item) for item in items if item.get("failed")]
    return "; ".join(part for part in parts if part)[:MAX_TASK_REASON_LENGTH]


def _text(value: Any) -> str:
    if isinstance(value, list):
        return "; ".join(str(item) for item in value)
    return "" if value is None else str(value).strip()
