"""What a restore needs from each kind of service, and the modules that provide it."""

from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from typing import Protocol

from govcloud.parallel import Unknown
from govcloud.text import Text
from operations.restore import mysql, postgresql, postgresql_dumps, postgresql_rebuild, redis
from operations.restore.dump_files import DumpOptions
from operations.restore.report import RestoreReport
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.service import RestoreService
from playbooks.host.backup.restore_types import BaseBackup
from topology.derived.applications import ResolvedNeed


class RestoreEngine(Protocol):
    """The module that restores one kind of database."""

    SHARES_SCRATCH: bool
    """Whether one temporary server holds several databases. If not, `compare_databases` gets at most one name."""

    def list_backups(self, service: RestoreService, /) -> dict[str, list[BaseBackup] | Unknown]: ...

    def compare_databases(
        self,
        service: RestoreService,
        names: Sequence[str],
        request: RestoreRequest,
        report: RestoreReport,
        stack: ExitStack,
    ) -> ComparedDatabase:
        """Restore into a temporary server that lasts as long as `stack`, and record the comparison and the plan."""

    def rehearse_databases(self, service: RestoreService, report: RestoreReport) -> None:
        """Checksum the live databases, restore that state from the backups, and record the comparisons."""


class DumpLoader(Protocol):
    """The module that loads a department's dump into one kind of database."""

    DUMP_FINDINGS: dict[str, Text]

    def compare_dump(
        self,
        service: RestoreService,
        database: str,
        dump: Iterable[bytes],
        report: RestoreReport,
        stack: ExitStack,
        options: DumpOptions = ...,
        /,
    ) -> tuple[ComparedDatabase, dict[str, list[str]]]:
        """Try a dump apart from the live data. Return the plan, and the objects under each of DUMP_FINDINGS."""


class CacheFlusher(Protocol):
    """The module that empties one kind of cache after a restore."""

    def flush_cache(self, service: RestoreService, need: ResolvedNeed) -> None: ...


RESTORE_ENGINES: dict[str, RestoreEngine] = {"mysql": mysql, "postgresql": postgresql}
DUMP_LOADERS: dict[str, DumpLoader] = {"mysql": mysql, "postgresql": postgresql_dumps}
DUMP_SIGNATURES = {
    "mysql": r"^-- (?:MySQL|MariaDB|phpMyAdmin SQL) [dD]ump|^/\*M?!\d{5}|^ Source Server Type +: (?:MySQL|MariaDB)"
    r"|^(?i:(?:CREATE|DROP) TABLE [a-z ]*`|\) *ENGINE *=)",
    "postgresql": r"\APGDMP|^-- PostgreSQL database (?:cluster )?dump|^ Source Server Type +: PostgreSQL",
}
"""The lines by which each engine's dumps are recognised."""
CACHE_FLUSHERS: dict[str, CacheFlusher] = {"redis": redis}

# After the loss of all volumes, a database either has a procedure of its own, or names the time for a normal restore.
CLUSTER_REBUILDERS = {"postgresql": postgresql_rebuild.rebuild_cluster}
REBUILD_TIME_FINDERS = {"mysql": mysql.find_rebuild_time}
REBUILD_FINISHERS = {"mysql": mysql.finish_rebuild}
