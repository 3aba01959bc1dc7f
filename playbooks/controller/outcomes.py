"""Derives the result of each host from the events of a configuration run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.opening import Opened
from playbooks.controller.advice import AGAIN, bounded, next_step
from playbooks.controller.progress import HostTally
from playbooks.controller.report import HostEnd, Verdict
from playbooks.controller.selection import Selection


@dataclass(frozen=True)
class Ran:
    """The raw results of a configuration run: login errors, task counts, and the hosts that completed.

    `secrets` are redacted from failure messages.
    """

    barred: Mapping[str, GovcloudError]
    tallies: Mapping[str, HostTally]
    done: frozenset[str]
    secrets: tuple[str, ...] = ()
    stopped: bool = False


def ends_of(opened: Opened, chosen: Selection, ran: Ran) -> tuple[HostEnd, ...]:
    """Return the result of every selected host, in topology order."""
    found = (_end(host.name, host.site, chosen, ran) for host in opened.register.hosts)
    return tuple(end for end in found if end)


def _end(host: str, site: str, chosen: Selection, ran: Ran) -> HostEnd | None:
    if host in chosen.missing:
        return HostEnd(host, site, Verdict.NOT_TRIED, error=chosen.missing[host])
    if host in chosen.unchanged:
        return HostEnd(host, site, Verdict.UNCHANGED)
    return _ran(host, site, ran) if host in chosen.changed else None


def _ran(host: str, site: str, ran: Ran) -> HostEnd:
    if host in ran.barred:
        return HostEnd(host, site, Verdict.FAILED, error=ran.barred[host])
    tally = ran.tallies.get(host, HostTally(host))
    if host in ran.done:
        return HostEnd(host, site, Verdict.CONFIGURED, tally.changed)
    if tally.failed:
        return HostEnd(host, site, Verdict.FAILED, tally.changed, _failure(tally, ran.secrets))
    return HostEnd(host, site, Verdict.NOT_TRIED, tally.changed, None if ran.stopped else _unfinished(host))


def _failure(tally: HostTally, secrets: tuple[str, ...]) -> GovcloudError:
    reason = bounded(tally.reason, secrets) or str(tally.outcome)
    what = Text(f"{tally.play}, task '{tally.task}': {reason}", f"{tally.play}，任务“{tally.task}”：{reason}")
    return OutsideFailed(what, code="ansible-task-failed", where=tally.host, fix=next_step(tally.reason))


def _unfinished(host: str) -> GovcloudError:
    what = Text("Ansible stopped before it finished configuring this host", "Ansible 在完成该主机的配置之前停止")
    return OutsideFailed(what, code="host-configuration-incomplete", where=host, fix=AGAIN)
