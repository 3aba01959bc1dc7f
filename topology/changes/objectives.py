"""Finds weakened objectives, replication, backups and verification of services and applications."""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, WorkloadChange, pair_entries
from topology.changes.rules import REFUSED_CHANGE, UNKNOWN_OUTCOME, WEAKER_BACKUPS, WEAKER_OBJECTIVE, WEAKER_REPLICATION
from topology.derived.applications import DeclaredApplication
from topology.derived.backup_space import DEFAULT_DAYS
from topology.derived.database_packages import needs_locales
from topology.derived.service_kind import is_database
from topology.diagnostics.rules import ValidationRule
from topology.model import Service, Tier
from topology.model.extensions import list_extension_packages
from topology.model.values import duration

_BACKUP_WORDS = re.compile("backup|dump", re.IGNORECASE)


class TierSetting(NamedTuple):
    """A tier setting, such as `rto`, that the change review compares between two revisions.

    `strength` returns a higher number for a stricter value, and `show` formats the value.
    """

    key: str
    rule: ValidationRule
    strength: Callable[[Tier], int]
    show: Callable[[Tier], object]


TIER_SETTINGS = (
    TierSetting("rpo", WEAKER_OBJECTIVE, lambda tier: -tier.rpo, lambda tier: duration(tier.rpo)),
    TierSetting("rto", WEAKER_OBJECTIVE, lambda tier: -tier.rto, lambda tier: duration(tier.rto)),
    TierSetting("gbt20988", WEAKER_OBJECTIVE, lambda tier: tier.gbt20988, lambda tier: tier.gbt20988),
    TierSetting(
        "strict", WEAKER_REPLICATION, lambda tier: bool(tier.strict), lambda tier: str(bool(tier.strict)).lower()
    ),
    TierSetting("failover", WEAKER_REPLICATION, lambda tier: tier.failover == "fast", lambda tier: tier.failover),
    TierSetting(
        "backup_days",
        WEAKER_BACKUPS,
        lambda tier: tier.backup_days or DEFAULT_DAYS,
        lambda tier: tier.backup_days or DEFAULT_DAYS,
    ),
    TierSetting("backup_km", WEAKER_BACKUPS, lambda tier: tier.backup_km or 0, lambda tier: tier.backup_km or 0),
    TierSetting("full_backup", WEAKER_BACKUPS, lambda tier: tier.full_backup == "daily", lambda tier: tier.full_backup),
)


def find_weaker_objectives(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each RTO, RPO, replication, backup or probe setting that a topology change weakens."""
    for name, was, now in pair_entries(change.before.tiers, change.after.tiers):
        for setting in _list_weaker_settings(was, now):
            key, old, new = setting.key, setting.show(was), setting.show(now)
            message = Text(
                f"the {key} of tier {name} is weakened from {old} to {new}",
                f"等级 {name} 的 {key} 由 {old} 放宽为 {new}",
            )
            yield Harm(setting.rule, ("tiers", name, key), message)
    for pair in change.workloads:
        yield from _find_lower_tier(change, pair)
    for name, old_service, new_service in change.pair_services():
        if is_database(old_service) and (old_service.sync, new_service.sync) == ("city", "none"):
            message = Text(
                f"{name} no longer replicates synchronously, so a failover can lose acknowledged writes",
                f"{name} 不再同步复制，故障切换可能丢失已确认的写入",
            )
            yield Harm(WEAKER_REPLICATION, ("services", name, "sync"), message)
    for old_application, new_application in change.pair_applications():
        yield from _find_weaker_application(old_application, new_application)
        yield from _find_removed_backup_jobs(old_application, new_application)
        yield from _find_weaker_probe(old_application, new_application)
        yield from _find_weaker_needs(old_application, new_application)


def _list_weaker_settings(old: Tier, new: Tier) -> list[TierSetting]:
    # An RPO of 0 implies `strict`, so removing that key from such a tier changes nothing.
    settings = (setting for setting in TIER_SETTINGS if setting.key != "strict" or new.rpo)
    return [setting for setting in settings if setting.strength(new) < setting.strength(old)]


def _find_lower_tier(change: TopologyChange, pair: WorkloadChange) -> Iterator[Harm]:
    old, new, name, path = pair.old.tier, pair.new.tier, pair.new.name, (*pair.new.path, "tier")
    if old is None or old == new:
        return
    if new is None:
        message = Text(
            f"{name} leaves tier {old}, and no longer has an RTO or RPO",
            f"{name} 不再属于等级 {old}，将没有 RTO 和 RPO 目标",
        )
        yield Harm(WEAKER_OBJECTIVE, path, message)
        return
    was, now = change.before.tiers[old], change.after.tiers[new]
    # The settings for replication and backups apply only to databases.
    weaker = [
        f"{setting.key} {setting.show(was)} → {setting.show(now)}"
        for setting in _list_weaker_settings(was, now)
        if setting.rule is WEAKER_OBJECTIVE or (isinstance(pair.new.spec, Service) and is_database(pair.new.spec))
    ]
    if weaker:
        message = Text(
            f"{name} moves from tier {old} to the weaker tier {new}: {', '.join(weaker)}",
            f"{name} 由等级 {old} 改为更低的等级 {new}：{'、'.join(weaker)}",
        )
        yield Harm(WEAKER_OBJECTIVE, path, message)


def _find_weaker_application(old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    name, was, now = new.current_name, old.spec, new.spec
    if was.data in {"needs", "own-replication"} and now.data == "none":
        message = Text(
            f"{name} had replicated data, and now declares that it keeps none",
            f"{name} 原有带副本的数据，现声明不保存数据",
        )
        yield Harm(WEAKER_REPLICATION, (*new.path, "data"), message)
    if (was.run, now.run) == ("everywhere", "one"):
        message = Text(
            f"{name} runs a single instance, so each failure of its host interrupts it",
            f"{name} 改为只运行一个实例，其主机每次故障都会造成中断",
        )
        yield Harm(WEAKER_REPLICATION, (*new.path, "run"), message)
    if (was.run, now.run) == ("one", "everywhere"):
        message = Text(
            f"{name} was limited to a single instance, and now several instances write its data at once",
            f"{name} 原先只运行一个实例，现将有多个实例同时写入其数据",
        )
        yield Harm(WEAKER_REPLICATION, (*new.path, "run"), message)


def _find_weaker_needs(old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    for key, was, now in pair_entries(old.spec.needs, new.spec.needs):
        name, path = f"{new.current_name} ({key})", (*new.path, "needs", key)
        if now.history_gb == 0 != was.history_gb:
            message = Text(f"{name} no longer keeps deleted and overwritten files", f"{name} 不再保留历史版本")
            yield Harm(WEAKER_BACKUPS, (*path, "history_gb"), message)
        if set(list_extension_packages(was.extensions, 0)) - set(list_extension_packages(now.extensions, 0)):
            message = Text(
                f"new servers lack the package of an extension that {name} and its backups may still use",
                f"新服务器将缺少 {name} 及其备份可能仍在使用的扩展的软件包",
            )
            yield Harm(WEAKER_BACKUPS, (*path, "extensions"), message)
        if was.collation != now.collation:
            message = Text(
                f"the collation of {name} can change only while its database is empty",
                f"{name} 的排序规则仅在其数据库为空时可以更改",
            )
            yield Harm(REFUSED_CHANGE, (*path, "collation"), message)
        if needs_locales(was) and not needs_locales(now):
            message = Text(
                f"new servers lack the locale that the backups of {name} may still use",
                f"新服务器将缺少 {name} 的备份可能仍在使用的区域设置",
            )
            yield Harm(WEAKER_BACKUPS, (*path, "collation"), message)
        if now.time_zone and was.time_zone != now.time_zone:
            message = Text(
                f"if {name} has another time zone, its sessions are ended, and its stored local times stay as they are",
                f"若 {name} 现用其他时区，其会话将被终止，已存储的本地时间不会换算",
            )
            yield Harm(REFUSED_CHANGE, (*path, "time_zone"), message)


def _find_removed_backup_jobs(old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    was, now = _list_backup_jobs(old), _list_backup_jobs(new)
    if len(now) < len(was):
        name = next(name for name in was if name not in now)
        message = Text(
            f"{new.current_name} loses its backup job {name}", f"{new.current_name} 的备份任务 {name} 被移除"
        )
        yield Harm(WEAKER_BACKUPS.as_note(), (*new.path, "program", "jobs"), message)  # a guess from the name


def _list_backup_jobs(application: DeclaredApplication) -> list[str]:
    """Return the application's scheduled jobs whose name or command contains `backup` or `dump`."""
    jobs = application.spec.program.jobs if application.spec.program else {}
    return [name for name, job in jobs.items() if _BACKUP_WORDS.search(" ".join((name, *job.command)))]


def _find_weaker_probe(old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    if lost := sorted(_list_probe_parts(old) - _list_probe_parts(new)):
        message = Text(
            f"the probe of {new.current_name} loses these checks: {', '.join(lost)}",
            f"{new.current_name} 的探针不再包含以下检查：{'、'.join(lost)}",
        )
        yield Harm(UNKNOWN_OUTCOME, (*new.path, "probe"), message)


def _list_probe_parts(application: DeclaredApplication) -> set[str]:
    probe = application.spec.probe
    if probe is None:
        return set()
    parts = {key for key in ("ready", "write", "read") if getattr(probe, key)}
    return parts | {"counts: file" for step in probe.read if step.counts == "file"}
