"""Runs all plays on the hosts, continues with the other hosts after a failure, and records each completed host."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event as Flag
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from playbooks.controller.advice import bounded
from playbooks.controller.events import Event, HostTask, Outcome, RunEnded
from playbooks.controller.order import Play
from playbooks.controller.progress import PlayBoard
from playbooks.controller.runner import Run, run_plays

HOME = Path(__file__).resolve().parents[1]
LAST = HOME / "configured.yml"
LAST_TASK = "Every play that concerns this host is done"
"""The name of the final task. A host reaches it only if no earlier task failed, which proves it is configured."""
Execute = Callable[[Run, Path, Callable[[Event], None], Flag], RunEnded]


@dataclass
class Passes:
    """Runs a sequence of plays. `on_host_done` is called for each completed host; `folder` is the runtime folder."""

    plays: Sequence[Play]
    inventory: dict[str, Any]
    secrets: dict[str, Any]
    folder: Path
    board: PlayBoard
    remember: Callable[[str], None]
    execute: Execute = run_plays
    done: set[str] = field(default_factory=set)

    def run(self, hosts: Sequence[str], stop: Flag) -> None:
        """Run every play on `hosts`.

        Ansible aborts the whole run if all hosts of one play fail. In that case it is started again, with the remaining
        plays and the hosts that have not failed. Raises OutsideFailed if Ansible does not start.
        """
        files = list(dict.fromkeys(play.source for play in self.plays))
        left = list(hosts)
        while left and not stop.is_set():
            before = self.board.position
            ended = self.execute(Run((*files, LAST), self.inventory, self.secrets, left), self.folder, self._hear, stop)
            if self.board.position == before and not self.done:
                raise _never_began(ended)
            files = self._behind(files)
            tallies = self.board.hosts()
            left = [host for host in left if host not in self.done and not tallies[host].failed]
            if not files:
                break
        self.board.end()

    def _behind(self, files: Sequence[Path | str]) -> list[Path | str]:
        """Return the playbooks that follow the one containing the most recently started play."""
        reached = self.plays[self.board.position].source
        return list(files[files.index(reached) + 1 :])

    def _hear(self, event: Event) -> None:
        if isinstance(event, HostTask) and event.task == LAST_TASK:
            if event.outcome is Outcome.OK:
                self.done.add(event.host)
                self.remember(event.host)
            return
        self.board.hear(event)


def _never_began(ended: RunEnded) -> OutsideFailed:
    reason = bounded(ended.text, ()) or f"{ended.status}, code {ended.code}"
    return OutsideFailed(
        Text(f"Ansible failed to start: {reason}", f"Ansible 未能启动：{reason}"),
        code="ansible-start-failed",
        fix=Text("run it again with --debug and report what it prints", "请加 --debug 重新执行并反馈输出内容"),
    )
