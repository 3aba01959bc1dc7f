"""Arranges the plays in stages and runs them, continues after a host's failure, and records each completed host."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path
from threading import Event, Lock
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from playbooks.controller.events import AnsibleEvent, PlayStarted, RunFinished, TaskOutcome, TaskResult
from playbooks.controller.failure_hints import sanitize_reason
from playbooks.controller.plays import Play
from playbooks.controller.progress import PlayBoard
from playbooks.controller.runner import AnsibleRun, run_plays

PLAYBOOKS_DIR = Path(__file__).resolve().parents[1]
FINAL_PLAYBOOK = PLAYBOOKS_DIR / "configured.yml"
FINAL_TASK_NAME = "Record that all plays for this host have finished"
"""The name of the last Ansible task. Only hosts on which no task failed reach it, so it marks their plays as done."""
PlayExecutor = Callable[[AnsibleRun, Path, Callable[[AnsibleEvent], None], Event], RunFinished]


@dataclass
class PlaySequence:
    """Runs stages of Ansible plays, and tracks which hosts have completed all of theirs.

    `on_host_done` is called for each such host, by one thread at a time. `folder` is the cloud's runtime folder.
    """

    inventory: dict[str, Any]
    secrets: dict[str, Any]
    folder: Path
    board: PlayBoard
    on_host_done: Callable[[str], None]
    execute: PlayExecutor = run_plays
    done: set[str] = field(default_factory=set)
    _tracks_left: Counter[str] = field(default_factory=Counter)
    _lock: Lock = field(default_factory=Lock)

    def run(self, stages: Sequence[Stage], stop: Event) -> None:
        """Run the stages in order. A host that does not complete one takes no part in the later ones.

        Raises OutsideFailed if Ansible does not start, after the other tracks of that stage have ended.
        """
        self._tracks_left.update(host for stage in stages for track in stage for host in track.hosts)
        dropped: set[str] = set()
        for stage in stages:
            with ThreadPoolExecutor(len(stage), "track") as pool:
                runs = [
                    pool.submit(
                        self._run_track, number, track.plays, [h for h in track.hosts if h not in dropped], stop
                    )
                    for number, track in enumerate(stage)
                ]
            dropped.update(*(run.result() for run in runs))

    def _run_track(self, number: int, plays: Sequence[Play], hosts: Sequence[str], stop: Event) -> set[str]:
        """Run the plays on the hosts, and return the hosts that did not complete them.

        Ansible aborts the whole run if all hosts of one play fail. In that case it is started again, with the remaining
        plays and the hosts that have not failed.
        """
        files, incomplete, started = list(dict.fromkeys(play.source for play in plays)), set(hosts), list[Play]()

        def handle_event(event: AnsibleEvent) -> None:
            if isinstance(event, PlayStarted):
                started.extend(play for play in plays if play.name == event.name)
            if not isinstance(event, TaskResult) or event.task != FINAL_TASK_NAME:
                self.board.handle_event(event, number)
            elif event.outcome is TaskOutcome.OK:
                incomplete.discard(event.host)
                self._complete_track(event.host)

        while hosts and not stop.is_set():
            started.clear()
            run = AnsibleRun((*files, FINAL_PLAYBOOK), self.inventory, self.secrets, list(hosts))
            ended = self.execute(run, self.folder, handle_event, stop)
            if not started:
                if files and not stop.is_set():
                    raise _start_failed_error(ended)
                break
            files = files[files.index(started[-1].source) + 1 :]
            tallies = self.board.hosts()
            hosts = [host for host in hosts if host in incomplete and not tallies[host].failed]
        self.board.end(number)
        return incomplete

    def _complete_track(self, host: str) -> None:
        with self._lock:
            self._tracks_left[host] -= 1
            if not self._tracks_left[host]:
                self.done.add(host)
                self.on_host_done(host)


def _start_failed_error(ended: RunFinished) -> OutsideFailed:
    reason = sanitize_reason(ended.text, ()) or f"{ended.status}, code {ended.code}"
    return OutsideFailed(
        Text(f"Ansible failed to start: {reason}", f"Ansible 未能启动：{reason}"),
        code="ansible-start-failed",
        fix=Text("run it again with --debug and report what it prints", "请加 --debug 重新执行并反馈输出内容"),
    )


@dataclass(frozen=True)
class Track:
    """Plays that one Ansible process runs in order. Each runs on those of `hosts` that it targets."""

    plays: tuple[Play, ...]
    hosts: tuple[str, ...]


Stage = tuple[Track, ...]


def schedule_plays(plays: Sequence[Play], needed: Mapping[str, Sequence[Play]]) -> list[Stage]:
    """Return the stages that give each host the plays that it needs. `plays` are all plays in the order of site.yml."""

    def build_track(chosen: Sequence[Play]) -> Track:
        hosts = (host for host, own in needed.items() if any(play in own for play in chosen))
        return Track(tuple(chosen), tuple(hosts))

    stages: list[Stage] = []
    wanted = [play for play in plays if any(play in own for own in needed.values())]
    for _, members in groupby(wanted, lambda play: play.stage):
        chosen = list(members)
        names = dict.fromkeys(play.track for play in chosen)
        tracks = tuple(build_track([play for play in chosen if play.track == name]) for name in names)
        # Two Ansible processes must not change one host at the same time.
        if sum(len(track.hosts) for track in tracks) > len(build_track(chosen).hosts):
            tracks = (build_track(chosen),)
        # Ansible needs seconds to start, so plays that cannot overlap share a process.
        if len(tracks) == 1 and stages and len(stages[-1]) == 1:
            tracks = (build_track([*stages.pop()[0].plays, *chosen]),)
        stages.append(tracks)
    return stages
