"""Tracks the progress of an Ansible run per play and per host, for display."""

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
    """The live progress of an Ansible run, per play and per host.

    Plays of different `track`s run at the same time, and any thread may update or read the board.
    """

    def __init__(self, plays: Sequence[tuple[str, int]], hosts: Sequence[str]) -> None:
        """`plays` gives the name of each play and the number of hosts that it targets."""
        self._plays = [PlayProgress(name, count) for name, count in plays]
        self._hosts = {host: HostTaskCounts(host) for host in hosts}
        self._running: dict[int, int] = {}
        self._lock = Lock()

    def handle_event(self, event: AnsibleEvent, track: int = 0) -> None:
        with self._lock:
            if isinstance(event, PlayStarted):
                self._start_play(track, event.name)
            elif isinstance(event, TaskStarted):
                self._change_play(track, now=event.task)
            elif isinstance(event, HostProgress):
                self._set_progress(track, event.host, event)
            elif isinstance(event, TaskResult):
                self._set_progress(track, event.host)
                self._count(track, event)

    def end(self, track: int = 0) -> None:
        """Mark the current play of a track as done, because its Ansible run has ended."""
        with self._lock:
            self._change_play(track, state="done", now="", progress=())
            self._running.pop(track, None)

    def plays(self) -> tuple[PlayProgress, ...]:
        with self._lock:
            return tuple(self._plays)

    def hosts(self) -> Mapping[str, HostTaskCounts]:
        with self._lock:
            return dict(self._hosts)

    def _start_play(self, track: int, name: str) -> None:
        """Advance to the waiting play with this name, if it targets any selected host."""
        self._change_play(track, state="done", now="")
        waiting = (index for index, play in enumerate(self._plays) if (play.name, play.state) == (name, "waiting"))
        if (found := next(waiting, None)) is not None:
            self._running[track] = found
            self._change_play(track, state="running")

    def _get_play(self, track: int) -> PlayProgress:
        return self._plays[self._running.get(track, 0)]

    def _change_play(self, track: int, **changes: Any) -> None:
        if track in self._running:
            self._plays[self._running[track]] = replace(self._get_play(track), **changes)

    def _set_progress(self, track: int, host: str, *reports: HostProgress) -> None:
        others = (report for report in self._get_play(track).progress if report.host != host)
        self._change_play(track, progress=tuple(sorted((*others, *reports), key=lambda report: report.host)))

    def _count(self, track: int, event: TaskResult) -> None:
        host, play = self._hosts.get(event.host, HostTaskCounts(event.host)), self._get_play(track)
        counter = _COUNTER_BY_OUTCOME.get(event.outcome)
        if counter:
            host = replace(host, **{counter: getattr(host, counter) + 1})
            self._change_play(track, **{counter: getattr(play, counter) + 1})
        elif event.outcome is not TaskOutcome.SKIPPED:
            host = replace(host, play=play.name, task=event.task, outcome=event.outcome, reason=event.reason)
            self._change_play(track, failed=tuple(dict.fromkeys((*play.failed, event.host))))
        self._hosts[event.host] = host
