"""The report of a configuration run: results per host and per play, and the exit code."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.errors import GovcloudError, Interrupted, OutsideFailed
from govcloud.text import Text
from inventories.loading import LoadedInventory
from playbooks.controller.failure_hints import DEFAULT_FIX, sanitize_reason, suggest_fix
from playbooks.controller.progress import HostTaskCounts, PlayProgress
from playbooks.controller.selection import HostSelection


class HostVerdict(StrEnum):
    """The result of configuring one host."""

    CONFIGURED = "configured"
    UNCHANGED = "unchanged"
    """The host was skipped, because its settings, secrets and package bundle have not changed."""
    FAILED = "failed"
    NOT_TRIED = "not tried"


@dataclass(frozen=True)
class HostResult:
    """The result of configuring one host.

    `changed` is the number of Ansible tasks that changed the host. `error` says why the host is not configured.
    """

    host: str
    site: str
    verdict: HostVerdict
    changed: int = 0
    error: GovcloudError | None = None


@dataclass(frozen=True)
class ConfigureReport:
    cloud: str
    hosts: tuple[HostResult, ...]
    plays: tuple[PlayProgress, ...]
    seconds: float
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """130 if interrupted, otherwise the highest exit code of any failure, otherwise 0."""
        if self.interrupted:
            return Interrupted.exit_code
        return max((result.error.exit_code for result in self.hosts if result.error), default=0)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """The errors to print: one for each distinct failure, listing the affected hosts, plus one if interrupted."""
        errors = list(_group_errors([result.error for result in self.hosts if result.error]))
        if self.interrupted:
            what = Text(
                "interrupted; running tasks were aborted, run the command again to continue",
                "已中断，进行中的任务被截断；重新执行即可继续",
            )
            errors.append(Interrupted(what, code="interrupted", where=self.cloud))
        return tuple(errors)

    def count(self, verdict: HostVerdict) -> int:
        return Counter(result.verdict for result in self.hosts)[verdict]

    @property
    def changed(self) -> int:
        """The number of tasks that changed something, summed over all hosts."""
        return sum(result.changed for result in self.hosts)

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "seconds": round(self.seconds, 2),
            "interrupted": self.interrupted,
            "changed": self.changed,
            "hosts": [_host_document(result) for result in self.hosts],
            "plays": [_play_document(play) for play in self.plays],
        }


def _group_errors(errors: Sequence[GovcloudError]) -> Iterator[GovcloudError]:
    """Yield each distinct failure once, listing all the hosts that it affected."""
    hosts_by_error: dict[tuple[type[GovcloudError], str, Text, Text], list[str]] = {}
    for error in errors:
        hosts_by_error.setdefault((type(error), error.code, error.what, error.fix), []).append(error.where)
    for (kind, code, what, fix), hosts in hosts_by_error.items():
        yield kind(what, code=code, where=", ".join(hosts), fix=fix)


def _host_document(result: HostResult) -> dict[str, Any]:
    error = (
        {"code": result.error.code, "what": result.error.what.en, "next": result.error.fix.en} if result.error else None
    )
    return {
        "host": result.host,
        "site": result.site,
        "verdict": str(result.verdict),
        "changed": result.changed,
        "error": error,
    }


def _play_document(play: PlayProgress) -> dict[str, Any]:
    return {
        "play": play.name,
        "hosts": play.hosts,
        "state": play.state,
        "ok": play.ok,
        "changed": play.changed,
        "failed": list(play.failed),
    }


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
