"""Prepares a plain `ansible-playbook` run: locks the cloud, refuses what needs `govcloud deploy`, and opens secrets."""

import json
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from threading import Event
from typing import Any

from dr_drills.drills.runs import get_drills_directory, require_no_open_run
from dr_drills.evidence.journal.etcd_client import build_etcd_clients
from dr_drills.evidence.journal.etcd_store import DRILL_LOCK_KEY
from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.parallel import call_parallel
from govcloud.text import Text, abbreviate_names
from health.probes.host_commands import run_probe_command
from inventories.ansible import UNSAFE
from inventories.applications import APPLICATIONS_VARIABLE
from inventories.credentials import CloudSecrets, list_secret_strings
from inventories.fences import FENCE_TABLE_PREFIX
from inventories.loading import LoadedInventory
from inventories.operator_credentials import open_vault
from inventories.renewal import renew_expiring
from operations.maintenance.observe import build_probe_credentials
from operations.maintenance.rollout import raise_if_stopped
from playbooks.controller.application_data import plan_data_changes
from playbooks.controller.configure import build_secret_variables, require_bundle
from playbooks.controller.configured import CONFIGURED_HOSTS_FILE, ConfiguredHosts, HostConfigRecord, HostConfigStatus
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.leftovers import clear_leftovers
from playbooks.controller.login import HostAccessBackends, check_logins
from playbooks.controller.plays import read_plays
from playbooks.controller.selection import ConfigureOptions, select_hosts
from stacks.rollout.deployed_topology import collect_topology_files, read_deployed_files
from stacks.rollout.locking import lock_cloud
from stacks.rollout.records import BuildResult
from stacks.rollout.stack_index import known_stacks
from topology.derived.service_kind import list_databases

COMMAND = "ansible-playbook"
LIST_FENCES = ("sh", "-c", "! command -v nft || nft list tables")  # An interrupted first run may not have installed it.
FENCE_TIMEOUT_S = 30.0
_SUPPLIED_VARIABLES = {"disk_move": False, "govcloud_is_plain_run": True}
Note = Callable[[Text], None]


@dataclass(frozen=True)
class PlaybookRequest:
    """A run as Ansible sees it: the variables of every host in its inventory, and the `hosts` within `--limit`."""

    variables: Mapping[str, Mapping[str, Any]] = field(repr=False)
    hosts: Sequence[str]
    is_check: bool


@dataclass(frozen=True)
class PlaybookRun:
    """A run that may begin. `digests` has the outdated hosts that it may record, and `stop` is set if it must end."""

    inventory: LoadedInventory
    credentials: CloudSecrets = field(repr=False)
    variables: Mapping[str, Any] = field(repr=False)
    refusals: Mapping[str, GovcloudError]
    digests: Mapping[str, str]
    stop: Event

    def list_secrets(self) -> list[str]:
        """Return the texts that no output may contain, the longest first."""
        derived = _list_strings({name: self.variables[name] for name in self.variables if name.endswith("_passwords")})
        return sorted(filter(None, {*list_secret_strings(self.credentials), *derived}), key=len, reverse=True)

    def record_completed(self, hosts: Iterable[str]) -> None:
        self.record(hosts, HostConfigStatus.DONE)

    def record(self, hosts: Iterable[str], status: HostConfigStatus) -> None:
        now, servers = datetime.now().astimezone().isoformat(timespec="seconds"), self.inventory.deployed.servers
        if outdated := [host for host in hosts if host in self.digests]:
            ConfiguredHosts(self.inventory.home.folder / CONFIGURED_HOSTS_FILE).put(
                HostConfigRecord(host, servers[host], self.digests[host], status, now) for host in outdated
            )


@contextmanager
def prepare_playbook_run(cloud: DeployedCloud, request: PlaybookRequest) -> Iterator[PlaybookRun]:
    """Hold the cloud's lock during the block. A refused run and a check run store no secrets.

    Raises:
        InputInvalid: the passphrase is wrong, or the bundle is missing.
        GateRefused: another command is running, a recovery is incomplete, or the change needs `govcloud deploy`.
    """
    home, note = cloud.home, cloud.note
    with lock_cloud(home, COMMAND, note, needed=not request.is_check) as (stop, push_state):
        loaded, entries = cloud.inventory, cloud.configured.read()
        vault = open_vault(loaded, os.environ, note)
        credentials = renew_expiring(loaded.registry, stored := vault.read(entries), datetime.now(UTC))
        variables = build_secret_variables(loaded, credentials) | _SUPPLIED_VARIABLES
        require_bundle(loaded, cloud.path)
        _require_current_inventory(loaded, request, variables.keys())
        servers, data = loaded.deployed.servers, plan_data_changes(loaded.cloud, home)
        configured = [host for host, entry in entries.items() if entry.server == servers.get(host)]
        for require in (
            partial(require_no_open_run, get_drills_directory(home)),
            partial(_require_built_topology, cloud),
            partial(_require_no_rotation, stored, credentials),
            data.require_allowed,
            partial(_require_no_running_plan, cloud),
            partial(_require_no_fences, cloud, configured),
        ):
            _refuse_or_warn(require, note, is_check=request.is_check)
        hosts = [host for host in request.hosts if host in loaded.registry.by_name]
        if request.is_check:
            _require_configured(set(hosts) - set(configured))
            yield PlaybookRun(loaded, credentials, variables, {}, {}, stop)
            return
        clear_leftovers(loaded.folder)
        refusals = check_logins(loaded, hosts, entries, stop, HostAccessBackends(), refresh=False, note=note)
        raise_if_stopped(stop)
        if credentials != stored:
            vault.write(credentials)
        data.save(home)
        selection = select_hosts(loaded, credentials, read_plays(), entries, ConfigureOptions())
        digests = {host: selection.digests[host] for host in selection.changed if host not in refusals}
        run = PlaybookRun(loaded, credentials, variables, refusals, digests, stop)
        run.record(hosts, HostConfigStatus.IN_PROGRESS)
        push_state()
        yield run


def _refuse_or_warn(require: Callable[[], None], note: Note, *, is_check: bool) -> None:
    """A check run continues, so that it can preview a change before that is built."""
    try:
        require()
    except GateRefused as error:
        if not is_check:
            raise
        note(Text(f"a real run would be refused: {error.say('en')}", f"正式运行将被拒绝：{error.say('zh')}"))


def _require_current_inventory(loaded: LoadedInventory, request: PlaybookRequest, supplied: Collection[str]) -> None:
    """Refuse a saved inventory that is outdated, and variables that override the topology or the secrets."""
    expected = json.loads(json.dumps(loaded.inventory.variables))
    wrong = [host for host, seen in request.variables.items() if host not in expected and "govcloud_service" in seen]
    for host, own in expected.items():
        own |= {APPLICATIONS_VARIABLE: None, "govcloud_server": loaded.deployed.servers.get(host)}
        if (seen := request.variables.get(host)) is None:
            wrong.append(host)
        else:
            wrong += (name for name in (*own, *supplied) if seen.get(name) != own.get(name))
    if wrong:
        names = abbreviate_names(dict.fromkeys(wrong))
        raise GateRefused(
            Text(
                f"Ansible's inventory differs from the topology in {names.en}", f"Ansible 清单与拓扑不一致：{names.zh}"
            ),
            code="inventory-stale",
            fix=Text(
                "use the dynamic inventory, and make changes in the topology instead of overriding variables",
                "请使用动态清单，并修改拓扑而不要覆盖变量",
            ),
        )


def _require_built_topology(cloud: DeployedCloud) -> None:
    """Only `deploy` checks a change, moves primaries off removed servers, and shares the topology with the DR site."""
    workspace = cloud.build_workspace()
    deployed = read_deployed_files(workspace.home.folder)
    changed = [name for name, content in collect_topology_files(workspace)[0].items() if deployed.get(name) != content]
    built = {
        (stack, one.digest if one.result is BuildResult.DONE else "")
        for stack, one in known_stacks(workspace.home).items()
    }
    changed += sorted({stack for stack, _ in built ^ {(shard.stack, shard.digest) for shard in workspace.shards}})
    if changed:
        names, command = abbreviate_names(changed), f"`govcloud deploy {cloud.path} --until build`"
        raise GateRefused(
            Text(f"the topology has changes that are not built: {names.en}", f"拓扑有尚未构建的变更：{names.zh}"),
            code="topology-not-built",
            fix=Text(f"run {command} first", f"请先执行 {command}"),
        )


def _require_no_rotation(stored: CloudSecrets | None, credentials: CloudSecrets) -> None:
    if credentials.renewal or (stored and stored.authority != credentials.authority):
        raise GateRefused(
            Text(
                "a secret rotation is due or in progress, and goes in stages",
                "密钥轮换已到期或正在进行，必须分阶段完成",
            ),
            code="rotation-in-progress",
            fix=Text("finish it first: `govcloud secrets renew PATH`", "请先完成：`govcloud secrets renew PATH`"),
        )


def _require_no_running_plan(cloud: DeployedCloud) -> None:
    """A recovery may run without the state backend's lock. An etcd that is down is ignored, so it can be repaired."""
    if (credentials := build_probe_credentials(cloud)) is None:
        return
    for etcd in build_etcd_clients(cloud.fleet, credentials):
        with suppress(OutsideFailed):
            if etcd.get_key(DRILL_LOCK_KEY):
                raise GateRefused(
                    Text("another machine is running a drill or a recovery", "另一台机器正在执行演练或恢复"),
                    code="playbook-plan-running",
                    fix=Text("wait for it to finish, then try again", "请等待其结束后重试"),
                )


def _require_no_fences(cloud: DeployedCloud, configured: Sequence[str]) -> None:
    """The roles would start the services that a recovery has stopped. Every surviving database host has the fences."""
    run_on_host, databases = partial(run_probe_command, cloud.hosts), list_databases(cloud.cloud)
    hosts = (host for host in configured if cloud.registry.by_name[host].service in databases)
    calls = {host: partial(run_on_host, host, LIST_FENCES, "", FENCE_TIMEOUT_S) for host in hosts}
    answers = {host: text for host, text in call_parallel(calls, FENCE_TIMEOUT_S).items() if isinstance(text, str)}
    if sites := set(re.findall(rf"{FENCE_TABLE_PREFIX}(\w+)", " ".join(answers.values()))):
        raise GateRefused(
            Text("this site is fenced, so a recovery is not complete", "该数据中心已被隔离，恢复尚未完成"),
            code="playbook-site-fenced",
            where=", ".join(sorted(sites)),
            fix=Text("rejoin it with `govcloud recover PATH` first", "请先用 `govcloud recover PATH` 使其重新加入"),
        )
    if unreachable := calls.keys() - answers.keys():
        raise GateRefused(
            Text("this database host is unreachable, and may have taken over", "该数据库主机不可达，且可能已接管服务"),
            code="playbook-database-unreachable",
            where=", ".join(sorted(unreachable)),
            fix=Text("run `govcloud recover PATH` first", "请先执行 `govcloud recover PATH`"),
        )


def _require_configured(new_hosts: Collection[str]) -> None:
    if new_hosts:
        raise GateRefused(
            Text("a host that was never configured has nothing to compare", "从未配置过的主机没有可比对的内容"),
            code="playbook-check-of-new-host",
            where=", ".join(sorted(new_hosts)),
            fix=Text("run without --check, or exclude it with --limit", "请去掉 --check，或用 --limit 排除该主机"),
        )


def _list_strings(marked: Mapping[str, Any]) -> Iterator[str]:
    for key, value in marked.items():
        yield from [value] if key == UNSAFE else _list_strings(value)
