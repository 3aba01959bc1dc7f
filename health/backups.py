"""Health rules and a smoke test for database backups, based on the metrics of the backup repository hosts."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kind import Rule
from health.probes.exporter import Backup, BackupBudget, HostReading, read_host
from health.probes.fleet import Fleet, Place
from health.probes.patroni import PatroniReading, read_patroni
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence, unknown

HOUR = 3600.0
NEWEST = 48 * HOUR
"""Maximum age of the latest backup of any type. Backups run daily, and a full backup can take a day."""
MOST_FAILURES = 2
HIGH_WATER = 0.9
"""Fraction of its budget at which a repository expires backups early; usage stays above only if none can expire."""
BUDGET_CHECKED, EXPIRED_EARLY = HOUR, 24 * HOUR
FULLEST = {"weekly": 8 * 24 * HOUR, "daily": 2 * 24 * HOUR}
"""Maximum age in seconds of the latest full backup, by schedule; includes one day for the backup to run."""
LOSSES = {
    "dropped": Text("was dropped from a full archive queue", "因归档队列已满而被丢弃"),
    "conflict": Text("conflicted with an archived file of the same name", "与已归档的同名文件冲突"),
}


@dataclass(frozen=True)
class LostWal:
    """The latest WAL file of a database host that never reached a backup repository.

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
    ages: Backup | Unknown | None
    follows: bool | None = False
    full_backup: str = "weekly"
    kind: str = "backup"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()
    budget: BackupBudget | None = None
    lost_wal: tuple[LostWal, ...] = ()

    @property
    def newest(self) -> float | None:
        """Return the age of the newest backup of any kind."""
        if not isinstance(self.ages, Backup):
            return None
        return min((age for age in (self.ages.full, self.ages.incremental) if age is not None), default=None)

    def summary(self) -> Text:
        if self.follows and not isinstance(self.ages, Backup):
            return Text("standby cluster, covered by the primary cluster's backups", "备用集群，由主集群的备份覆盖")
        newest = "?" if self.newest is None else span(self.newest)
        archived = span(self.ages.archived) if isinstance(self.ages, Backup) and self.ages.archived is not None else "?"
        return Text(
            f"on {self.host}: last backup {newest} ago, last WAL archived {archived} ago",
            f"存于 {self.host}：最新备份 {newest} 前，WAL 归档 {archived} 前",
        )

    def document(self) -> dict[str, Any]:
        ages = asdict(self.ages) if isinstance(self.ages, Backup) else {}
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


def backup_views(fleet: Fleet, readings: Readings) -> Iterator[BackupView]:
    """Yield one view for each database cluster in each backup repository."""
    for place in fleet.running("backup_stanzas"):
        told = readings.of(read_host)[place.host]
        for stanza in place.own["backup_stanzas"]:
            name = str(stanza["name"])
            ages = told.backups.get(name) if isinstance(told, HostReading) else told
            often = stanza.get("full_backup", "weekly")
            budget = told.backup_budget if isinstance(told, HostReading) else None
            follows, lost = _follows(fleet, readings, name), tuple(_find_lost_wal(fleet, readings, name, place.host))
            yield BackupView(name, place.host, place.site, ages, follows, often, budget=budget, lost_wal=lost)


def _find_lost_wal(fleet: Fleet, readings: Readings, scope: str, repository: str) -> Iterator[LostWal]:
    for place in fleet.clusters().get(scope, ()):
        if isinstance(reading := readings.of(read_host)[place.host], HostReading):
            for (target, reason), seconds in reading.lost_wal.items():
                if target == repository:
                    yield LostWal(place.host, reason, seconds)


def _follows(fleet: Fleet, readings: Readings, scope: str) -> bool | None:
    servers = fleet.clusters().get(scope, ())
    if not any(place.own["patroni_standby_of"] for place in servers):
        return False
    told = [readings.of(read_patroni)[place.host] for place in servers]
    roles = [said.role for said in told if isinstance(said, PatroniReading)]
    return "primary" not in roles if roles else None


def span(seconds: float) -> str:
    """Format a duration in seconds as `42s`, `12m`, `5h` or `3d`."""
    steps = ((1, "s", 120), (60, "m", 7200), (3600, "h", 172_800))
    size, unit = next(((size, unit) for size, unit, below in steps if seconds < below), (86_400, "d"))
    return f"{seconds / size:.0f}{unit}"


def _made(view: BackupView) -> Iterator[Remark]:
    if view.follows:
        return
    if view.follows is None and not isinstance(view.ages, Backup):
        yield unknown("", Text("cannot determine whether this is a standby cluster", "无法确定该集群是否为备用集群"))
    elif isinstance(view.ages, Unknown):
        yield silence(view.host, view.ages)
    elif view.ages is None or view.ages.full is None:
        yield failed(view.host, "there is no full backup", "没有全量备份")
    elif view.ages.archived is None:
        yield failed(view.host, "no WAL has been archived", "没有已归档的 WAL")


def _recent(view: BackupView) -> Iterator[Remark]:
    if view.follows:
        return
    if view.newest is not None and view.newest > NEWEST:
        age, most = span(view.newest), span(NEWEST)
        yield failed(view.host, f"the latest backup is {age} old (limit: {most})", f"最新备份距今 {age}，上限为 {most}")
    full = view.ages.full if isinstance(view.ages, Backup) else None
    if full is not None and full > FULLEST[view.full_backup]:
        age, most = span(full), span(FULLEST[view.full_backup])
        yield failed(
            view.host, f"the latest full backup is {age} old (limit: {most})", f"最新全量备份距今 {age}，上限为 {most}"
        )
    if isinstance(view.ages, Backup) and (failures := view.ages.failures) > MOST_FAILURES:
        log = f"journalctl -u 'govcloud-backup-*@{view.name}.service'"
        yield failed(
            view.host, f"a backup job has failed {failures} times: see {log}", f"备份已失败 {failures} 次：请查看 {log}"
        )


def _check_budget(view: BackupView) -> Iterator[Remark]:
    if view.follows or view.budget is None:
        return
    used, most = (f"{size / 2**30:,.1f}" for size in (view.budget.used, view.budget.budget))
    if view.budget.checked > BUDGET_CHECKED:
        age, log = span(view.budget.checked), "journalctl -u govcloud-backup-budget"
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
            f"the repository has used its budget of {most} GiB and refuses WAL and backups: raise volume_gb",
            f"备份库已用尽 {most} GiB 配额，拒绝接收 WAL 与备份：请增大 volume_gb",
        )
    elif view.budget.used > view.budget.budget * HIGH_WATER:
        yield failed(
            view.host,
            f"the repository uses {used} of its {most} GiB and has nothing left to expire: raise volume_gb",
            f"备份库已使用 {most} GiB 配额中的 {used} GiB，且没有可清理的备份：请增大 volume_gb",
        )
    elif view.budget.expired_early is not None and view.budget.expired_early < EXPIRED_EARLY:
        yield failed(
            view.host,
            f"a full backup was expired early to stay within {most} GiB, shortening the history: raise volume_gb",
            f"为不超出 {most} GiB 配额已提前清理一份全量备份，可恢复的时间范围缩短：请增大 volume_gb",
        )


def _check_lost_wal(view: BackupView) -> Iterator[Remark]:
    if view.follows:
        return
    start = f"systemctl start govcloud-backup-incremental@{view.name}"
    for lost in view.lost_wal:
        if view.newest is not None and lost.seconds < view.newest:
            what, age = LOSSES[lost.reason], span(lost.seconds)
            yield failed(
                view.host,
                f"{age} ago, WAL of {lost.host} {what.en}; to restore past that point, take a new backup: {start}",
                f"{age} 前，{lost.host} 的 WAL {what.zh}；恢复到此后的时刻需要新的备份：{start}",
            )


def _backups(tools: Tools) -> Iterator[Proof]:
    clusters = tools.fleet.clusters()
    for place in tools.fleet.running("backup_stanzas"):
        for stanza in place.own["backup_stanzas"]:
            if any(server.own["patroni_standby_of"] for server in clusters.get(stanza["name"], ())):
                continue  # a standby cluster is covered by the backups of its primary cluster
            run = partial(_backed_up, tools, place, str(stanza["name"]))
            yield Proof("V08", place.service, f"{place.host} {stanza['name']}", run)


def _backed_up(tools: Tools, place: Place, stanza: str) -> Text:
    backup = read_host(tools.web, place.address).backups.get(stanza)
    if backup is None or backup.full is None:
        raise Disproved("there is no full backup yet", "尚无全量备份")
    if backup.archived is None:
        raise Disproved("no WAL has been archived yet", "尚无已归档的 WAL")
    return Text(
        f"full backup {backup.full:.0f} s ago, WAL archived {backup.archived:.0f} s ago",
        f"全量备份于 {backup.full:.0f} 秒前，WAL 归档于 {backup.archived:.0f} 秒前",
    )


RULES = (
    Rule(
        "S51", Text("Every database has a full backup and archived WAL.", "每个数据库都有全量备份与 WAL 归档。"), _made
    ),
    Rule("S52", Text("Backups are recent.", "备份足够新。"), _recent),
    Rule("S63", Text("Backups fit their share of the volume.", "备份未超出其在卷上的配额。"), _check_budget),
    Rule("S64", Text("No WAL was lost since the last backup.", "上次备份以来没有丢失 WAL。"), _check_lost_wal),
)
PROOFS = (Rule("V08", Text("Every database is backed up in another city.", "每个数据库在另一城市有备份。"), _backups),)
