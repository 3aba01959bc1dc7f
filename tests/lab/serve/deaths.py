"""Kills a drill's controller after each journal event in turn, and resumes the run with another controller."""

import json
import re
import shutil
import signal
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import EventKind
from tests.lab.command import CommandResult, Govcloud, RunningCommand

ACTS = frozenset(
    {
        EventKind.FAULT_INTENT,
        EventKind.FAULT_INJECTED,
        EventKind.STEP_INTENT,
        EventKind.STEP_DONE,
        EventKind.HEAL_INTENT,
        EventKind.HEALED,
    }
)
LOOK_S = 0.02
LIMIT_S = 600.0
NOBODY_KNOWS = 5
"""The exit code of a resume that finds no majority of the sites' store."""


@dataclass(frozen=True)
class Controller:
    """The govcloud command on one machine. `drills` is its run directory, `people` the approvers' private keys."""

    govcloud: Govcloud
    topology: Path
    drills: Path
    people: Mapping[str, Path]

    def kill_behind_each_act(self, words: Sequence[str], first: int) -> tuple[list[str], CommandResult]:
        """Run one drill, kill -9 whoever controls it behind each new act, and go on; return those acts and the end.

        The first controller lives through `first` acts. Every second time all that the dead one kept is lost, as when its
        whole site is. A step that is begun again is no new act.
        """
        others, passed, behind = self._journals(), list[str](), list[str]()
        started = self.govcloud.start("drill", "run", self.topology, *words, "--json")
        while True:
            if new := self._kill_behind(started, others, passed, 1 if behind else first):
                print(f"{time.strftime('%X')} died behind {new[-1]}", flush=True)
                passed, behind = [*passed, *new], [*behind, new[-1]]
                run = next(iter(self._journals() - others)).parent
                if f'"{EventKind.RUN_ENDED}"' in (run / "journal.jsonl").read_text(encoding="utf-8"):
                    # The last fence is lifted only milliseconds before the end, so there can be nothing to resume.
                    return behind, self.govcloud.run("report", "show", run, "--json", expect=None)
                if len(behind) % 2 == 0:
                    shutil.rmtree(run)
                started = self.govcloud.start("drill", "resume", self.topology, "--json")
                continue
            ended = started.wait(LIMIT_S)
            if ended.code != NOBODY_KNOWS or not behind or run.exists():
                return behind, ended
            started = self._break_glass(run.name)

    def _kill_behind(self, started: RunningCommand, others: set[Path], passed: Sequence[str], count: int) -> list[str]:
        """Return the new events after which the controller was killed, or none if it finished first."""
        while started.process.poll() is None:
            acts = [act for journal in self._journals() - others for act in _acts(journal) if act not in passed]
            if len(acts) >= count:
                started.signal(signal.SIGKILL)
                started.wait()
                return acts
            time.sleep(LOOK_S)
        return []

    def _journals(self) -> set[Path]:
        return set(self.drills.glob("*/journal.jsonl"))

    def leading_site(self) -> str:
        """Return the site of the current primary, which changes with each failover."""
        told = self.govcloud.run("status", self.topology, "--json", expect=None).document
        databases = told["things"]["postgresql"].values()
        servers = [server for one in databases if not one["facts"]["standby"] for server in one["facts"]["servers"]]
        return str(next(server["site"] for server in servers if server["role"] == "primary"))

    def _break_glass(self, run: str) -> RunningCommand:
        """Have two people approve resuming a run that only an etcd member without quorum knows about."""
        words = ("drill", "resume", self.topology, run, "--break-glass")
        asked = self.govcloud.run(*words, "--json", expect=4).document["error"]["fix"]
        found = re.search(r"[0-9a-f]{64}", asked)
        assert found, asked
        signed = [word for who in self.people for word in ("--signed", self._sign(found[0], who))]
        return self.govcloud.start(*words, *signed, "--json")

    def agree(self, words: Sequence[str]) -> tuple[str, ...]:
        """Have a second person approve the plan of a drill that may lose rows; return the extra arguments."""
        planned = self.govcloud.run("drill", "plan", self.topology, *words, "--json").document
        return ("--approval", str(self._sign(planned["plan_sha256"], next(iter(self.people)))), "--allow-data-loss")

    def _sign(self, plan: str, who: str) -> Path:
        signed = self.people[who].with_name(f"{who}.approval")
        signed.unlink(missing_ok=True)
        asked = ("--plan", plan, "--as", who, "--key", self.people[who], "--output", signed)
        self.govcloud.run("approve", self.topology, *asked)
        return signed


def _acts(journal: Path) -> Iterator[str]:
    """Yield each journal event with its target."""
    for line in journal.read_bytes().splitlines(keepends=True) if journal.exists() else ():
        event: dict[str, Any] = json.loads(line) if line.endswith(b"\n") else {"kind": None}
        if event["kind"] in ACTS:
            told = event["data"]
            yield f"{event['kind']} {told.get('step') or told['fault'] + ' ' + told['target']['name']}"
