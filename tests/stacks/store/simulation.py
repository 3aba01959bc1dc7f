"""A seeded simulation of three operators and three replicas, with outages, remounts, restores and kills.

The commands are the product's own, on real folders. Each command writes a file of its own and appends to a shared log.
A write is acknowledged once it was pushed without a warning. A command that holds only one site has that site's log.
"""

import os
import shutil
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random
from threading import Event, RLock, current_thread, main_thread
from typing import Any
from unittest.mock import patch

from govcloud.errors import GovcloudError
from govcloud.home import get_state_directory
from stacks.store import lease, replicated, site_lease
from stacks.store.backend import backend_unavailable
from stacks.store.directory import DirectoryBackend
from stacks.store.replica import ReplicaHistory
from stacks.store.sharing import hold_shared_state, hold_sites, pull_state
from tests.stacks.store.operators import CLOUD, Operator

STEPS = 40
MOUNTS = ("disk", "disk", "disk", "unreachable", "mount-point", "other-backend")
REFUSALS = frozenset(
    f"backend-{name}"
    for name in ("lock-unavailable", "lease-held", "state-missing", "identity-changed", "rolled-back", "diverged")
) | {"site-build-conflict"}
SITES = ("east", "west")


class StateLost(AssertionError):
    """An acknowledged write is missing where it has to be."""


def read_logs(states: Mapping[str, str]) -> set[str]:
    return {entry for name in ("log", *SITES) for entry in states.get(name, "").split()}


class SerialCalls:
    """Stands in for BackgroundCalls, and runs the calls in a seeded order so that a failure can be repeated."""

    def __init__(self, random: Random, calls: Mapping[str, Callable[[], Any]]) -> None:
        self.pending = dict(random.sample(list(calls.items()), len(calls)))

    def take_next(self, _: float | None) -> tuple[str, Any] | None:
        if not self.pending:
            return None
        address, call = self.pending.popitem()
        try:
            return address, call()
        except GovcloudError as error:
            return address, error


class Simulation:
    """One run. `events` counts what happened, so that a test can check that the run was not trivial."""

    def __init__(self, root: Path, seed: int, *, with_forks: bool) -> None:
        self.root, self.random, self.with_forks = root, Random(seed), with_forks
        self.replicas = [root / site / "shared" for site in ("donghai", "anxi", "changle")]
        self.operators = [Operator(root / name, {}).using(*self.replicas) for name in ("li", "wang", "chen")]
        self.acknowledged: set[str] = set()
        self.seen: dict[Path, set[str]] = {operator.home: set() for operator in self.operators}
        self.set_aside: set[str] = set()
        """Log entries that an operator's explicit choice in a merge has moved to a backup."""
        self.events: Counter[str] = Counter()
        self._lock, self._countdown, self._is_dead = RLock(), 0, False
        self._interruption: Callable[[], None] = lambda: None

    def run(self) -> Counter[str]:
        with self._patch_product():
            self._set_up()
            for _ in range(STEPS):
                self._take_step()
                self._check_that_nobody_forgets()
            self._converge()
        return self.events

    @contextmanager
    def _patch_product(self) -> Iterator[None]:
        with ExitStack() as stack:
            for name in ("create", "read", "names", "delete"):
                counted = self._count_requests(getattr(DirectoryBackend, name))
                stack.enter_context(patch.object(DirectoryBackend, name, counted))
            stack.enter_context(patch.object(replicated, "BackgroundCalls", lambda c: SerialCalls(self.random, c)))
            stack.enter_context(patch.object(lease, "PUSH_INTERVAL_S", 3600))
            stack.enter_context(patch.object(lease, "RETAINED_VERSIONS", 4))
            # Every lease counts as expired, so only the conditional writes keep two holders apart.
            stack.enter_context(patch.object(ReplicaHistory, "measure_head_age", lambda _: 3600.0))
            yield

    def _count_requests(self, method: Callable[..., Any]) -> Callable[..., Any]:
        def request(*arguments: Any) -> Any:
            with self._lock:
                self._countdown -= 1
                if self._countdown == 0:
                    self._interruption()
                if self._is_dead:
                    raise backend_unavailable("", "the command was killed")
                return method(*arguments)

        return request

    def _set_up(self) -> None:
        for name, first in (("other-backend", Operator(self.root / "stranger", {})), ("disk", self.operators[0])):
            for replica in self.replicas:
                replica.with_name("mount-point").mkdir(parents=True, exist_ok=True)
                replica.with_name(name).mkdir()
                self._mount(replica, name)
            assert first.using(*self.replicas).work(log="") == ""
        assert {operator.work() for operator in self.operators} == {""}
        self._copy_disks("disk", "backup")

    def _mount(self, replica: Path, name: str) -> None:
        replica.unlink(missing_ok=True)
        replica.symlink_to(name)

    def _remount(self) -> None:
        self._mount(self.random.choice(self.replicas), self.random.choice(MOUNTS))
        self.events["remount"] += 1

    def _copy_disks(self, source: str, target: str) -> None:
        for replica in self.replicas:
            shutil.rmtree(replica.with_name(target), ignore_errors=True)
            shutil.copytree(replica.with_name(source), replica.with_name(target))

    def _take_step(self) -> None:
        operator, draw = self.random.choice(self.operators), self.random.random()
        if draw < 0.3:
            self._remount()
        elif draw < 0.36:
            operator.run(lambda home, note: pull_state(home, operator.environ["GOVCLOUD_STORE"], note))
        elif draw < 0.42 and self.with_forks:
            self._copy_disks(*self.random.sample(["disk", "backup"], 2))
        elif draw < 0.48 and self.with_forks:
            self._run_command(operator.using(self.random.choice(self.replicas)))
        elif draw < 0.62:
            self._run_killed_command(operator)
        elif draw < 0.72:
            self._countdown, self._interruption = self.random.randrange(1, 110), self._remount
            self._run_command(operator)
        elif draw < 0.8:
            rival = self.random.choice([other for other in self.operators if other is not operator])
            self._run_command(operator, while_stalled=lambda: self._run_command(rival))
        else:
            is_mounted = all(replica.resolve().name == "disk" for replica in self.replicas)
            if self._run_command(operator) in {"backend-rolled-back", "backend-diverged"} and is_mounted:
                self._sync(operator)
        self._countdown = 0

    def _run_killed_command(self, operator: Operator, site: str = "") -> None:
        """Cut a command off before one of its requests, and put its state directory back to what it was then."""
        frozen = self.root / "frozen"

        def kill() -> None:
            shutil.copytree(operator.home, frozen)
            self._is_dead = True
            self.events["kill"] += 1

        self._countdown, self._interruption = self.random.randrange(1, 300 if site else 110), kill
        self._run_command(operator, site=site)
        self._countdown = 0
        if self._is_dead:
            shutil.rmtree(operator.home)
            frozen.rename(operator.home)
            self._is_dead = False

    def _run_command(
        self, operator: Operator, while_stalled: Callable[[], object] = lambda: None, site: str = ""
    ) -> str:
        """Run a command that writes once, and return the code with which it was refused, if it was."""
        self.events["command"] += 1
        entry, notes = f"entry{self.events['command']}", list[object]()
        try:
            with patch.dict(os.environ, operator.settings), ExitStack() as held:
                home, log = get_state_directory(CLOUD, os.environ), f"{site}.log" if site else "log"
                if site:
                    push = held.enter_context(hold_sites(home, (site,), "", notes.append, Event())).push
                else:
                    push = held.enter_context(hold_shared_state(home, "govcloud deploy", notes.append, Event()))
                if not self.with_forks:
                    self._require(operator, self.acknowledged)
                before = self.events["acknowledged"]
                while_stalled()
                notes.clear()
                operator.path(entry).write_text(entry)
                operator.path(log).write_text(f"{operator.states().get(site or 'log', '')} {entry}")
                push()
                if not notes and not self._is_dead:
                    self.acknowledged.add(entry)
                    self.events["side-by-side"] += self.events["acknowledged"] > before
                    self.events["acknowledged"] += 1
        except GovcloudError as error:
            code = error.code
        else:
            return ""
        assert code in REFUSALS, code
        self.events[code] += 1
        return code

    def _sync(self, operator: Operator) -> None:
        """Merge as an operator would: choose a side only if the command asks for that."""
        output = operator.sync()
        if "backend-merge-conflict" in output:
            before = set((operator.folder / "replaced").rglob("*.log.json"))
            output = operator.sync(self.random.choice(["local", "backend"]))
            for saved in set((operator.folder / "replaced").rglob("*.log.json")) - before:
                self.set_aside |= set(saved.read_text().split()) - read_logs(operator.states())
        assert "backend-" not in output, output
        self.events["sync"] += 1

    def _require(self, operator: Operator, entries: set[str]) -> None:
        states = operator.states()
        if missing := (entries - states.keys()) | (entries - self.set_aside - read_logs(states)):
            raise StateLost(f"{operator.home.name} lacks {sorted(missing)}")

    def _check_that_nobody_forgets(self) -> None:
        for operator in self.operators:
            self.seen[operator.home] |= self.acknowledged & operator.states().keys()
            self._require(operator, self.seen[operator.home])

    def _converge(self) -> None:
        """Mount the disks, let everyone follow the errors' advice, and check all machines and each replica alone."""
        for replica in self.replicas:
            self._mount(replica, "disk")
        for operator in self.operators:
            if self._run_command(operator):
                self._sync(operator)
        newcomers = [Operator(replica.with_name("newcomer"), {}).using(replica) for replica in self.replicas]
        for operator in (*self.operators, *newcomers):
            assert operator.work() == ""
            self._require(operator, self.acknowledged)


class SiteSimulation(Simulation):
    """A run in which half of the steps are two commands that each hold one site."""

    def run(self) -> Counter[str]:
        self._age_s = 3600.0
        ages = patch.object(ReplicaHistory, "measure_age", lambda *_: self._age_s)
        with ages, patch.object(site_lease, "RETRY_INTERVAL_S", 0), patch.object(lease, "PRUNE_BATCH", 2):
            return super().run()

    def _take_step(self) -> None:
        if self.random.random() < 0.5:
            super()._take_step()
            return
        self._mount(self.random.choice(self.replicas), "disk")
        first, second = self.random.sample(self.operators, 2)
        site, other = self.random.sample([*SITES, *SITES], 2)
        code = self._run_command(first, lambda: self._start_rival(second, other), site)
        self._countdown, self._age_s = 0, 3600.0
        if code in {"backend-rolled-back", "backend-diverged"}:
            for replica in self.replicas:
                self._mount(replica, "disk")
            self._sync(first)

    def _start_rival(self, rival: Operator, site: str) -> None:
        """Run a second command that is killed, meets an outage, or falls between two requests of the first."""

        def interleave() -> None:
            if current_thread() is not main_thread():
                self._countdown = 1
                return
            with patch.object(self, "_lock", RLock()):
                self._run_command(rival, site=site)

        # After 20 s a reservation has expired and a claim has not.
        self._age_s, draw = self.random.choice([20.0, 20.0, 20.0, 3600.0]), self.random.random()
        if draw < 0.3:
            self._run_killed_command(rival, site)
        elif draw < 0.6:
            self._countdown, self._interruption = self.random.randrange(1, 450), self._remount
            self._run_command(rival, site=site)
        else:
            self._countdown, self._interruption = self.random.randrange(1, 150), interleave
