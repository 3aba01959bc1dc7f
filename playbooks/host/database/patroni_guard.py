"""Runs Patroni with the rules of patroni_leadership.py, and leaves the evidence that patroni_discard.py needs.

Patroni has no hook for taking the leader key: `pre_promote` does not run on a primary that resumes after a hang. This
program therefore wraps its etcd requests. test_patroni_guard.py checks that with the locked version.
"""

from __future__ import annotations

import base64
import json
import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from patroni import __main__ as patroni_main
from patroni import psycopg
from patroni.postgresql.connection import get_connection_cursor

from playbooks.host.database.patroni_discard import save_before_reseed
from playbooks.host.database.patroni_leadership import LeaderCandidate, Message, Promotion, get_written_key
from playbooks.host.database.patroni_partner import SecondSiteGuard, keep_standby_names
from playbooks.host.database.patroni_rest import Refused
from playbooks.host.database.patroni_revert import RevertWatch
from playbooks.host.database.patroni_upstream import UpstreamWatch, fetch_wal_tail
from playbooks.host.database.patroni_wal import ALONE_FOLDER, LOSSLESS_FOLDER
from playbooks.host.files import set_marker

SKIPPED_TIMELINE = "# Another server may have used this timeline.\n"
FLUSH_WAIT_S = 1
"""The loop that sets the markers also renews the leader lease, so it cannot wait for a stalled volume."""
logger = logging.getLogger("patroni.guard")


class LeaderGuard:
    """Wraps the etcd client, promotion, rewind and re-creation of `ha`, which is Patroni's high-availability loop."""

    def __init__(self, ha: Any) -> None:
        self._ha, self._client, self._prefix = ha, ha.dcs._client, ha.dcs.client_path("")  # noqa: SLF001 - no public access
        self._data = Path(ha.state_handler.data_dir)
        self._may_have_skipped_timelines = True
        self._call_rpc, self._client.call_rpc = self._client.call_rpc, self.call_rpc
        self._run_cycle, ha.run_cycle = ha.run_cycle, self.run_cycle
        self._prepare_promotion = ha.process_sync_replication_prepromote
        ha.process_sync_replication_prepromote = self.prepare_promotion
        self._reinitialize, ha._do_reinitialize = ha._do_reinitialize, self.reinitialize  # noqa: SLF001 - as above
        self._rewind, ha._rewind.pg_rewind = ha._rewind.pg_rewind, self.rewind  # noqa: SLF001 - as above
        self._watch = RevertWatch(ha, self._read_candidate)

    def call_rpc(self, method: str, fields: Message, retry: Any = None) -> Any:
        """Send an etcd request. A write to a key that decides who leads is sent as a guarded transaction."""
        transaction = {"/kv/txn": fields, "/kv/put": {"compare": [], "success": [{"request_put": fields}]}}.get(method)
        key = transaction and get_written_key(transaction, self._prefix)
        if not transaction or key not in {"leader", "sync", "promotion", "history", "status"}:
            return self._call_rpc(method, fields, retry)
        guarded, refusal = self._read_candidate().guard_transaction(transaction)
        response = self._call_rpc("/kv/txn", guarded, retry)
        if not response.get("succeeded"):
            if refusal:
                logger.warning("This node may not be the primary: %s. Run `govcloud recover`.", refusal)
            return response if method == "/kv/txn" else {}
        if key == "sync" and self._ha.state_handler.role == "primary":
            put = transaction["success"][0].get("request_put")
            has_standby = put and json.loads(base64.b64decode(put["value"])).get("sync_standby")
            _set_marker(self._data.parent / ALONE_FOLDER / str(self._find_newest_timeline()), exists=not has_standby)
        return response

    def prepare_promotion(self) -> bool:
        """Record the promotion in etcd and in the data directory; return whether Patroni may promote now."""
        promotion = self._ha.dcs.handle_etcd_exceptions(lambda dcs: dcs.retry(self._record_promotion))
        if not (promotion and self._prepare_promotion()):
            return False
        fetch_wal_tail(self._ha)
        _set_marker(self._data / LOSSLESS_FOLDER / str(promotion.timeline), exists=promotion.lossless)
        # PostgreSQL takes the first number that has no history file.
        for timeline in range(self._find_newest_timeline() + 1, promotion.timeline):
            self._may_have_skipped_timelines = True
            (self._data / f"pg_wal/{timeline:08X}.history").write_text(SKIPPED_TIMELINE)
        return True

    def run_cycle(self) -> Any:
        """Run one cycle of Patroni, after removing the history files of a promotion that did not complete.

        A standby would take the last of them for the timeline to follow, and refuse to start.
        """
        if self._may_have_skipped_timelines and not (self._ha.is_leader() and self._ha.state_handler.is_running()):
            with suppress(OSError):  # Patroni handles a data directory that cannot be read.
                newest = self._find_newest_timeline()
                for file in self._data.glob("pg_wal/*.history"):
                    if int(file.stem, 16) > newest:
                        file.unlink()
                self._may_have_skipped_timelines = False
        return self._run_cycle()

    def reinitialize(self, cluster: Any, *arguments: Any) -> Any:
        """Let `patronictl reinit` delete the data directory once the commits that the primary lacks are saved."""
        ha, postgresql = self._ha, self._ha.state_handler
        if (self._data / "global/pg_control").exists():
            source = ha.get_remote_member() if ha.is_standby_cluster() else cluster.leader
            login = ha._rewind._conn_kwargs(source, postgresql.config.rewind_credentials)  # noqa: SLF001 - no public access
            postgresql.stop(checkpoint=False)
            try:
                save_before_reseed(partial(_query_server, login))
            except Refused as why:
                logger.warning("This node was not re-created: %s. Fix that, or move %s aside.", why, self._data)
                return False
        return self._copy_data(self._reinitialize, cluster, *arguments)

    def rewind(self, login: dict[str, Any]) -> Any:
        return self._copy_data(self._rewind, login)

    def _copy_data(self, copy: Callable[..., Any], *arguments: Any) -> Any:
        """Copy data from another server, and make Patroni write `patroni.dynamic.json` again in its next cycle.

        The copy brings the source's file, and Patroni refills an empty etcd from it. With the settings of the active
        sites, a DR standby would promote itself, so the boot guard would not let it start.
        """
        try:
            return copy(*arguments)
        finally:
            self._ha.patroni.config._cache_needs_saving = True  # noqa: SLF001 - no public access

    def _record_promotion(self, retry: Any) -> Promotion | None:
        promotion = self._read_candidate().plan_promotion(self._find_newest_timeline())
        is_written = self._client.put(f"{self._prefix}promotion", json.dumps(vars(promotion)), retry=retry)
        return promotion if is_written else None

    def _read_candidate(self) -> LeaderCandidate:
        rows, postgresql = self._client.get_cluster(self._prefix), self._ha.state_handler
        keys = {row["key"].removeprefix(self._prefix): (row["value"], int(row["mod_revision"])) for row in rows}
        findings = self._watch.reason, self._watch.has_caught_up
        return LeaderCandidate(
            postgresql.name, self._prefix, keys, postgresql.role, postgresql.get_replica_timeline, *findings
        )

    def _find_newest_timeline(self) -> int:
        files = sorted(self._data.glob("pg_wal/*.history"), reverse=True)
        return next((int(file.stem, 16) for file in files if file.read_text() not in {SKIPPED_TIMELINE, ""}), 1)


class SettingsRetry:
    """Repeats a failed write of postgresql.conf, and lets `ha` promote only after it has succeeded.

    Patroni replaces the file with a new one, which a full volume refuses, and then treats the settings as applied. A
    standby would keep following the old primary, or be promoted with commits that wait for no other server.
    """

    def __init__(self, ha: Any) -> None:
        self._postgresql, config = ha.state_handler, ha.state_handler.config
        self._has_failed = False
        self._write, config.write_postgresql_conf = config.write_postgresql_conf, self.write
        self._process, ha.process_healthy_cluster = ha.process_healthy_cluster, self.process
        self._prepare, ha.process_sync_replication_prepromote = ha.process_sync_replication_prepromote, self.prepare

    def write(self, *arguments: Any) -> None:
        try:
            self._write(*arguments)
        except OSError:
            self._has_failed = True
            raise
        self._has_failed = False

    def process(self) -> Any:
        self._retry()
        return self._process()

    def prepare(self) -> bool:
        return bool(self._prepare()) and self._retry()

    def _retry(self) -> bool:
        """Return whether postgresql.conf has Patroni's settings."""
        if self._has_failed:
            try:
                self.write()
            except OSError as error:
                logger.warning("Cannot write postgresql.conf: %s. Free some space on the data volume.", error)
                return False
            self._postgresql.reload()
        return True


def _query_server(login: dict[str, Any], text: str) -> str:
    """Run SQL and return the rows as psql prints them. Raises Refused."""
    try:
        with get_connection_cursor(**login) as cursor:
            cursor.execute(text.encode())
            return "\n".join("|".join("" if one is None else str(one) for one in row) for row in cursor)
    except psycopg.Error as error:
        raise Refused(f"cannot read the primary's timeline history: {error}") from error


def _set_marker(path: Path, *, exists: bool) -> None:
    try:
        set_marker(path, exists=exists, wait_s=FLUSH_WAIT_S)
    except OSError as error:  # A full volume must not prevent a failover.
        logger.warning("Cannot update %s: %s", path, error)


def main() -> None:
    initialize = patroni_main.Patroni.__init__

    def initialize_with_guard(daemon: Any, *arguments: Any) -> None:
        initialize(daemon, *arguments)
        SecondSiteGuard(daemon.ha)
        UpstreamWatch(daemon.ha)
        SettingsRetry(daemon.ha)
        LeaderGuard(daemon.ha)

    keep_standby_names()
    patroni_main.Patroni.__init__ = initialize_with_guard
    patroni_main.main()


if __name__ == "__main__":
    main()
