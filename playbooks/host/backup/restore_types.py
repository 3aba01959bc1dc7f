"""What the controller and the hosts tell each other about backups, and about the changes of a restore."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from playbooks.host.calls import Call, Reply
from playbooks.host.wal_names import parse_lsn

TableStats = Mapping[str, Mapping[str, Any]]
"""Each table's row count, checksum, columns and size, by qualified table name."""


class PostgresCall(Call[Reply]):
    """A call that runs as the account of PostgreSQL's superuser."""

    account = "postgres"


@dataclass(frozen=True)
class BaseBackup:
    """A base backup that ended at Unix time `ended`, at `lsn` on `timeline`."""

    stanza: str
    label: str
    ended: int
    size: int
    timeline: int
    lsn: str


@dataclass(frozen=True)
class WalHead:
    """The end of the WAL archive: the last complete segment, and the position at which each earlier timeline ended."""

    segment: str
    forks: Mapping[int, int]

    @property
    def timeline(self) -> int:
        return int(self.segment[:8], 16)

    def descends_from(self, backup: BaseBackup) -> bool:
        return backup.timeline == self.timeline or parse_lsn(backup.lsn) <= self.forks.get(backup.timeline, 0)


@dataclass(frozen=True)
class ReplayOrder(BaseBackup):
    """A backup to restore, and how far to replay the WAL of `stanzas`: to the time `at`, or else to its end.

    The archive must get as far as `segment`, if that is given. With `pauses`, the server stays in recovery. With
    `database`, no other one is usable.
    """

    stanzas: list[str]
    at: str
    segment: str
    target_timeline: str
    pauses: bool = False
    database: str = ""


@dataclass(frozen=True)
class DatabaseDefinition:
    """The `script` that creates a staging database like another, and the schemas of its superuser's extensions."""

    script: str
    extensions: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class RestoreChange:
    """One change that --put-back makes to the live data, in one transaction. `room` is the bytes of disk it needs."""

    action: str
    database: str
    tables: TableStats
    overwrites: bool
    room: int


@dataclass(frozen=True)
class PutBack(RestoreChange):
    """A change with all that the hosts do besides loading rows.

    They create the objects labelled in `created`, refresh the materialized views in `refreshed`, copy the live rows of
    the unlogged tables in `carried`, and move each sequence in `issued` past the value beside it. `lost_sequences`
    has the files of those that have been dropped or restarted, and whose last values only the WAL has.
    """

    ancestors: list[str] = field(default_factory=list)
    created: list[str] = field(default_factory=list)
    refreshed: list[str] = field(default_factory=list)
    carried: list[str] = field(default_factory=list)
    issued: list[tuple[str, int]] = field(default_factory=list)
    lost_sequences: dict[str, str] = field(default_factory=dict)
    sequence_oids: dict[str, int] | None = None
    """If given, a new database's sequences move past the values that the live ones have issued by the swap."""
    keeps_leases: bool = False
    """Whether a new database gets the leases and job records that the live one has at the swap."""
    definition: DatabaseDefinition | None = None
    stamp: str = ""
    """The time in the names under which replaced data is kept."""
    needs_superuser: bool = False
    """Whether only a superuser can load the source. It never counts for an application's database."""
    share: float = 0
    """The share of the rows that a sample has."""
