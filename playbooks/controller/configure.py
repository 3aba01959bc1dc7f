"""Configures a cloud's hosts: selects them, prepares secrets, checks SSH, runs Ansible, and records the results."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from threading import Event as Flag
from typing import Protocol

from govcloud.errors import GateRefused
from govcloud.home import home_of
from govcloud.text import Text
from inventories import renewal
from inventories.ansible import playbook_document
from inventories.credentials import Credentials, Stage, extra_variables, secret_texts
from inventories.keys import vault_of
from inventories.opening import Opened, open_inventory
from inventories.ssh_keys import ssh_variables
from inventories.vault import Vault
from playbooks.controller.configured import CONFIGURED, ConfiguredHosts, Entry, Standing, changed_parts
from playbooks.controller.find_bundle import find_bundle, no_bundle
from playbooks.controller.leftovers import clear_leftovers
from playbooks.controller.login import Ways, enter_all
from playbooks.controller.order import groups_of, read_plays
from playbooks.controller.outcomes import Ran, ends_of
from playbooks.controller.passes import Execute, Passes
from playbooks.controller.progress import PlayBoard
from playbooks.controller.report import ConfigureReport, HostEnd
from playbooks.controller.runner import run_plays
from playbooks.controller.selection import Options, Selection, select
from stacks.rollout.stop import asking
from stacks.rollout.working import alone
from stacks.store.sharing import Share
from topology.load import load_cloud


class Terminal(Protocol):
    """Shows the progress of host configuration to the operator and asks for confirmation."""

    def note(self, text: Text) -> None:
        """Print an informational message that is not part of the command's result."""

    def confirm(self, question: Text, expect: str) -> bool:
        """Return whether the user typed `expect`."""

    def watch_plays(self, board: PlayBoard) -> AbstractContextManager[None]:
        """Display the progress of the plays while the block runs."""


@dataclass(frozen=True)
class World:
    """The external dependencies of a configuration run. The defaults are the production implementations."""

    ways: Ways = field(default_factory=Ways)
    execute: Execute = run_plays


def configure(source: Path, options: Options, terminal: Terminal, world: World | None = None) -> ConfigureReport:
    """Configure every host whose inputs changed, and return the report.

    Raises:
        TopologyInvalid, InputInvalid: the topology, passphrase or secrets file is invalid, or the bundle is missing.
        GateRefused: another command is running, a running cloud's secrets are missing, or the user did not confirm.
    """
    home = home_of(load_cloud(source).name, os.environ)
    with alone(home, "govcloud deploy", terminal.note) as (stop, share):
        return configure_held(source, options, terminal, stop, share, world)


def configure_held(
    source: Path, options: Options, terminal: Terminal, stop: Flag, share: Share, world: World | None = None
) -> ConfigureReport:
    """Configure the hosts while the caller holds the cloud's lock. Each secret rotation stage is one pass."""
    began = time.monotonic()
    while True:
        opened = open_inventory(source, os.environ, terminal.note, find_bundle)  # a stage may change the SSH key
        clear_leftovers(opened.folder)
        run = _Configuring(opened, options, terminal, world or World(), stop, share)
        ends, plays = run.run(source), run.board.plays()
        options = replace(options, renew=(), refresh=False, stages=options.stages - bool(plays))
        if stop.is_set() or not run.next_stage(asked=options.stages > 0):
            return ConfigureReport(opened.cloud.name, ends, plays, time.monotonic() - began, stop.is_set())
        options = replace(options, yes=options.yes or bool(plays))


class _Configuring:
    """One configuration pass over the hosts. `board` shows its plays once they are known."""

    def __init__(
        self, opened: Opened, options: Options, terminal: Terminal, world: World, stop: Flag, share: Share
    ) -> None:
        self._opened, self._options, self._terminal = opened, options, terminal
        self._world, self._stop, self._share = world, stop, share
        self._store = ConfiguredHosts(opened.home.folder / CONFIGURED)
        self._plays = read_plays()
        self._kept: Credentials | None = None
        self.board = PlayBoard((), ())

    def run(self, source: Path) -> tuple[HostEnd, ...]:
        """Configure the selected hosts and return the result of each."""
        entries = self._store.read()
        credentials = self._credentials(entries) if self._opened.built.servers else None
        chosen = select(self._opened, credentials, self._plays, entries, self._options)
        if not chosen.changed or credentials is None:
            return ends_of(self._opened, chosen, Ran({}, {}, frozenset()))
        self._refuse_no_bundle(source)
        self._confirm(chosen)
        refresh, note = self._options.refresh, self._terminal.note
        barred = enter_all(
            self._opened, chosen.changed, entries, self._stop, self._world.ways, refresh=refresh, note=note
        )
        done = self._play([host for host in chosen.changed if host not in barred], chosen, credentials)
        ran = Ran(barred, self.board.hosts(), frozenset(done), secret_texts(credentials), self._stop.is_set())
        return ends_of(self._opened, chosen, ran)

    def next_stage(self, *, asked: bool) -> bool:
        """Advance a secret rotation once every host has its current stage. Return whether another pass is needed."""
        kept, now = self._kept, datetime.now(UTC)
        if kept is None or kept.renewal is None:
            return False
        waiting = select(self._opened, kept, self._plays, self._store.read(), Options()).changed
        last = kept.renewal.stage is Stage.RETIRE
        if waiting or not (asked or last or renewal.is_urgent(kept, now)):
            return False
        self._keep(renewal.advance(self._opened.register, kept, now))
        return not last

    @cached_property
    def _vault(self) -> Vault:
        return vault_of(self._opened, os.environ, self._terminal.note)

    def _credentials(self, entries: Mapping[str, Entry]) -> Credentials:
        """Return the cloud's secrets, generating or rotating them as needed. They are stored before use."""
        register, now = self._opened.register, datetime.now(UTC)
        self._kept = self._vault.read(entries)
        credentials = renewal.due(register, self._kept, now)
        if self._options.secrets_only:
            _refuse_other_changes(select(self._opened, credentials, self._plays, entries, Options()), entries)
        if self._options.renew:
            credentials = renewal.begin(register, credentials, self._options.renew, now)
        self._keep(credentials)
        if credentials.renewal:
            stage = credentials.renewal.stage
            self._terminal.note(Text(f"rotating secrets, stage: {stage}", f"密钥轮换，阶段：{stage}"))
        return credentials

    def _keep(self, credentials: Credentials) -> None:
        if credentials != self._kept:
            self._vault.write(credentials)
            self._share()
            self._kept = credentials

    def _refuse_no_bundle(self, source: Path) -> None:
        repositories = self._opened.register.of_kind("repository")
        if any("repository_bundle" not in self._opened.inventory.variables[host.name] for host in repositories):
            raise no_bundle(source)

    def _confirm(self, chosen: Selection) -> None:
        if self._options.yes:
            return
        count, cloud = len(chosen.changed), self._opened.cloud.name
        question = Text(
            f"{cloud}: configure {count} host(s). Type yes to continue:",
            f"{cloud}：将配置 {count} 台主机。输入 yes 继续：",
        )
        with asking():
            sure = self._terminal.confirm(question, "yes")
        if not sure:
            raise GateRefused(
                Text("not confirmed; no host was changed", "未确认；未改动任何主机"), code="not-confirmed"
            )

    def _play(self, hosts: Sequence[str], chosen: Selection, credentials: Credentials) -> set[str]:
        """Run the plays on hosts that accept SSH, and return the hosts that completed them."""
        groups = groups_of(self._opened.inventory.groups)
        counts = [(play, sum(play.concerns(groups[host]) for host in hosts)) for play in self._plays]
        plays = [(play, count) for play, count in counts if count]
        if not plays or self._stop.is_set():
            return set()
        self.board = PlayBoard([(play.name, count) for play, count in plays], hosts)
        self._store.put(self._entry(host, chosen, Standing.ACTING) for host in hosts)
        passes = Passes(
            [play for play, _ in plays],
            playbook_document(self._opened.inventory, self._opened.doors),
            {
                **extra_variables(self._opened.register, credentials),
                **ssh_variables(credentials.ssh_keys, self._opened.built.keys.values()),
                "disk_move": self._options.move_data,
            },
            self._opened.folder,
            self.board,
            lambda host: self._store.put([self._entry(host, chosen, Standing.DONE)]),
            self._world.execute,
        )
        with self._terminal.watch_plays(self.board):
            passes.run(hosts, self._stop)
        self._store.put(self._entry(host, chosen, Standing.FAILED) for host in hosts if host not in passes.done)
        return passes.done

    def _entry(self, host: str, chosen: Selection, standing: Standing) -> Entry:
        now = datetime.now().astimezone().isoformat(timespec="seconds")
        digest = "" if host in self._options.again else chosen.digests[host]
        return Entry(host, self._opened.built.servers[host], digest, standing, now)


def _refuse_other_changes(chosen: Selection, entries: Mapping[str, Entry]) -> None:
    """Refuse to rotate secrets while settings are undeployed, because an unattended rotation would apply them."""
    waiting = [
        h for h, new in chosen.digests.items() if h not in entries or "settings" in changed_parts(entries[h], new)
    ]
    if waiting:
        raise GateRefused(
            Text(
                f"{len(waiting)} host(s) have changes that are not deployed; no secret was rotated",
                f"{len(waiting)} 台主机有尚未部署的变更；未轮换任何密钥",
            ),
            code="undeployed-host-changes",
            where=waiting[0],
            fix=Text("run `govcloud deploy PATH` first", "请先执行 `govcloud deploy PATH`"),
        )
