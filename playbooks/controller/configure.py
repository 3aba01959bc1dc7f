"""Configures a cloud's hosts: selects them, prepares secrets, checks SSH, runs Ansible, and records the results."""

import os
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from threading import Event
from typing import Any, Protocol

from govcloud.errors import GateRefused
from govcloud.text import Text
from inventories import renewal
from inventories.ansible import render_static_inventory
from inventories.credentials import CloudSecrets, RenewalStage, list_secret_strings, secret_variables
from inventories.loading import LoadedInventory
from inventories.operator_credentials import open_vault
from inventories.ssh_keys import ssh_variables
from inventories.vault import Vault
from playbooks.controller.application_data import plan_data_changes
from playbooks.controller.configured import (
    HostConfigRecord,
    HostConfigStatus,
    changed_parts,
)
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import bundle_missing_error
from playbooks.controller.leftovers import clear_leftovers
from playbooks.controller.login import HostAccessBackends, check_logins
from playbooks.controller.passes import PlayExecutor, PlaySequence, schedule_plays
from playbooks.controller.plays import groups_by_host, read_plays
from playbooks.controller.progress import PlayBoard
from playbooks.controller.report import ConfigureReport, HostResult, RawRunResults, host_results
from playbooks.controller.runner import run_plays
from playbooks.controller.selection import ConfigureOptions, HostSelection, select_hosts
from stacks.rollout.locking import lock_cloud
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Prompter
from stacks.store.sharing import PushState


class ConfigureTerminal(Prompter, Protocol):
    """Also shows the progress of host configuration."""

    def watch_plays(self, board: PlayBoard) -> AbstractContextManager[None]:
        """Display the progress of the plays while the block runs."""


@dataclass(frozen=True)
class ConfigureBackends:
    """The SSH and Ansible functions that host configuration calls; tests replace them with fakes."""

    host_access: HostAccessBackends = field(default_factory=HostAccessBackends)
    execute: PlayExecutor = run_plays


def configure(
    cloud: DeployedCloud,
    options: ConfigureOptions,
    terminal: ConfigureTerminal,
    backends: ConfigureBackends | None = None,
) -> ConfigureReport:
    """Run Ansible on every host whose settings or secrets changed, and return the report.

    Raises:
        InputInvalid: the passphrase or secrets file is invalid, or the bundle is missing.
        GateRefused: another command is running, a running cloud's secrets are missing, the topology drops an
            application's data, or the user did not confirm.
    """
    with lock_cloud(cloud.home, "govcloud deploy", terminal.note) as (stop, push_state):
        return configure_with_lock(cloud, options, terminal, stop, push_state, backends)


def configure_with_lock(
    cloud: DeployedCloud,
    options: ConfigureOptions,
    terminal: ConfigureTerminal,
    stop: Event,
    push_state: PushState,
    backends: ConfigureBackends | None = None,
) -> ConfigureReport:
    """Run Ansible on the changed hosts; the caller must already hold the cloud's lock.

    During a secret rotation, the hosts are configured once for each stage of the rotation.
    """
    started_at = time.monotonic()
    while True:
        cloud.refresh()  # taking the lock may have downloaded newer state, and a stage may change the SSH key
        clear_leftovers(cloud.inventory.folder)
        run = _ConfigurePass(cloud, options, terminal, backends or ConfigureBackends(), stop, push_state)
        ends, plays = run.run(), run.board.plays()
        options = replace(options, renew=(), refresh=False, stages=options.stages - bool(plays))
        if stop.is_set() or not run.advance_rotation(asked=options.stages > 0):
            return ConfigureReport(cloud.cloud.name, ends, plays, time.monotonic() - started_at, stop.is_set())
        options = replace(options, yes=options.yes or bool(plays))


class _ConfigurePass:
    """One round of host configuration: selects the hosts, checks SSH, runs Ansible and records the results.

    `board` tracks the progress of the plays; it is empty until Ansible starts. The pass keeps the inventory that it
    began with, and refreshes the cloud for later phases whenever it changes the secrets or the hosts.
    """

    def __init__(
        self,
        cloud: DeployedCloud,
        options: ConfigureOptions,
        terminal: ConfigureTerminal,
        backends: ConfigureBackends,
        stop: Event,
        push_state: PushState,
    ) -> None:
        self._cloud, self._loaded, self._options, self._terminal = cloud, cloud.inventory, options, terminal
        self._world, self._stop, self._share = backends, stop, push_state
        self._store = cloud.configured
        self._plays = read_plays()
        self._stored_credentials: CloudSecrets | None = None
        self.board = PlayBoard((), ())

    def run(self) -> tuple[HostResult, ...]:
        """Configure the selected hosts and return the result of each."""
        data = plan_data_changes(self._loaded.cloud, self._loaded.home, self._options.retire_data)
        data.require_allowed()
        entries = self._store.read()
        credentials = self._credentials(entries) if self._loaded.deployed.servers else None
        selection = select_hosts(self._loaded, credentials, self._plays, entries, self._options)
        if not selection.changed or credentials is None:
            if credentials:
                data.save(self._loaded.home)
            return host_results(self._loaded, selection, RawRunResults({}, {}, frozenset()))
        require_bundle(self._loaded, self._cloud.path)
        self._confirm(selection)
        data.save(self._loaded.home)  # before any host can create the data
        refresh, note = self._options.refresh, self._terminal.note
        login_errors = check_logins(
            self._loaded, selection.changed, entries, self._stop, self._world.host_access, refresh=refresh, note=note
        )
        done = self._run_plays([host for host in selection.changed if host not in login_errors], selection, credentials)
        ran = RawRunResults(
            login_errors, self.board.hosts(), frozenset(done), list_secret_strings(credentials), self._stop.is_set()
        )
        return host_results(self._loaded, selection, ran)

    def advance_rotation(self, *, asked: bool) -> bool:
        """Move a secret rotation to its next stage, if every host has been configured for the current stage.

        Return whether the hosts must be configured again.
        """
        kept, now = self._stored_credentials, datetime.now(UTC)
        if kept is None or kept.renewal is None:
            return False
        waiting = select_hosts(self._loaded, kept, self._plays, self._store.read(), ConfigureOptions()).changed
        last = kept.renewal.stage is RenewalStage.RETIRE
        if waiting or not (asked or last or renewal.is_renewal_urgent(kept, now)):
            return False
        self._store_credentials(renewal.advance_renewal(self._loaded.registry, kept, now))
        return not last

    @cached_property
    def _vault(self) -> Vault:
        return open_vault(self._loaded, os.environ, self._terminal.note)

    def _credentials(self, entries: Mapping[str, HostConfigRecord]) -> CloudSecrets:
        """Return the cloud's secrets, generating or rotating them as needed. They are stored before use."""
        register, now = self._loaded.registry, datetime.now(UTC)
        self._stored_credentials = self._vault.read(entries)
        credentials = renewal.renew_expiring(register, self._stored_credentials, now)
        if self._options.secrets_only:
            _refuse_other_changes(
                select_hosts(self._loaded, credentials, self._plays, entries, ConfigureOptions()), entries
            )
        if self._options.renew:
            credentials = renewal.begin_renewal(register, credentials, self._options.renew, now)
        self._store_credentials(credentials)
        if credentials.renewal:
            stage = credentials.renewal.stage
            self._terminal.note(Text(f"rotating secrets, stage: {stage}", f"密钥轮换，阶段：{stage}"))
        return credentials

    def _store_credentials(self, credentials: CloudSecrets) -> None:
        if credentials != self._stored_credentials:
            self._vault.write(credentials)
            self._share()
            self._stored_credentials = credentials
            self._cloud.refresh()

    def _confirm(self, selection: HostSelection) -> None:
        if self._options.yes:
            return
        count, cloud = len(selection.changed), self._loaded.cloud.name
        question = Text(
            f"{cloud}: configure {count} host(s). Type yes to continue:",
            f"{cloud}：将配置 {count} 台主机。输入 yes 继续：",
        )
        with interruptible_prompt():
            confirmed = self._terminal.confirm(question, "yes")
        if not confirmed:
            raise GateRefused(
                Text("not confirmed; no host was changed", "未确认；未改动任何主机"), code="not-confirmed"
            )

    def _run_plays(self, hosts: Sequence[str], selection: HostSelection, credentials: CloudSecrets) -> set[str]:
        """Run the plays on hosts that accept SSH, and return the hosts that completed them."""
        groups = groups_by_host(self._loaded.inventory.groups)
        stages = schedule_plays(self._plays, {host: selection.plays[host] for host in hosts})
        if not stages or self._stop.is_set():
            return set()
        tracks = [track for stage in stages for track in stage]
        counts = [(play.name, sum(play.targets(groups[h]) for h in one.hosts)) for one in tracks for play in one.plays]
        self.board = PlayBoard(counts, hosts)
        self._store.put(self._entry(host, selection, HostConfigStatus.IN_PROGRESS) for host in hosts)
        passes = PlaySequence(
            render_static_inventory(self._loaded.inventory, self._loaded.ssh_targets),
            build_secret_variables(self._loaded, credentials) | {"disk_move": self._options.move_data},
            self._loaded.folder,
            self.board,
            lambda host: self._store.put([self._entry(host, selection, HostConfigStatus.DONE)]),
            self._world.execute,
        )
        with self._terminal.watch_plays(self.board):
            passes.run(stages, self._stop)
        self._store.put(
            self._entry(host, selection, HostConfigStatus.FAILED) for host in hosts if host not in passes.done
        )
        self._cloud.refresh()
        return passes.done

    def _entry(self, host: str, selection: HostSelection, standing: HostConfigStatus) -> HostConfigRecord:
        now = datetime.now().astimezone().isoformat(timespec="seconds")
        digest = "" if host in self._options.again else selection.digests[host]
        return HostConfigRecord(host, self._loaded.deployed.servers[host], digest, standing, now)


def require_bundle(loaded: LoadedInventory, source: Path) -> None:
    repositories = loaded.registry.of_kind("repository")
    if any("repository_bundle" not in loaded.inventory.variables[host.name] for host in repositories):
        raise bundle_missing_error(source)


def build_secret_variables(loaded: LoadedInventory, credentials: CloudSecrets) -> dict[str, Any]:
    """Return the Ansible variables that the roles need besides the inventory."""
    ssh_keys = ssh_variables(credentials.ssh_keys, loaded.deployed.keys.values())
    return secret_variables(loaded.registry, credentials) | ssh_keys


def _refuse_other_changes(selection: HostSelection, entries: Mapping[str, HostConfigRecord]) -> None:
    """Raise GateRefused if any host has setting changes that are not deployed yet.

    Rotating secrets reconfigures the hosts, so an unattended rotation would apply those changes too.
    """
    waiting = [
        h for h, new in selection.digests.items() if h not in entries or "settings" in changed_parts(entries[h], new)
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
