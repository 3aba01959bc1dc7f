"""The calls with which the controller restores, loads and copies a MySQL service's databases."""

from __future__ import annotations

import shutil
from abc import abstractmethod
from dataclasses import dataclass, field

import pymysql

from playbooks.host.backup.restore_types import TableStats
from playbooks.host.calls import Call, Channel, Failed, Progress, Reply
from playbooks.host.mysql import backup, copies, rehearsal, restore, scratch
from playbooks.host.mysql.command import apply_accounts
from playbooks.host.mysql.progress import describe_phase
from playbooks.host.mysql.settings import HOME, Settings, ToolFailed, load_settings


def measure_progress() -> Progress:
    if phase := describe_phase():
        return Progress(phase["phase"], detail=f"{phase['percent']}%", left_s=phase["left_s"])
    return Progress("other", detail=f"{shutil.disk_usage(HOME).used >> 20:,} MiB")


class MysqlCall(Call[Reply]):
    """A call to a member, which reports its progress."""

    failures = (OSError, pymysql.Error)

    def run(self, channel: Channel, /) -> Reply:
        channel.watch(measure_progress)
        try:
            return self.apply(load_settings())
        except ToolFailed as error:
            raise Failed(error.detail, error.code) from error

    @abstractmethod
    def apply(self, settings: Settings, /) -> Reply: ...


@dataclass(frozen=True)
class ComparedServers:
    """The tables of the temporary server and of the live one, by database.

    A restore names its `backup`, and a dump has `findings`. A restore test has the Unix time `at` which it compared,
    how much of each database it `loaded`, and its `predictions`.
    """

    restored: dict[str, TableStats]
    live: dict[str, TableStats]
    backup: str = ""
    findings: dict[str, list[str]] = field(default_factory=dict)
    at: float = 0
    loaded: dict[str, str] = field(default_factory=dict)
    predictions: dict[str, dict[str, float]] = field(default_factory=dict)


@dataclass(frozen=True)
class IsServing(MysqlCall[bool]):
    """Asks whether this member serves clients."""

    def apply(self, settings: Settings, /) -> bool:
        return restore.is_serving(settings)


@dataclass(frozen=True)
class ListCopies(MysqlCall[list[backup.Snapshot]]):
    """Lists the full copies in the object store."""

    def apply(self, settings: Settings, /) -> list[backup.Snapshot]:
        return [one for one in backup.Repository(settings).list_snapshots() if one.kind == backup.BASE]


@dataclass(frozen=True)
class FindLostHistory(MysqlCall[float | None]):
    """Finds the last time that the backups have from before all volumes were lost."""

    def apply(self, settings: Settings, /) -> float | None:
        return restore.find_lost_history(settings)


@dataclass(frozen=True)
class AdmitApplications(MysqlCall[bool]):
    """Lets the applications log in, and replies whether that changed anything."""

    def apply(self, settings: Settings, /) -> bool:
        return apply_accounts(settings)


@dataclass(frozen=True)
class CompareRestored(MysqlCall[ComparedServers]):
    """Restores the Unix time `at` into the temporary server."""

    at: float
    databases: list[str]
    table_to_replace: str = ""

    def apply(self, settings: Settings, /) -> ComparedServers:
        return ComparedServers(**restore.compare(settings, self.at, self.databases, self.table_to_replace))


@dataclass(frozen=True)
class CompareDump(MysqlCall[ComparedServers]):
    """Loads the dump that is the call's input into the temporary server."""

    database: str

    def apply(self, settings: Settings, /) -> ComparedServers:
        return ComparedServers(**restore.inspect_dump(settings, self.database))


@dataclass(frozen=True)
class RehearseRestore(MysqlCall[ComparedServers]):
    """Tests the backups. A real restore that waits for the temporary server interrupts it."""

    databases: list[str]

    def run(self, channel: Channel, /) -> ComparedServers:
        def give_way() -> None:
            if scratch.is_claimed():
                channel.interrupt()

        channel.watch(give_way)
        return super().run(channel)

    def apply(self, settings: Settings, /) -> ComparedServers:
        return ComparedServers(**rehearsal.rehearse(settings, self.databases))


@dataclass(frozen=True)
class PutBackDatabase(MysqlCall[list[str]]):
    """Replaces a live database or table with the temporary server's. The reply says where the old data is kept."""

    database: str
    table: str = ""

    def apply(self, settings: Settings, /) -> list[str]:
        return restore.put_back(settings, self.database, self.table)


@dataclass(frozen=True)
class RemoveScratch(MysqlCall[None]):
    """Removes the temporary server."""

    def apply(self, settings: Settings, /) -> None:
        restore.clean_up(settings)


@dataclass(frozen=True)
class RestoreNewest(MysqlCall[float]):
    """Restores all that the backups have into the temporary server, and replies with its age in seconds."""

    def apply(self, settings: Settings, /) -> float:
        return copies.restore_newest(settings)


@dataclass(frozen=True)
class DescribeDatabases(MysqlCall[copies.ServerContents]):
    """Describes the live server, or else the temporary one."""

    is_restored: bool = False

    def apply(self, settings: Settings, /) -> copies.ServerContents:
        return copies.describe(settings, restored=self.is_restored)
