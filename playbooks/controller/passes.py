"""Runs all plays on the hosts, continues with the other hosts after a failure, and records each completed host."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from playbooks.controller.events import AnsibleEvent, RunFinished, TaskOutcome, TaskResult
from playbooks.controller.failure_hints import sanitize_reason
from playbooks.controller.plays import Play
from playbooks.controller.progress import PlayBoard
from playbooks.controller.runner import AnsibleRun, run_plays

PLAYBOOKS_DIR = Path(__file__).resolve().parents[1]
FINAL_PLAYBOOK = PLAYBOOKS_DIR / "configured.yml"
FINAL_TASK_NAME = "Record that all plays for this host have finished"
"""The name of the last Ansible task. Only hosts on which no task failed reach it, so it marks a host as configured."""
PlayExecutor = Callable[[AnsibleRun, Path, Callable[[AnsibleEvent], None], Event], RunFinished]


@dataclass
class PlaySequence:
    """Runs a list of Ansible plays on a set of hosts, and tracks which hosts have completed all of them.

    `on_host_done` is called for each such host. `folder` is the cloud's runtime folder.
    """

    plays: Sequence[Play]
    inventory: dict[str, Any]
    secrets: dict[str, Any]
    folder: Path
    board: PlayBoard
    on_host_done: Callable[[str], None]
    execute: PlayExecutor = run_plays
    done: set[str] = field(default_factory=set)

    def run(self, hosts: Sequence[str], stop: Event) -> None:
        """Run every play on `hosts`.

        Ansible aborts the whole run if all hosts of one play fail. In that case it is started again, with the remaining
        plays and the hosts that have not failed. Raises OutsideFailed if Ansible does not start.
        """
        files = list(dict.fromkeys(play.source for play in self.plays))
        left = list(hosts)
        while left and not stop.is_set():
            before = self.board.position
            ended = self.execute(
                AnsibleRun((*files, FINAL_PLAYBOOK), self.inventory, self.secrets, left),
                self.folder,
                self._handle_event,
                stop,
            )
            if self.board.position == before and not self.done:
                raise _start_failed_error(ended)
            files = self._remaining_playbooks(files)
            tallies = self.board.hosts()
            left = [host for host in left if host not in self.done and not tallies[host].failed]
            if not files:
                break
        self.board.end()

    def _remaining_playbooks(self, files: Sequence[Path | str]) -> list[Path | str]:
        """Return the playbooks that follow the one containing the most recently started play."""
        reached = self.plays[self.board.position].source
        return list(files[files.index(reached) + 1 :])

    def _handle_event(self, event: AnsibleEvent) -> None:
        if isinstance(event, TaskResult) and event.task == FINAL_TASK_NAME:
            if event.outcome is TaskOutcome.OK:
                self.done.add(event.host)
                self.on_host_done(event.host)
            return
        self.board.handle_event(event)


def _start_failed_error(ended: RunFinished) -> OutsideFailed:
    reason = sanitize_reason(ended.text, ()) or f"{ended.status}, code {ended.code}"
    return OutsideFailed(
        Text(f"Ansible failed to start: {reason}", f"Ansible 未能启动：{reason}"),
        code="ansible-start-failed",
        fix=Text("run it again with --debug and report what it prints", "请加 --debug 重新执行并反馈输出内容"),
    )
