"""The backups of each database, as the metrics of the object store's hosts report them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from functools import partial
from typing import Any

from failures import Text
from health.kind import Rule
from health.probes.budget import Unknown
from health.probes.exporter import Backup, HostReading, read_host
from health.probes.fleet import Fleet, Place
from health.probes.patroni import PatroniReading, read_patroni
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence, unknown

HOUR = 3600.0
NEWEST = 3 * HOUR
"""Incremental backups are made every hour; one may fail, and one may be running."""
FULLEST = {"weekly": 8 * 24 * HOUR, "daily": 2 * 24 * HOUR}
"""By how often full backups are made; one may take a day."""


@dataclass(frozen=True)
class BackupView:
    """The backups of one database cluster, kept at `host`; ages in seconds.

    A cluster that `follows` another one has no backups of its own: its content is in those of the other. None: its
    servers do not say whether they follow or lead.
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

    @property
    def newest(self) -> float | None:
        """Return the age of the newest backup of any kind."""
        if not isinstance(self.ages, Backup):
            return None
        return min((age for age in (self.ages.full, self.ages.incremental) if age is not None), default=None)

    def summary(self) -> Text:
        if self.follows and not isinstance(self.ages, Backup):
            return Text("it follows another cluster, whose backups hold the same", "跟随另一集群，内容在其备份中")
        newest = "?" if self.newest is None else span(self.newest)
        archived = span(self.ages.archived) if isinstance(self.ages, Backup) and self.ages.archived is not None else "?"
        return Text(
            f"at {self.host}: newest {newest} old, log archived {archived} ago",
            f"存于 {self.host}：最新备份 {newest} 前，日志归档 {archived} 前",
        )

    def document(self) -> dict[str, Any]:
        ages = asdict(self.ages) if isinstance(self.ages, Backup) else {}
        reason = self.ages.reason.en if isinstance(self.ages, Unknown) else None
        return {"host": self.host, "site": self.site, "follows": self.follows, "ages_seconds": ages, "unknown": reason}


def backup_views(fleet: Fleet, readings: Readings) -> Iterator[BackupView]:
    """Yield a view per database cluster that is backed up."""
    for place in fleet.running("backup_stanzas"):
        told = readings.of(read_host)[place.host]
        for stanza in place.own["backup_stanzas"]:
            name = str(stanza["name"])
            ages = told.backups.get(name) if isinstance(told, HostReading) else told
            often = stanza.get("full_backup", "weekly")
            yield BackupView(name, place.host, place.site, ages, _follows(fleet, readings, name), often)


def _follows(fleet: Fleet, readings: Readings, scope: str) -> bool | None:
    servers = fleet.clusters().get(scope, ())
    if not any(place.own["patroni_standby_of"] for place in servers):
        return False
    told = [readings.of(read_patroni)[place.host] for place in servers]
    roles = [said.role for said in told if isinstance(said, PatroniReading)]
    return "primary" not in roles if roles else None


def span(seconds: float) -> str:
    """Return seconds as `42s`, `12m`, `5h` or `3d`."""
    steps = ((1, "s", 120), (60, "m", 7200), (3600, "h", 172_800))
    size, unit = next(((size, unit) for size, unit, below in steps if seconds < below), (86_400, "d"))
    return f"{seconds / size:.0f}{unit}"


def _made(view: BackupView) -> Iterator[Remark]:
    if view.follows:
        return
    if view.follows is None and not isinstance(view.ages, Backup):
        yield unknown("", Text("whether it follows or leads is not known", "其处于跟随还是主用状态未知"))
    elif isinstance(view.ages, Unknown):
        yield silence(view.host, view.ages)
    elif view.ages is None or view.ages.full is None:
        yield failed(view.host, "there is no full backup", "没有全量备份")
    elif view.ages.archived is None:
        yield failed(view.host, "no log is archived", "没有日志归档")


def _recent(view: BackupView) -> Iterator[Remark]:
    if view.follows:
        return
    if view.newest is not None and view.newest > NEWEST:
        age, most = span(view.newest), span(NEWEST)
        yield failed(view.host, f"the newest is {age} old, at most {most}", f"最新备份已 {age}，应不超过 {most}")
    full = view.ages.full if isinstance(view.ages, Backup) else None
    if full is not None and full > FULLEST[view.full_backup]:
        age, most = span(full), span(FULLEST[view.full_backup])
        yield failed(view.host, f"the last full one is {age} old, at most {most}", f"全量备份已 {age}，应不超过 {most}")


def _backups(tools: Tools) -> Iterator[Proof]:
    clusters = tools.fleet.clusters()
    for place in tools.fleet.running("backup_stanzas"):
        for stanza in place.own["backup_stanzas"]:
            if any(server.own["patroni_standby_of"] for server in clusters.get(stanza["name"], ())):
                continue  # what follows another cluster is in the backups of that one
            run = partial(_backed_up, tools, place, str(stanza["name"]))
            yield Proof("V08", place.service, f"{place.host} {stanza['name']}", run)


def _backed_up(tools: Tools, place: Place, stanza: str) -> Text:
    backup = read_host(tools.web, place.address).backups.get(stanza)
    if backup is None or backup.full is None:
        raise Disproved("there is no full backup yet", "尚无全量备份")
    if backup.archived is None:
        raise Disproved("no log is archived yet", "尚无日志归档")
    return Text(
        f"full backup {backup.full:.0f} s ago, log archived {backup.archived:.0f} s ago",
        f"全量备份于 {backup.full:.0f} 秒前，日志归档于 {backup.archived:.0f} 秒前",
    )


RULES = (
    Rule("S51", Text("Every database has a full backup and its log.", "数据库有全量备份与日志归档。"), _made),
    Rule("S52", Text("Backups are recent.", "备份足够新。"), _recent),
)
PROOFS = (Rule("V08", Text("Every database is backed up in another city.", "每个数据库在另一城市有备份。"), _backups),)
