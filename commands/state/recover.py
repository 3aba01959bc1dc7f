"""`govcloud state recover`: rebuild lost deployment state, without generating new secrets for existing hosts."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from commands.tables import stack_tables
from govcloud.console import Table
from govcloud.text import Text

if TYPE_CHECKING:
    from govcloud.home import StateDirectory
    from stacks.rollout.options import RunOptions
    from stacks.rollout.recover import RecoverReport
    from stacks.rollout.terminal import Terminal

_PROBLEM_COLUMNS = (Text("stack", "堆栈"), Text("problem", "问题"))
_ORPHAN_COLUMNS = (
    Text("site", "数据中心"),
    Text("not in any stack (left unchanged)", "不属于任何堆栈，保持原样"),
    Text("detail", "详情"),
)


def recover_state(path: Path, options: RunOptions, keys: Sequence[Path], terminal: Terminal) -> RecoverReport:
    """Rebuild the Pulumi state from the sites' resources. Warn if the secrets file must be restored from a backup."""
    from inventories.vault import SECRETS_FILE
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.rollout.recover import RecoverInputs, read_private_key
    from stacks.rollout.recover import recover as rebuild

    cloud = open_cloud(path, terminal.note)
    home = cloud.home
    found = rebuild(
        cloud.build_workspace(options.sites),
        options,
        terminal,
        RecoverInputs(lambda servers: _mark_hosts_configured(home, servers), [*map(read_private_key, keys)]),
    )
    if not found.rows and not found.errors:
        terminal.note(
            Text("nothing to recover: no deployed resource is missing from the state", "没有缺少状态的现网资源")
        )
    elif not (home.folder / SECRETS_FILE).exists():
        terminal.note(
            Text(
                f"hosts cannot be configured until {home.folder / SECRETS_FILE} is restored from a backup:"
                " it holds their certificates and passwords",
                f"须先从备份恢复 {home.folder / SECRETS_FILE} 才能配置主机：其中有主机的证书与口令",
            )
        )
    return found


def _mark_hosts_configured(home: StateDirectory, servers: Mapping[str, str]) -> None:
    """Record hosts (name -> server ID) as configured, so that govcloud does not lock them out with new secrets."""
    from playbooks.controller.configured import (
        CONFIGURED_HOSTS_FILE,
        ConfiguredHosts,
        HostConfigRecord,
        HostConfigStatus,
    )

    hosts = ConfiguredHosts(home.folder / CONFIGURED_HOSTS_FILE)
    known, now = hosts.read(), datetime.now().astimezone().isoformat(timespec="seconds")
    hosts.put(
        HostConfigRecord(name, id_, "", HostConfigStatus.FAILED, now)
        for name, id_ in servers.items()
        if name not in known
    )


def recover_tables(report: RecoverReport) -> Iterator[Table]:
    """Yield the tables of recovered stacks, of problems, and of resources tagged as this cloud's but in no stack."""
    yield from stack_tables(report)
    yield Table(_PROBLEM_COLUMNS, tuple((row.stack, problem) for row in report.rows for problem in row.problems))
    yield Table(_ORPHAN_COLUMNS, tuple((row.site, row.what, row.detail) for row in report.unmanaged))
