"""Derives the result of each host from the events of a configuration run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.loading import LoadedInventory
from playbooks.controller.failure_hints import DEFAULT_FIX, sanitize_reason, suggest_fix
from playbooks.controller.progress import HostTaskCounts
from playbooks.controller.report import HostResult, HostVerdict
from playbooks.controller.selection import HostSelection


@dataclass(frozen=True)
class RawRunResults:
    """The raw results of a configuration run: login errors, task counts, and the hosts that completed.

    `secrets` are redacted from failure messages.
    """

    login_errors: Mapping[str, GovcloudError]
    tallies: Mapping[str, HostTaskCounts]
    done: frozenset[str]
    secrets: tuple[str, ...] = ()
    stopped: bool = False


def host_results(loaded: LoadedInventory, selection: HostSelection, raw: RawRunResults) -> tuple[HostResult, ...]:
    """Return the result of every selected host, in topology order."""
    found = (_host_result(host.name, host.site, selection, raw) for host in loaded.registry.hosts)
    return tuple(end for end in found if end)


def _host_result(host: str, site: str, selection: HostSelection, raw: RawRunResults) -> HostResult | None:
    if host in selection.missing:
        return HostResult(host, site, HostVerdict.NOT_TRIED, error=selection.missing[host])
    if host in selection.unchanged:
        return HostResult(host, site, HostVerdict.UNCHANGED)
    return _attempted_host_result(host, site, raw) if host in selection.changed else None


def _attempted_host_result(host: str, site: str, raw: RawRunResults) -> HostResult:
    if host in raw.login_errors:
        return HostResult(host, site, HostVerdict.FAILED, error=raw.login_errors[host])
    tally = raw.tallies.get(host, HostTaskCounts(host))
    if host in raw.done:
        return HostResult(host, site, HostVerdict.CONFIGURED, tally.changed)
    if tally.failed:
        return HostResult(host, site, HostVerdict.FAILED, tally.changed, _task_failed_error(tally, raw.secrets))
    return HostResult(
        host, site, HostVerdict.NOT_TRIED, tally.changed, None if raw.stopped else _incomplete_error(host)
    )


def _task_failed_error(tally: HostTaskCounts, secrets: tuple[str, ...]) -> GovcloudError:
    reason = sanitize_reason(tally.reason, secrets) or str(tally.outcome)
    what = Text(f"{tally.play}, task '{tally.task}': {reason}", f"{tally.play}，任务“{tally.task}”：{reason}")
    return OutsideFailed(what, code="ansible-task-failed", where=tally.host, fix=suggest_fix(tally.reason))


def _incomplete_error(host: str) -> GovcloudError:
    what = Text("Ansible stopped before it finished configuring this host", "Ansible 在完成该主机的配置之前停止")
    return OutsideFailed(what, code="host-configuration-incomplete", where=host, fix=DEFAULT_FIX)
