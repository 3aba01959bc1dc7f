"""Finds the operations that began to change a cloud and have not finished, for `status` and `recover` to name."""

import json
import os
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError
from govcloud.home import StateDirectory
from govcloud.locks import BACKEND_READ_COMMAND, is_holding, read_lock_holder
from govcloud.text import Text, abbreviate_names
from health.status.unfinished_restores import list_unfinished_restores
from inventories.credentials import Renewal, RenewalStage
from inventories.operator_credentials import read_cloud_secrets
from playbooks.controller.configured import CONFIGURED_HOSTS_FILE, ConfiguredHosts, HostConfigStatus
from stacks.rollout.records import BuildRecordStore, BuildResult


class UnfinishedOperation(NamedTuple):
    """A `plan`, `drill`, `rotation`, `deployment` or `restore` that has not finished. `command` finishes it."""

    kind: str
    subject: str
    message: Text
    command: str

    def document(self) -> dict[str, Any]:
        return self._asdict() | {"message": self.message._asdict()}


def list_unfinished_operations(
    home: StateDirectory, topology: Path, hosts: Collection[str]
) -> tuple[UnfinishedOperation, ...]:
    """Return what no command on this machine is working on, the most urgent first. `hosts` are the declared hosts."""
    restores = list_unfinished_restores(home, topology)
    found = [UnfinishedOperation("restore", one.subject, one.message, one.command) for one in restores]
    holder = read_lock_holder(home.lock)
    if holder and holder.command != BACKEND_READ_COMMAND and is_holding(home.lock, holder):
        return tuple(found)
    path = shlex.quote(str(topology))
    return (*_list_runs(home, path), *found, *_list_rollouts(home, path, hosts))


def _list_runs(home: StateDirectory, path: str) -> Iterator[UnfinishedOperation]:
    """Yield the runs whose journal has no end. Only the first event is parsed, because there are many journals."""
    for file in sorted(home.folder.glob("drills/*/journal.jsonl")):
        with suppress(OSError, ValueError, LookupError, TypeError):  # `recover` reports a damaged journal.
            if b'"kind":"run-ended"' in (events := file.read_bytes()):
                continue
            name, scenario = file.parent.name, json.loads(events.partition(b"\n")[0])["data"]["script"]["scenario"]
            message = Text(
                "the run was interrupted, or runs on another machine", "该次执行已中断，或正在另一台机器上进行"
            )
            if scenario.get("mends"):
                yield UnfinishedOperation("plan", name, message, f"govcloud recover {path}")
            else:
                yield UnfinishedOperation("drill", name, message, f"govcloud drill heal {path} {name}")


def _list_rollouts(home: StateDirectory, path: str, hosts: Collection[str]) -> Iterator[UnfinishedOperation]:
    records = ConfiguredHosts(home.folder / CONFIGURED_HOSTS_FILE).read()
    behind = [name for name in hosts if name in records and records[name].standing is not HostConfigStatus.DONE]
    stacks = [name for name, one in BuildRecordStore(home.records).read().items() if one.result is not BuildResult.DONE]
    if (renewal := _read_renewal(home)) and (behind or not _is_ca_announcement(renewal)):
        message = Text(
            f"a rotation of secrets stopped at the stage {renewal.stage}. Old secrets may still work, and a standby "
            "that missed a stage cannot log in to its primary",
            f"密钥轮换停在 {renewal.stage} 阶段。旧密钥可能仍然有效；错过某一阶段的备库无法登录主库",
        )
        yield UnfinishedOperation("rotation", home.cloud, message, f"govcloud secrets renew {path}")
        behind = []
    if stacks or behind:
        names = abbreviate_names([*stacks, *behind], 3)
        message = Text(
            f"a deployment or a renewal of certificates did not finish for {names.en}",
            f"部署或证书续期在 {names.zh} 上未完成",
        )
        yield UnfinishedOperation("deployment", home.cloud, message, f"govcloud deploy {path}")


def _read_renewal(home: StateDirectory) -> Renewal | None:
    with suppress(GovcloudError):  # The probes need the same secrets, and report why they cannot be read.
        return secrets.renewal if (secrets := read_cloud_secrets(home, os.environ, lambda _: None)) else None
    return None


def _is_ca_announcement(renewal: Renewal) -> bool:
    """Return whether only a new CA is announced, which lasts for months so that outside clients can trust it."""
    return renewal.stage is RenewalStage.ANNOUNCE and not renewal.passwords and renewal.ssh_key is None
