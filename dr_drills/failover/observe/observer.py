"""Polls the state of a cloud's database services and combines it with the evidence from plan steps."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from dr_drills.failover.hosts.borders import Borders
from dr_drills.failover.hosts.impatient import Impatient
from dr_drills.failover.observe.evidence import Evidence
from dr_drills.failover.observe.keys import StoreKeys, read_everywhere
from dr_drills.failover.observe.nodes import Written, written
from dr_drills.failover.observe.services import Cluster, databases
from dr_drills.failover.observe.world import Sight, unfenceable, worlds
from govcloud.parallel import Unknown, ask
from health.probes.etcd import read_etcd
from health.probes.exporter import read_host
from health.probes.fleet import Fleet
from health.probes.patroni import read_patroni
from health.probes.proxy import read_proxy
from health.probes.trust import Keys
from health.probes.web import Web
from health.status.readings import Readings, read_all
from topology.planning.world import World

PARTS = frozenset({"patroni_scope", "etcd_cluster", "haproxy_clusters"})
"""Only hosts with one of these inventory variables affect a database's state, so only they are polled."""
READERS = (read_patroni, read_etcd, read_proxy, read_host)
LOOK_SECONDS = 1.5
"""Timeout for one poll. Only the first poll waits this long for an unreachable site."""
SHARE = 0.9
"""The fraction of the poll timeout that one call gets, so that it fails with its own error before the poll ends."""
SPARE = 1.0
RECENT_S = 0.3


class Observer:
    """Polls the database clusters. `evidence`, by service, is shared with the actions; `seconds` limits one poll."""

    def __init__(
        self,
        fleet: Fleet,
        keys: Keys,
        borders: Borders | None = None,
        evidence: dict[str, Evidence] | None = None,
        seconds: float = LOOK_SECONDS,
    ) -> None:
        self.fleet = Fleet(tuple(place for place in fleet.places if PARTS & set(place.own)))
        self.databases = databases(self.fleet)
        self.borders, self.seconds = borders, seconds
        self.evidence = {} if evidence is None else evidence
        self._web = Web(keys, seconds * SHARE)
        self.is_missed: Callable[[str], bool] = lambda _: False
        """Returns whether all site observers find a site unreachable; its hosts are then not waited for."""
        self._sites = {name: place.site for place in self.fleet.places for name in (place.host, place.address)}
        # A host that responded last time gets the full timeout, so that a busy primary is not taken for unreachable.
        self._hosts, self._stores, self._members = (Impatient(seconds, self._is_gone) for _ in range(3))
        self._database_hosts = {place.host for place in self.fleet.running("patroni_scope")}
        self._serving: set[str] = set()
        self._before: dict[str, Written] = {}
        self._last: dict[str, World] = {}
        self._looked_s = -RECENT_S
        self._silent: tuple[Cluster, ...] = ()
        """Clusters whose etcd did not respond in the last poll; their members are also read without a quorum."""

    def look(self) -> dict[str, World]:
        """Poll and return the current state of each database service, within about `seconds`."""
        self._last = self._judged(self._told())
        self._looked_s = time.monotonic()
        return self._last

    def recent(self) -> dict[str, World]:
        """Return the last poll's result if it is fresh, as it is between consecutive steps; otherwise poll again."""
        return self._last if time.monotonic() < self._looked_s + RECENT_S else self.look()

    def world(self, service: str) -> World:
        """Poll and return the current state of one service."""
        return self.look()[service]

    def _is_gone(self, question: tuple[Any, Any]) -> bool:
        """Return whether a call's target, a host name or an address, is at a site that is known to be unreachable."""
        asked = question[1] if isinstance(question[1], str) else question[1][0]
        return asked in self._sites and self.is_missed(self._sites[asked])

    def _ask_hosts(self, questions: Mapping[Any, Callable[[], Any]], seconds: float) -> dict[Any, Any]:
        """Poll hosts, reading node metrics only where no service responded: they are costly and only show liveness."""
        wanted = {key: one for key, one in questions.items() if key[0] is not read_host or key[1] not in self._serving}
        told = self._hosts(wanted, seconds)
        self._serving = {
            key[1] for key, said in told.items() if self._shows_host(*key) and not isinstance(said, Unknown)
        }
        return told

    def _shows_host(self, reader: object, host: str) -> bool:
        """Return whether a response makes node metrics unnecessary.

        On a database host only Patroni's does, because a power-off proof is checked against Patroni and the metrics.
        """
        return reader is read_patroni if host in self._database_hosts else reader is not read_host

    def _told(self) -> Mapping[str, Any]:
        clusters = tuple(cluster for database in self.databases.values() for cluster in database.clusters)
        questions: dict[str, Callable[[], Any]] = {
            "readings": partial(read_all, self.fleet, self._web, self.seconds, self._ask_hosts, READERS),
            "keys": partial(read_everywhere, self._web, clusters, self.seconds, self._stores, self._trusted()),
        }
        if self._silent:
            asked = partial(read_everywhere, self._web, self._silent, self.seconds, self._members)
            questions["records"] = partial(asked, alone=True)
        if self.borders:
            questions["fences"] = self.borders.fenced
        return ask(questions, self.seconds + SPARE)

    def _trusted(self) -> frozenset[str]:
        """Return the addresses of etcd members forced into a new cluster. Only that cluster is trusted."""
        forced = {name: evidence.forced for name, evidence in self.evidence.items()}
        return frozenset(
            str(place.own["etcd_address"])
            for name, database in self.databases.items()
            for place in database.city.members
            if place.site == forced.get(name)
        )

    def _judged(self, told: Mapping[str, Any]) -> dict[str, World]:
        readings = told["readings"] if isinstance(told["readings"], Readings) else Readings()
        keys = {} if isinstance(told["keys"], Unknown) else told["keys"]
        records = told.get("records", {})
        records = {} if isinstance(records, Unknown) else records
        self._silent = tuple(
            database.city
            for database in self.databases.values()
            if not isinstance(keys.get(database.city.scope), StoreKeys)
        )
        fences = told["fences"] if self.borders else unfenceable(self.fleet)
        fences = None if isinstance(fences, Unknown) else fences
        found = worlds(self.fleet, Sight(readings, keys, fences, dict(self.evidence), self._before, records))
        self._before = {name: written(database, readings.of(read_patroni)) for name, database in self.databases.items()}
        return found
