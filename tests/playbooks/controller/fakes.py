"""Fakes of Ansible, the console and the hosts, for tests of `configure`."""

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from govcloud.text import Text
from inventories.ansible import SshTarget
from playbooks.controller.configure import ConfigureBackends, configure
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from playbooks.controller.events import AnsibleEvent, PlayStarted, RunFinished, TaskOutcome, TaskResult
from playbooks.controller.login import HostAccessBackends
from playbooks.controller.passes import FINAL_TASK_NAME
from playbooks.controller.plays import Play
from playbooks.controller.progress import PlayBoard
from playbooks.controller.readiness import SshProbeResult
from playbooks.controller.report import ConfigureReport
from playbooks.controller.runner import AnsibleRun
from playbooks.controller.selection import ConfigureOptions
from tests.inventories.recorded import QUANZHOU, quanzhou, server_of
from tests.inventories.test_hostkeys import block, key

BASE = Play("Base", Path("/x/base.yml"), ("all",), "digest-of-base")
ETCD = Play("Etcd", Path("/x/etcd.yml"), ("runs_etcd",), "digest-of-etcd")
APP = Play("App", Path("/x/app.yml"), ("runs_app",), "digest-of-app")
ALL = ConfigureOptions(yes=True)


class FakeConsole:
    """A fake console that records its output and gives `answer` to every question."""

    def __init__(self, *, answer: bool = True) -> None:
        self.notes: list[str] = []
        self.asked: list[str] = []
        self._answer = answer

    def note(self, text: Text) -> None:
        self.notes.append(text.en)

    def confirm(self, question: Text, expect: str) -> bool:
        self.asked.append(question.en)
        return self._answer

    @contextmanager
    def watch_plays(self, _: PlayBoard) -> Iterator[None]:
        yield


class FakeAnsible:
    """A fake Ansible in which every play succeeds except those listed in `fails`."""

    def __init__(self) -> None:
        self.runs: list[tuple[list[str], list[str]]] = []
        self.fails: dict[str, set[str]] = {}
        self.plays = {play.file: play for play in (BASE, ETCD, APP)}
        self.before: Callable[[], None] = lambda: None

    def __call__(
        self, run: AnsibleRun, folder: Path, on_event: Callable[[AnsibleEvent], None], stop: threading.Event
    ) -> RunFinished:
        self.runs.append(([Path(path).stem for path in run.plays], list(run.limit)))
        self.before()
        alive = list(run.limit)
        for file in map(Path, run.plays):
            if file not in self.plays:
                for host in alive:
                    on_event(TaskResult(host, FINAL_TASK_NAME, TaskOutcome.OK))
                continue
            play = self.plays[file]
            on_event(PlayStarted(play.name))
            targets = [host for host in alive if play.groups == ("all",) or play.groups[0] in GROUPS[host]]
            failed = [host for host in targets if host in self.fails.get(play.name, set())]
            for host in targets:
                on_event(
                    TaskResult(host, "Act", TaskOutcome.FAILED if host in failed else TaskOutcome.CHANGED, "no room")
                )
            alive = [host for host in alive if host not in failed]
            if targets and len(failed) == len(targets):
                return RunFinished("failed", 2)
        return RunFinished("successful", 0)


HOSTS = quanzhou()
GROUPS = {
    host.name: {"runs_etcd"} if HOSTS.service(host).kind == "etcd" else {f"runs_{HOSTS.service(host).kind}"}
    for host in HOSTS.hosts
}
GROUPS["citizen-db-changle-1"].add("runs_etcd")
SERVERS = {server_of(host): host for host in HOSTS.hosts}
ETCDS = {"quorum-donghai-1", "quorum-anxi-1", "quorum-changle-1", "citizen-db-changle-1"}


def consoles(_: str) -> Callable[[str], str]:
    return lambda server: block(key(list(SERVERS).index(server) + 1))


def enter(address: str, _: SshTarget) -> SshProbeResult:
    now = time.time()
    return SshProbeResult(0, f"{int(now)}\n1000000\n", "", now, now)


def find_bundle(*_: object) -> Path | None:
    return Path(os.environ["GOVCLOUD_HOME"]) / "bundle-1"


def open_quanzhou() -> DeployedCloud:
    return open_cloud(QUANZHOU, lambda _: None, find_bundle)


def run_configure(
    ansible: FakeAnsible,
    options: ConfigureOptions = ALL,
    console: FakeConsole | None = None,
    access: HostAccessBackends | None = None,
) -> ConfigureReport:
    return configure(
        open_quanzhou(),
        options,
        console or FakeConsole(),
        ConfigureBackends(access or HostAccessBackends(consoles, enter), ansible),
    )
