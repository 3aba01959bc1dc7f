"""Makes every commit of a strict database wait for a second site: the other active site, or else the DR site.

Patroni's own strict mode accepts any replication connection, even a data flow on the same host, and records nothing
about a standby cluster. patroni_guard.py installs this in its place.

Once only the DR standby can confirm commits, the primary writes a PartnerRecord to the catalog. WAL is ordered, so a DR
standby that has replayed the record has every acknowledged write. That standby cannot know whether the active sites are
lost or only out of its reach, so the primary stops waiting for it only after it has replayed the record's withdrawal.

The record proves nothing on a server that was restarted after its last transaction, or after an approved takeover or
`recover --alone`. Those two set `second_site_waived` in Patroni's settings, and the primary removes it when its standby
is back. `recover` knows of them from the journals on its machine, and the failback corrects the incident report if it
finds the setting at the active sites.
"""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

from patroni import global_config
from patroni.collections import CaseInsensitiveSet
from patroni.postgresql.config import ConfigHandler
from patroni.postgresql.sync import parse_sync_standby_names, quote_standby_name
from patroni.psycopg import quote_literal

from playbooks.host.database.patroni_leadership import READ_PARTNER, WAIVER, WRITE_PARTNER

STANDBY_NAMES = "synchronous_standby_names"
SENDERS = """SELECT application_name, slot_name, state = 'streaming', sync_priority > 0, replay_lsn - '0/0'
FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid AND slot_type = 'physical'"""
CONFIRM_SECONDS = 1.0
"""How long one cycle waits for a reload or for the DR standby. The same loop renews the leader lease."""
logger = logging.getLogger("patroni.guard")


@dataclass(frozen=True)
class PartnerRecord:
    """The statement, kept in the replicated catalog, that commits wait for the DR standby `member`.

    `slot` identifies its site. A standby that has replayed `is_complete` has every acknowledged write.
    """

    member: str
    slot: str
    is_complete: bool


@dataclass(frozen=True)
class WalSender:
    member: str
    slot: str
    is_streaming: bool
    may_confirm: bool
    replayed: int | None


def format_standby_names(picked: Collection[str], other_site: Sequence[str], other_cluster: Sequence[str]) -> str:
    """Return a `synchronous_standby_names` that needs all of Patroni's `picked` standbys, and one at another site."""
    names, count = sorted(picked), len(picked)
    if not any(name in picked for name in other_site):
        # PostgreSQL cannot ask for all of one list and any of another, so there is a choice only if none is picked.
        partners = other_cluster if other_cluster and not picked else [*other_cluster, *other_site][:1]
        names, count = [*names, *partners], count + 1
    quoted = ",".join(map(quote_standby_name, names))
    return quoted if len(names) == 1 else f"{count} ({quoted})"


class SecondSiteGuard:
    """Wraps the choice of synchronous standbys and the failsafe check of `ha`, Patroni's high-availability loop."""

    def __init__(self, ha: Any) -> None:
        self._ha, self._postgresql = ha, ha.state_handler
        self._record: PartnerRecord | None = None
        self._withdrawn_at: int | None = None
        self._picked: Collection[str] | None = None
        config, handler = self._postgresql.config, self._postgresql.sync_handler
        self._set_names, config.set_synchronous_standby_names = config.set_synchronous_standby_names, self.set_names
        self._find_standbys, handler.current_state = handler.current_state, self.find_standbys
        self._process, ha.process_sync_replication = ha.process_sync_replication, self.process
        self._check_failsafe, ha.check_failsafe_topology = ha.check_failsafe_topology, self.check_failsafe
        self._prepare, ha.process_sync_replication_prepromote = ha.process_sync_replication_prepromote, self.prepare
        self._follow, ha.enforce_follow_remote_member = ha.enforce_follow_remote_member, self.follow

    @property
    def _other_site(self) -> list[str]:
        """The members of this Patroni cluster at the other active site."""
        return list(self._ha.patroni.config.get("govcloud", {}).get("other_site", ()))

    @property
    def _other_cluster(self) -> list[str]:
        """The members at the DR sites; for a node there, those at the active sites."""
        return list(self._ha.patroni.config.get("govcloud", {}).get("other_cluster", ()))

    @property
    def _is_strict(self) -> bool:
        return bool(global_config.is_synchronous_mode_strict and (self._other_site or self._other_cluster))

    def set_names(self, value: str | None) -> Any:
        """Add a standby at a second site to those that Patroni picked. It has already updated the `sync` key."""
        if not self._is_strict:
            return self._set_names(value)
        wanted = parse_sync_standby_names(value or "")
        self._picked = () if wanted.has_star else wanted.members
        if global_config.check_mode(WAIVER):
            return self._set_names(value if self._picked else None)
        partners = [self._record.member] if self._record else self._other_cluster
        return self._set_names(format_standby_names(self._picked, self._other_site, partners))

    def find_standbys(self, cluster: Any) -> Any:
        """Hide the other active site from Patroni while the DR standby may believe that it has every write."""
        state = self._find_standbys(cluster)
        hidden = CaseInsensitiveSet(self._other_site if self._record else ())
        return state._replace(active=state.active - hidden, sync_confirmed=state.sync_confirmed - hidden)

    def prepare(self) -> Any:
        """Keep the promise of an earlier primary from the first commit on."""
        self._record = self._read_record() if self._is_strict else None
        return self._prepare()

    def process(self) -> None:
        """Let Patroni choose the synchronous standbys of this primary, and update the record to match."""
        if not self._postgresql.is_primary():
            self._process()
            return
        is_waived = global_config.check_mode(WAIVER)
        self._record, self._picked = self._read_record(), None
        has_standby = bool(self._is_strict and self._other_site) and any(
            name in self._other_site for name in self._find_standbys(self._ha.cluster).active
        )
        if self._record and (is_waived or not self._is_strict):
            self._write_record(None)
        if self._record and has_standby:
            self._release_partner(self._record)
        if is_waived and has_standby:
            self._end_waiver()
        self._process()
        if not self._is_strict or is_waived:
            return
        if self._picked is None and not self._postgresql.synchronous_standby_names():
            self.set_names(None)  # Patroni sees nothing to change if it had no standby when the tier became strict.
        if self._other_site and not has_standby and self._picked is not None:
            self._record_partner(self._picked)

    def follow(self, message: str) -> Any:
        """End the waiver of a cluster that has become a standby again, so that a planned promotion has none."""
        if global_config.check_mode(WAIVER):
            self._end_waiver()
        return self._follow(message)

    def check_failsafe(self) -> bool:
        """Let a primary continue without etcd only if the other active site confirms it.

        Patroni asks only the nodes that were members when etcd last answered, and passes if there are none.
        """
        members = self._ha.dcs.failsafe or {}
        is_alone = self._other_site and not any(name in members for name in self._other_site)
        return not is_alone and bool(self._check_failsafe())

    def _record_partner(self, picked: Collection[str]) -> None:
        """Tell the DR standby that it has every acknowledged write, once no other site can confirm a commit.

        It replays the record only after all earlier WAL, and each later commit waits for it.
        """
        senders = (one for one in self._list_senders() if one.is_streaming and one.member in self._other_cluster)
        # Another DR site cannot take over, because the first one would continue to believe its record.
        sender = next((one for one in senders if not self._record or one.slot == self._record.slot), None)
        if not sender or self._record == (record := PartnerRecord(sender.member, sender.slot, is_complete=True)):
            return
        self._set_names(format_standby_names(picked, self._other_site, [record.member]))
        expected = {record.member, *picked}
        if _wait_for(lambda: {one.member for one in self._list_senders() if one.may_confirm} == expected):
            self._write_record(record)
            logger.warning("Commits wait for %s, because the other active site has no standby.", record.member)

    def _release_partner(self, record: PartnerRecord) -> None:
        """Remove the record, but only after the DR standby has replayed its withdrawal.

        A standby that is cut off cannot tell the loss of the active sites from their continuing without it.
        """
        if record.is_complete:
            self._write_record(replace(record, is_complete=False))
        position = self._withdrawn_at or self._postgresql.query("SELECT pg_current_wal_flush_lsn() - '0/0'")[0][0]
        self._withdrawn_at = position

        def has_replayed() -> bool:
            return any(one.slot == record.slot and (one.replayed or 0) >= position for one in self._list_senders())

        if _wait_for(has_replayed):
            self._write_record(None)
        else:
            logger.warning("Commits still wait for %s, which must learn that the standby is back.", record.member)

    def _end_waiver(self) -> None:
        config = self._ha.cluster.config
        settings = {key: value for key, value in config.data.items() if key != WAIVER}
        self._ha.dcs.set_config_value(json.dumps(settings, separators=(",", ":")), config.version)

    def _list_senders(self) -> list[WalSender]:
        return [WalSender(*row) for row in self._postgresql.query(SENDERS)]

    def _read_record(self) -> PartnerRecord | None:
        """Return the record, unless its standby has been removed from the topology."""
        records = (PartnerRecord(**json.loads(text)) for (text,) in self._postgresql.query(READ_PARTNER))
        return next((record for record in records if record.member in self._other_cluster), None)

    def _write_record(self, record: PartnerRecord | None) -> None:
        value = quote_literal(json.dumps(asdict(record))) if record else "DEFAULT"
        self._postgresql.query(WRITE_PARTNER.format(value))
        self._record, self._withdrawn_at = record, None


def _wait_for(is_done: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + CONFIRM_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True


def keep_standby_names() -> None:
    """Make Patroni keep the `synchronous_standby_names` of a strict database when it loads its configuration.

    It would drop the value in a DR cluster, and replace a missing one with `*`. It first does that while it starts.
    """
    get_parameters = ConfigHandler.get_server_parameters

    def get_with_standby_names(handler: Any, settings: dict[str, Any]) -> Any:
        parameters = get_parameters(handler, settings)
        if global_config.is_synchronous_mode_strict:
            parameters.pop(STANDBY_NAMES, None)
            if names := handler._server_parameters.get(STANDBY_NAMES):  # noqa: SLF001 - no public access
                parameters[STANDBY_NAMES] = names
        return parameters

    ConfigHandler.get_server_parameters = get_with_standby_names
