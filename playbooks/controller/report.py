"""The report of a configuration run: results per host and per play, and the exit code."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from playbooks.controller.progress import PlayProgress


class HostVerdict(StrEnum):
    """The result of configuring one host."""

    CONFIGURED = "configured"
    UNCHANGED = "unchanged"
    """Skipped, because none of its inputs changed."""
    FAILED = "failed"
    NOT_TRIED = "not tried"


@dataclass(frozen=True)
class HostResult:
    """The result of one host. `changed` counts tasks that changed it; `error` says why it is not configured."""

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
        """Each distinct failure once, with all its hosts, and one error for an interruption."""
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
