"""Health rules and a smoke test for database backups, based on the metrics of the backup repository hosts."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from functools import partial
from typing import Any

from govcloud.durations import format_duration
from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure, unknown
from health.probes.exporter import BackupAges, BackupBudget, HostReading, read_host
from health.probes.patroni import PatroniReading, read_patroni
from health.readings import Readings
from health.service_checks import HealthRule
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host

HOUR = 3600.0
MAX_BACKUP_AGE_S = 48 * HOUR
"""Maximum age of the latest backup of any type. Backups run daily, and a full backup can take a day."""
MAX_BACKUP_FAILURES = 2
FIRST_BACKUP_TIMEOUT_FACTOR = 5.0
"""The first backup runs in the background, and takes minutes for a cluster with many databases."""
HIGH_WATER = 0.9
"""Fraction of its disk budget above which a backup repository deletes old backups early.

Usage stays above this fraction only if no backup can be deleted.
"""
MAX_BUDGET_CHECK_AGE_S, EARLY_EXPIRY_WARNING_S = HOUR, 24 * HOUR
MAX_FULL_BACKUP_AGE_S = {"weekly": 8 * 24 * HOUR, "daily": 2 * 24 * HOUR}
"""Maximum age in seconds of the latest full backup, by schedule; includes one day for the backup to run."""
WAL_LOSS_REASONS = {
    "dropped": Text("was dropped from a full archive queue", "因归档队列已满而被丢弃"),
    "conflict": Text("conflicted with an archived file of the same name", "与已归档的同名文件冲突"),
}


@dataclass(frozen=True)
class LostWal:
    """The most recent WAL file from a database host that was lost before reaching a backup repository.

    `reason` is "dropped" or "conflict"; `seconds` is how long ago it happened.
    """

    host: str
    reason: str
    seconds: float


@dataclass(frozen=True)
class BackupView:
    """The backup status of one database cluster in the repository on `host`; ages are in seconds.

    `follows` is True for a standby cluster, which needs no backups because those of its primary cluster cover it.
    It is None if no server of the cluster reported its role.
    """

    name: str
    host: str
    site: str
    ages: BackupAges | Unknown | None
    follows: bool | None = False
    full_backup: str = "weekly"
    kind: str = "backup"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()
    budget: BackupBudget | None = None
    lost_wal: tuple[LostWal, ...] = ()

    @property
    def latest_backup_age(self) -> float | None:
        """Return the age of the newest backup of any kind."""
        if not isinstance(self.ages, BackupAges):
            return None
        return min((age for age in (self.ages.full, self.ages.incremental) if age is not None), default=None)

    def summary(self) -> Text:
        if self.follows and not isinstance(self.ages, BackupAges):
            return Text("standby cluster, covered by the primary cluster's backups", "备用集群，由主集群的备份覆盖")
        newest = "?" if self.latest_backup_age is None else format_duration(self.latest_backup_age)
        archived = (
            format_duration(self.ages.archived)
            if isinstance(self.ages, BackupAges) and self.ages.archived is not None
            else "?"
        )
        return Text(
            f"on {self.host}: last backup {newest} ago, last WAL archived {archived} ago",
            f"存于 {self.host}：最新备份 {newest} 前，WAL 归档 {archived} 前",
        )

    def document(self) -> dict[str, Any]:
        ages = asdict(self.ages) if isinstance(self.ages, BackupAges) else {}
        failures = ages.pop("failures", None)
        reason = self.ages.reason.en if isinstance(self.ages, Unknown) else None
        return {
            "host": self.host,
            "site": self.site,
            "follows": self.follows,
            "ages_seconds": ages,
            "unknown": reason,
            "failures": failures,
            "budget": asdict(self.budget) if self.budget else None,
            "lost_wal": list(map(asdict, self.lost_wal)),
        }


def list_backup_views(fleet: Fleet, readings: Readings) -> Iterator[BackupView]:
    """Yield the backup status of each database cluster in each backup repository."""
    for host in fleet.running(Component.BACKUP_REPOSITORY):
        reading = readings.of(read_host)[host.name]
        for stanza in host.backup.stanzas:
            name = stanza.name
            ages = reading.backups.get(name) if isinstance(reading, HostReading) else reading
            schedule = stanza.full_backup
            budget = reading.backup_budget if isinstance(reading, HostReading) else None
            follows, lost = (
                _is_standby_cluster(fleet, readings, name),
                tuple(_find_lost_wal(fleet, readings, name, host.name)),
            )
            yield BackupView(name, host.name, host.site, ages, follows, schedule, budget=budget, lost_wal=lost)


def _find_lost_wal(fleet: Fleet, readings: Readings, scope: str, repository: str) -> Iterator[LostWal]:
    for host in fleet.patroni_clusters().get(scope, ()):
        if isinstance(reading := readings.of(read_host)[host.name], HostReading):
            for (target, reason), seconds in reading.lost_wal.items():
                if target == repository:
                    yield LostWal(host.name, reason, seconds)


def _is_standby_cluster(fleet: Fleet, readings: Readings, scope: str) -> bool | None:
    servers = fleet.patroni_clusters().get(scope, ())
    if not any(host.patroni.is_dr_standby for host in servers):
        return False
    statuses = [readings.of(read_patroni)[host.name] for host in servers]
    roles = [status.role for status in statuses if isinstance(status, PatroniReading)]
    return "primary" not in roles if roles else None


def _check_backup_exists(view: BackupView) -> Iterator[HealthFinding]:
    if view.follows:
        return
    if view.follows is None and not isinstance(view.ages, BackupAges):
        yield unknown("", Text("cannot determine whether this is a standby cluster", "无法确定该集群是否为备用集群"))
    elif isinstance(view.ages, Unknown):
        yield probe_failure(view.host, view.ages)
    elif view.ages is None or view.ages.full is None:
        yield failed(view.host, "there is no full backup", "没有全量备份")
    elif view.ages.archived is None:
        yield failed(view.host, "no WAL has been archived", "没有已归档的 WAL")


def _check_backup_age(view: BackupView) -> Iterator[HealthFinding]:
    if view.follows:
        return
    if view.latest_backup_age is not None and view.latest_backup_age > MAX_BACKUP_AGE_S:
        age, limit = format_duration(view.latest_backup_age), format_duration(MAX_BACKUP_AGE_S)
        yield failed(
            view.host, f"the latest backup is {age} old (limit: {limit})", f"最新备份距今 {age}，上限为 {limit}"
        )
    full = view.ages.full if isinstance(view.ages, BackupAges) else None
    if full is not None and full > MAX_FULL_BACKUP_AGE_S[view.full_backup]:
        age, limit = format_duration(full), format_duration(MAX_FULL_BACKUP_AGE_S[view.full_backup])
        yield failed(
            view.host,
            f"the latest full backup is {age} old (limit: {limit})",
            f"最新全量备份距今 {age}，上限为 {limit}",
        )
    if isinstance(view.ages, BackupAges) and (failures := view.ages.failures) > MAX_BACKUP_FAILURES:
        log = f"journalctl -u 'govcloud-backup-*@{view.name}.service'"
        yield failed(
            view.host, f"a backup job has failed {failures} times: see {log}", f"备份已失败 {failures} 次：请查看 {log}"
        )


def _check_budget(view: BackupView) -> Iterator[HealthFinding]:
    if view.follows or view.budget is None:
        return
    used, limit = (f"{size / 2**30:,.1f}" for size in (view.budget.used, view.budget.budget))
    if view.budget.checked > MAX_BUDGET_CHECK_AGE_S:
        age, log = format_duration(view.budget.checked), "journalctl -u govcloud-backup-budget"
        yield unknown(
            view.host,
            Text(
                f"the repository's size budget was last enforced {age} ago: see {log}",
                f"备份库配额检查已有 {age} 未执行：请查看 {log}",
            ),
        )
    elif view.budget.used >= view.budget.budget:
        yield failed(
            view.host,
            f"the backup repository has used its budget of {limit} GiB and refuses WAL and backups: raise volume_gb",
            f"备份库已用尽 {limit} GiB 配额，拒绝接收 WAL 与备份：请增大 volume_gb",
        )
    elif view.budget.used > view.budget.budget * HIGH_WATER:
        yield failed(
            view.host,
            f"the repository uses {used} of its {limit} GiB and no more backups can be expired: raise volume_gb",
            f"备份库已使用 {limit} GiB 配额中的 {used} GiB，且没有可清理的备份：请增大 volume_gb",
        )
    elif view.budget.expired_early is not None and view.budget.expired_early < EARLY_EXPIRY_WARNING_S:
        yield failed(
            view.host,
            f"a full backup was expired early to stay within {limit} GiB, shortening the PITR window: raise volume_gb",
            f"为不超出 {limit} GiB 配额已提前清理一份全量备份，可恢复的时间范围缩短：请增大 volume_gb",
        )


def _check_lost_wal(view: BackupView) -> Iterator[HealthFinding]:
    if view.follows:
        return
    start = f"systemctl start govcloud-backup-incremental@{view.name}"
    for lost in view.lost_wal:
        if view.latest_backup_age is not None and lost.seconds < view.latest_backup_age:
            what, age = WAL_LOSS_REASONS[lost.reason], format_duration(lost.seconds)
            yield failed(
                view.host,
                f"{age} ago, WAL of {lost.host} {what.en}; to restore past that point, take a new backup: {start}",
                f"{age} 前，{lost.host} 的 WAL {what.zh}；恢复到此后的时刻需要新的备份：{start}",
            )


def _list_backup_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    clusters = tools.fleet.patroni_clusters()
    for host in tools.fleet.running(Component.BACKUP_REPOSITORY):
        for stanza in host.backup.stanzas:
            if any(server.patroni.is_dr_standby for server in clusters.get(stanza.name, ())):
                continue  # a standby cluster is covered by the backups of its primary cluster
            run = partial(_verify_backup, tools, host, stanza.name)
            yield SmokeTest("V08", host.service, f"{host.name} {stanza.name}", run, FIRST_BACKUP_TIMEOUT_FACTOR)


def _verify_backup(tools: SmokeTestContext, host: Host, stanza: str) -> Text:
    backup = read_host(tools.web, host.address).backups.get(stanza)
    if backup is None or backup.full is None:
        raise SmokeTestFailed("there is no full backup yet", "尚无全量备份")
    if backup.archived is None:
        raise SmokeTestFailed("no WAL has been archived yet", "尚无已归档的 WAL")
    return Text(
        f"full backup {backup.full:.0f} s ago, WAL archived {backup.archived:.0f} s ago",
        f"全量备份于 {backup.full:.0f} 秒前，WAL 归档于 {backup.archived:.0f} 秒前",
    )


RULES = (
    HealthRule(
        "S51",
        Text("Every database has a full backup and archived WAL.", "每个数据库都有全量备份与 WAL 归档。"),
        _check_backup_exists,
    ),
    HealthRule("S52", Text("Backups are recent.", "备份足够新。"), _check_backup_age),
    HealthRule(
        "S63", Text("Backups stay within the repository's disk budget.", "备份未超出其在卷上的配额。"), _check_budget
    ),
    HealthRule("S64", Text("No WAL was lost since the last backup.", "上次备份以来没有丢失 WAL。"), _check_lost_wal),
)
SMOKE_TESTS = (
    HealthRule(
        "V08", Text("Every database is backed up in another city.", "每个数据库在另一城市有备份。"), _list_backup_tests
    ),
)
