"""Judges each server that is copied whole by its recovery points. Every report and alert uses this one judgement."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property, partial
from types import MappingProxyType
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import NOTHING, Text
from health.verdicts import Verdict, exit_code_for
from inventories.protected_servers import ProtectedServer, read_copy_error
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.isolated_network.api import SiteApi, connect_to_site
from stacks.recovery_points.catalogue import Note, NoteName, RecoveryPoint, find_failed_test, find_point, parse_points
from stacks.recovery_points.storage import list_site_storage
from topology.derived.protection import Protection, ProtectionState, list_protection
from topology.model import Cloud

MAX_CLOCK_SKEW_S = 60
"""How far the clock of the controller that made a point or ran a test may be ahead of this machine's."""


class Cause(NamedTuple):
    """Why a server is or is not protected. `name` appears in JSON. A `command` is what to run about it.

    `state` is `protected`, `unverified`, `unprotected` or `unknown`.
    """

    name: str
    state: str
    reason: Text
    command: str

    @property
    def label(self) -> Text:
        return Text("unknown", "未知") if self.state == "unknown" else ProtectionState(self.state).label

    @property
    def fix(self) -> Text:
        line = f"`govcloud {self.command}`"
        return Text(f"run {line}", f"请执行 {line}") if self.command else NOTHING


CAUSES = {
    name: Cause(name, state, Text(en, zh), command)
    for name, state, en, zh, command in (
        ("failed-over", "unprotected", "failed over, and not copied since", "已切换，此后没有复制", "protect failback"),
        ("damaged", "unprotected", "the newest recovery point is damaged", "最新的恢复点已损坏", "protect run"),
        ("copy-failed", "unprotected", "the last copy failed", "最近一次复制失败", "protect run"),
        (
            "too-old",
            "unprotected",
            "the newest recovery point is older than the RPO",
            "最新的恢复点已超出 RPO",
            "protect run",
        ),
        (
            "future",
            "unprotected",
            "a point is dated in the future, so a clock is wrong",
            "恢复点的时间在未来，时钟有误",
            "protect run",
        ),
        ("test-failed", "unprotected", "the last test boot failed", "最近一次启动测试未通过", "protect test"),
        ("no-point", "unprotected", "there is no recovery point yet", "尚无恢复点", "protect run"),
        ("unknown", "unknown", "the recovery points cannot be read", "无法读取恢复点", ""),
        ("test-overdue", "unverified", "the test boot is overdue", "启动测试已逾期", "protect test"),
        ("untested", "unverified", "no test boot has passed yet", "尚无通过的启动测试", "protect test"),
        ("tested", "protected", "copied within the RPO, and test-booted", "恢复点在 RPO 之内，且启动测试已通过", ""),
    )
}
"""The worst comes first."""


@dataclass(frozen=True)
class ServerProtection:
    """What a server's points show. `points` is filled only on request, because a city has tens of thousands.

    `error` is why they cannot be read, or else why this machine's last copy failed. `tested` is the test that counts.
    """

    server: ProtectedServer
    cause: Cause
    error: GovcloudError | None = None
    name: str = ""
    newest: datetime | None = None
    age_s: float | None = None
    consistency: str = ""
    oldest: datetime | None = None
    verified: Note | None = None
    tested: Note | None = None
    points: Sequence[RecoveryPoint] = ()

    def document(self) -> dict[str, Any]:
        application = self.server.application
        return {
            "application": application.name,
            "name": self.name or None,
            "site": self.server.site,
            "target": self.server.target,
            "protection": self.cause.state,
            "cause": self.cause.name,
            "reason": self.cause.reason._asdict(),
            "error": self.error and self.error.document("en"),
            "rpo_s": application.rpo_s,
            "age_s": None if self.age_s is None else round(self.age_s),
            "consistency": self.consistency or None,
            "newest": self.newest and self.newest.isoformat(),
            "oldest": self.oldest and self.oldest.isoformat(),
            "verified": describe_note(self.verified),
            "tested": describe_note(self.tested),
        }


def describe_note(note: Note | None) -> dict[str, str] | None:
    return {"result": note.result, "at": note.at.isoformat()} if note else None


def judge_server(
    server: ProtectedServer,
    points: Sequence[RecoveryPoint],
    error: GovcloudError | None,
    now: datetime,
    *,
    with_points: bool = False,
) -> ServerProtection:
    """Judge a server by its `points`, oldest first. The `error` of its last copy only explains a missing point."""
    usable, newest = [point for point in points if point.is_usable], find_point(points)
    age_s = (now - newest.manifest.taken).total_seconds() if newest else None
    failed = find_failed_test(points)
    tested = failed.notes["tested"] if failed else _find_last_note(usable, "tested", {"pass"})
    if any("failed_over" in point.notes for point in points):
        cause = "failed-over"
    elif age_s is not None and age_s < -MAX_CLOCK_SKEW_S:
        cause = "future"
    elif age_s is None or age_s > server.application.rpo_s:
        is_damaged = points and not points[-1].is_usable
        cause = "damaged" if is_damaged else "copy-failed" if error else "too-old" if newest else "no-point"
    elif failed or not tested:
        cause = "test-failed" if failed else "untested"
    else:
        is_recent = -MAX_CLOCK_SKEW_S <= (now - tested.at).total_seconds() <= server.application.test_interval_s
        cause = "tested" if is_recent else "test-overdue"
    return ServerProtection(
        server,
        CAUSES[cause],
        error,
        name=points[-1].manifest.server.name if points else "",
        newest=newest.manifest.taken if newest else None,
        age_s=age_s,
        consistency=newest.manifest.consistency if newest else "",
        oldest=usable[0].manifest.taken if usable else None,
        verified=_find_last_note(points, "verified", {"pass", "fail"}),
        tested=tested,
        points=points if with_points else (),
    )


def _find_last_note(points: Iterable[RecoveryPoint], name: NoteName, results: Collection[str]) -> Note | None:
    notes = (point.notes[name] for point in points if point.get_result(name) in results)
    return max(notes, key=lambda note: note.at, default=None)


@dataclass(frozen=True)
class ServersReport:
    """The judgements of a cloud's copied servers. `error` is why the servers could not even be listed."""

    cloud: Cloud
    servers: Sequence[ServerProtection]
    error: GovcloudError | None = None

    @cached_property
    def by_cause(self) -> dict[Cause, list[ServerProtection]]:
        """The servers of each cause that occurs, the worst first."""
        found: dict[Cause, list[ServerProtection]] = {cause: [] for cause in CAUSES.values()}
        for one in self.servers:
            found[one.cause].append(one)
        return {cause: servers for cause, servers in found.items() if servers}

    @cached_property
    def by_application(self) -> dict[str, list[ServerProtection]]:
        """Each application's servers. The first is its worst, which decides."""
        found = defaultdict(list)
        for one in (one for servers in self.by_cause.values() for one in servers):
            found[one.server.application.name].append(one)
        return dict(found)

    @cached_property
    def protection(self) -> tuple[Protection, ...]:
        """The protection of all applications. One whose points cannot be read counts as unverified."""
        worst = ((name, servers[0].cause) for name, servers in self.by_application.items())
        observed = {
            name: (ProtectionState("unverified" if cause.state == "unknown" else cause.state), cause.reason, cause.fix)
            for name, cause in worst
        }
        return list_protection(self.cloud, observed)

    @property
    def exit_code(self) -> int:
        """0 if every server is protected, 1 if one is known not to be, and otherwise 5."""
        verdicts = {"protected": Verdict.PASS, "unknown": Verdict.UNKNOWN}
        found = (verdicts.get(cause.state, Verdict.FAIL) for cause in self.by_cause)
        return self.error.exit_code if self.error else exit_code_for(found)

    def document(self) -> dict[str, Any]:
        return {one.server.id: one.document() for one in self.servers}


def find_real_rpo(servers: Iterable[ServerProtection]) -> float | None:
    """Return the seconds of writes that these servers would lose at most, or None if one has no known point."""
    ages = [one.age_s for one in servers]
    known = [age_s for age_s in ages if age_s is not None and age_s >= -MAX_CLOCK_SKEW_S]
    return max([0.0, *known]) if known and len(known) == len(ages) else None


def read_sites[Answer](
    cloud: Cloud, sites: Iterable[str], read: Callable[[SiteApi], Answer]
) -> dict[str, Answer | GovcloudError]:
    """Read the sites concurrently, and return each one's answer or error. Every request has its own timeout."""
    calls = {site: partial(lambda site: read(connect_to_site(cloud, site)), site) for site in sites}
    results = BackgroundCalls(calls).collect(None)
    answers: dict[str, Answer | GovcloudError] = {}
    for site in calls:
        result = results[site]
        if isinstance(result, Exception) and not isinstance(result, GovcloudError):
            result = OutsideFailed(describe_unexpected(result), code="site-response-invalid", where=site)
        answers[site] = result
    return answers


def judge_servers(
    deployed: DeployedCloud,
    servers: Sequence[ProtectedServer],
    unreachable: Mapping[str, GovcloudError] = MappingProxyType({}),
    *,
    with_points: bool = False,
) -> ServersReport:
    """Judge servers from one listing at each of their targets, except at the `unreachable` ones."""
    cloud, targets = deployed.cloud, {server.target for server in servers} - unreachable.keys()
    listed = {**unreachable, **read_sites(cloud, targets, lambda api: list_site_storage(api, cloud.name, "snapshots"))}
    now = datetime.now(UTC)

    def judge(server: ProtectedServer) -> ServerProtection:
        if isinstance(snapshots := listed[server.target], GovcloudError):
            return ServerProtection(server, CAUSES["unknown"], snapshots)
        try:
            points = parse_points(snapshots.get((server.id, "point"), ()))
        except GovcloudError as error:  # an unreadable manifest may be the newest point, or mark a failover
            return ServerProtection(server, CAUSES["unknown"], error)
        return judge_server(server, points, read_copy_error(deployed.home, server), now, with_points=with_points)

    return ServersReport(cloud, [judge(server) for server in servers])


def check_servers(
    deployed: DeployedCloud, unreachable: Mapping[str, GovcloudError] = MappingProxyType({})
) -> ServersReport:
    """Judge all copied servers of a cloud. A state that cannot be opened is reported, not raised."""
    try:
        servers = deployed.list_protected_servers()
    except GovcloudError as error:
        return ServersReport(deployed.cloud, (), error)
    return judge_servers(deployed, servers, unreachable)
