"""Tracks the progress of an Ansible run per play and per host, for display."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from threading import Lock
from typing import Any

from playbooks.controller.events import AnsibleEvent, HostProgress, PlayStarted, TaskOutcome, TaskResult, TaskStarted

_COUNTER_BY_OUTCOME = {TaskOutcome.OK: "ok", TaskOutcome.CHANGED: "changed", TaskOutcome.IGNORED: "ok"}


@dataclass(frozen=True)
class PlayProgress:
    """The progress of one Ansible play.

    `hosts` is the number of target hosts, and `now` the name of the running task. `ok` and `changed` count task
    results, one for each task on each host.

    `progress` holds the latest report of each host on which a long task is running.
    """

    name: str
    hosts: int
    state: str = "waiting"
    now: str = ""
    ok: int = 0
    changed: int = 0
    failed: tuple[str, ...] = ()
    progress: tuple[HostProgress, ...] = ()


@dataclass(frozen=True)
class HostTaskCounts:
    """The task counts of one host. If it failed, `play`, `task` and `reason` describe the failure."""

    host: str
    ok: int = 0
    changed: int = 0
    play: str = ""
    task: str = ""
    outcome: TaskOutcome = TaskOutcome.OK
    reason: str = ""

    @property
    def failed(self) -> bool:
        return self.outcome in {TaskOutcome.FAILED, TaskOutcome.UNREACHABLE}


class PlayBoard:
    """The live progress of an Ansible run, per play and per host. One thread updates it while others read it."""

    def __init__(self, plays: Sequence[tuple[str, int]], hosts: Sequence[str]) -> None:
        """`plays` gives the name of each play and the number of hosts that it targets."""
        self._plays = [PlayProgress(name, count) for name, count in plays]
        self._hosts = {host: HostTaskCounts(host) for host in hosts}
        self._at = -1
        self._lock = Lock()

    def handle_event(self, event: AnsibleEvent) -> None:
        with self._lock:
            if isinstance(event, PlayStarted):
                self._next_play(event.name)
            elif isinstance(event, TaskStarted):
                self._change_play(now=event.task)
            elif isinstance(event, HostProgress):
                self._set_progress(event.host, event)
            elif isinstance(event, TaskResult):
                self._set_progress(event.host)
                self._count(event)

    def end(self) -> None:
        """Mark the current play as done, because the Ansible run has ended."""
        with self._lock:
            self._change_play(state="done", now="", progress=())

    @property
    def position(self) -> int:
        """The zero-based index of the most recently started play, or -1 before the first."""
        return self._at

    def plays(self) -> tuple[PlayProgress, ...]:
        with self._lock:
            return tuple(self._plays)

    def hosts(self) -> Mapping[str, HostTaskCounts]:
        with self._lock:
            return dict(self._hosts)

    def _next_play(self, name: str) -> None:
        """Advance to the next play with this name, if it targets any selected host."""
        self._change_play(state="done", now="")
        later = range(self._at + 1, len(self._plays))
        found = next((index for index in later if self._plays[index].name == name), None)
        if found is not None:
            self._at = found
            self._change_play(state="running")

    def _change_play(self, **changes: Any) -> None:
        if self._at >= 0:
            self._plays[self._at] = replace(self._plays[self._at], **changes)

    def _set_progress(self, host: str, *reports: HostProgress) -> None:
        others = (report for report in self._plays[max(self._at, 0)].progress if report.host != host)
        self._change_play(progress=tuple(sorted((*others, *reports), key=lambda report: report.host)))

    def _count(self, event: TaskResult) -> None:
        host, play = self._hosts.get(event.host, HostTaskCounts(event.host)), self._plays[max(self._at, 0)]
        counter = _COUNTER_BY_OUTCOME.get(event.outcome)
        if counter:
            host = replace(host, **{counter: getattr(host, counter) + 1})
            self._change_play(**{counter: getattr(play, counter) + 1})
        elif event.outcome is not TaskOutcome.SKIPPED:
            host = replace(host, play=play.name, task=event.task, outcome=event.outcome, reason=event.reason)
            self._change_play(failed=tuple(dict.fromkeys((*play.failed, event.host))))
        self._hosts[event.host] = host
