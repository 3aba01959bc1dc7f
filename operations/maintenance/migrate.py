"""Migrates an application's database to another PostgreSQL service, for example one with a newer major version.

At most one of the two databases accepts the application's connections at any time. That is the migration's only
state, so an interrupted run can simply be repeated or cancelled.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

from govcloud.errors import GateRefused, GovcloudError, OutcomeUnknown, OutsideFailed, WrongUsage
from govcloud.text import Text
from inventories.clusters import sql_identifier
from inventories.dependencies import require_dependency
from operations.restore.postgresql_hosts import find_primary
from operations.restore.postgresql_transfer import build_stamp, relay_script
from operations.restore.service import RestoreService, build_choice_error
from playbooks.controller.calls import CallFailed
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.backup.restore_migrate import (
    CloseDatabase,
    DropRehearsal,
    DumpSnapshot,
    HoldSnapshot,
    OpenDatabase,
    ReadDatabaseState,
)
from playbooks.host.backup.restore_tables import ChecksumTables
from playbooks.host.backup.restore_types import PutBack
from playbooks.host.calls import Call, Reply
from stacks.rollout.locking import lock_cloud
from stacks.rollout.stop import interruptible_prompt
from topology.derived.applications import ResolvedNeed, list_applications
from topology.model import Cloud

ACTION_TIMEOUT_S = 300.0
FREE_SPACE_FACTOR = 3
"""Free space needed, as a multiple of the data size: for the data, its WAL, and the WAL archive queue."""


@dataclass(frozen=True)
class MigrationDatabase:
    """The source or target database of a migration, with the host that is the primary of its PostgreSQL service."""

    service: RestoreService
    host: str
    name: str
    need_path: str = ""
    """The topology path of the `needs` entry for this database; empty for the database of a `kind: app` service."""

    def call(self, build: Callable[[str], Call[Reply]]) -> Reply:
        """Make a call whose one field is this database's name."""
        return self.service.hosts.call(self.host, build(self.name), ACTION_TIMEOUT_S)

    def compute_checksums(self) -> dict[str, str]:
        tables = self.service.hosts.perform(self.host, ChecksumTables(self.name))
        return {name: table["checksum"] for name, table in tables.items()}


@dataclass(frozen=True)
class MigrationResult:
    """The result of copying and verifying a database.

    `rows` has the row count per table. `kept` has the name under which any replaced target database was kept.
    """

    rows: dict[str, int]
    seconds: float
    kept: list[str]


def find_source_database(cloud: Cloud, app: str) -> tuple[str, str, str]:
    """Resolve the APP argument to its PostgreSQL service, database name, and the topology path of its `needs` entry.

    `app` is a `kind: app` service, a department's application that has one database, or the name of a database.
    Raises WrongUsage with the valid choices.
    """
    if app in cloud.of_kind("app"):
        return require_dependency(cloud, app, "postgresql"), sql_identifier(app), ""
    app = cloud.current_names.reverse.translate_application(app)
    choices: dict[str, tuple[ResolvedNeed, tuple[str, ...]]] = {}
    listed = list(cloud.of_kind("app"))
    for application in list_applications(cloud):
        needs = [need for need in application.list_needs("database") if need.service in cloud.of_kind("postgresql")]
        names = [need.storage_name for need in needs]
        if application.name == app and len(needs) > 1:
            raise build_choice_error("APP", names)
        choices |= {need.storage_name: (need, application.current_path) for need in needs}
        choices |= {application.name: (needs[0], application.current_path)} if len(needs) == 1 else {}
        listed += [application.current_name] if len(needs) == 1 else names
    if app not in choices:
        raise build_choice_error("APP", listed)
    need, path = choices[app]
    return need.service or "", need.storage_name, ".".join((*path, "needs", need.key))


@contextmanager
def open_databases(deployed: DeployedCloud, app: str, to: str) -> Iterator[tuple[MigrationDatabase, MigrationDatabase]]:
    """Yield the application's current database and the target database, holding the cloud's lock."""
    cloud = deployed.cloud
    current, database, need_path = find_source_database(cloud, app)
    if not (others := [name for name in cloud.of_kind("postgresql") if name != current]):
        fix = Text(
            "declare and deploy the target PostgreSQL service first; see docs/runbooks/maintenance.md",
            "请先声明并部署目标 PostgreSQL 服务，见 docs/zh/maintenance.md",
        )
        what = Text("the cloud has no other PostgreSQL service to migrate to", "该云没有其他可迁入的 PostgreSQL 服务")
        raise WrongUsage(what, code="migration-target-missing", where="--to", fix=fix)
    _require_choice(to, others, "--to")
    old, new = (_locate_on_primary(RestoreService(deployed, name), database) for name in (current, to))
    # Ctrl-C aborts the copy immediately, so that the closed database is reopened without delay.
    with lock_cloud(deployed.home, "govcloud migrate", deployed.note), interruptible_prompt():
        yield replace(old, need_path=need_path), new


def copy_snapshot(old: MigrationDatabase, new: MigrationDatabase) -> MigrationResult:
    """Copy a snapshot of the old database to the new one. The application keeps using only the old database."""
    _require_target_closed(old, new)
    began = time.monotonic()
    new.call(DropRehearsal)
    hosts = old.service.hosts
    with hosts.start(old.host, HoldSnapshot(old.name)) as holder:
        try:
            snapshot = holder.wait_for_pause()
        except CallFailed as error:
            why = error.what.en
            what = Text(f"cannot take a snapshot of the source database: {why}", f"无法获取源数据库的快照：{why}")
            raise OutsideFailed(what, code="migration-snapshot-failed", where=old.host) from error
        change = PutBack(
            "replace-database",
            new.name,
            snapshot.tables,
            overwrites=new.call(ReadDatabaseState) != "absent",
            room=FREE_SPACE_FACTOR * sum(table["bytes"] for table in snapshot.tables.values()),
            definition=snapshot.definition,
            stamp=build_stamp(),
            needs_superuser=snapshot.needs_superuser,
        )
        try:
            with hosts.start(old.host, DumpSnapshot(old.name, snapshot.name)) as dump:
                kept = relay_script(new.service, new.host, change, dump.read_output())
        except OutcomeUnknown as error:
            # The transfer's own hints name options of `govcloud restore`, which this command does not have.
            error.fix = Text(
                "the target may hold a complete copy; run the command again to replace and verify it",
                "目标库可能已有完整副本；请重新执行该命令以替换并校验",
            )
            raise
        except GovcloudError as error:
            error.fix = Text("fix the cause and run the command again", "请排除原因后重试")
            raise
    rows = {name: table["rows"] for name, table in snapshot.tables.items()}
    return MigrationResult(rows, round(time.monotonic() - began, 1), kept)


def cut_over(old: MigrationDatabase, new: MigrationDatabase) -> MigrationResult:
    """Block the application's access to the old database, copy the data, and allow access to the new database.

    If the copy fails, access to the old database is restored.
    """
    _require_target_closed(old, new)
    try:
        old.call(CloseDatabase)
        copied = copy_snapshot(old, new)
        _require_source_unchanged(old, new)
    except BaseException:
        _locate_on_primary(old.service, old.name).call(OpenDatabase)
        raise
    new.call(OpenDatabase)
    return copied


def cancel_migration(old: MigrationDatabase, new: MigrationDatabase) -> None:
    """Cancel a migration by reopening the old database. Raises GateRefused if the two databases' data differ."""
    if old.call(ReadDatabaseState) == "open":
        return
    if (state := new.call(ReadDatabaseState)) in {"open", "closed"}:
        new.call(CloseDatabase)
        if old.compute_checksums() != new.compute_checksums():
            if state == "open":
                new.call(OpenDatabase)
            raise GateRefused(
                Text(
                    "cannot cancel: the new database's data differs from the old one's",
                    "无法取消：新数据库的数据与原数据库不一致",
                ),
                code="migration-data-diverged",
                where=new.service.name,
                fix=Text("finish the migration, then migrate back", "请先完成迁移，再反向迁移"),
            )
    old.call(OpenDatabase)


def _require_source_unchanged(old: MigrationDatabase, new: MigrationDatabase) -> None:
    """Raise GateRefused if the source database changed while it was being copied.

    This can happen although it is closed to the application: a superuser may write, or a failover may reopen it.
    """
    if find_primary(old.service) != old.host or old.compute_checksums() != new.compute_checksums():
        what = Text(
            "the source database changed during the copy; run the command again", "复制期间源数据库发生了变化；请重试"
        )
        raise GateRefused(what, code="migration-source-changed", where=old.service.name)


def _require_target_closed(old: MigrationDatabase, new: MigrationDatabase) -> None:
    if new.call(ReadDatabaseState) == "open":
        key = "`needs`" if old.need_path else "`uses`"
        raise GateRefused(
            Text(
                f"the target database {new.name} is open for use and will not be overwritten",
                f"目标数据库 {new.name} 已开放使用，不予覆盖",
            ),
            code="migration-target-in-use",
            where=new.service.name,
            fix=Text(
                f"after a cut-over, replace {old.service.name} in the application's {key} and deploy, or use --cancel",
                f"若已切换，请替换应用 {key} 中的 {old.service.name} 并部署，或使用 --cancel",
            ),
        )


def _locate_on_primary(service: RestoreService, name: str) -> MigrationDatabase:
    if (host := find_primary(service)) is None:
        fix = Text("deploy the service and check `govcloud status`", "请先部署，并查看 `govcloud status`")
        raise OutsideFailed(
            Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
        )
    return MigrationDatabase(service, host, name)


def _require_choice(name: str, names: list[str], option: str) -> None:
    if name not in names:
        raise build_choice_error(option, names)
