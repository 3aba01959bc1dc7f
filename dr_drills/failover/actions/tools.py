"""What plan actions work with: the database service, access to its hosts and fences, and the evidence so far."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from dr_drills.failover.hosts.borders import Borders
from dr_drills.failover.observe.evidence import Evidence, Proof
from dr_drills.failover.observe.services import Cluster, Database, databases
from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.probes.fleet import Fleet, Place
from health.probes.trust import Keys
from health.probes.web import Web

CALL_SECONDS = 5.0


class Hosts(Protocol):
    """Runs commands on hosts as root, each with a timeout."""

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if the login fails, OutsideFailed if the command fails."""


class Power(Protocol):
    """Controls the power of hosts through their cloud's API. Every call raises OutsideFailed if the API is down."""

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off."""

    def shut_off(self, host: str) -> bool:
        """Shut a host's server off, and return whether it is."""

    def start(self, host: str) -> None:
        """Start a host's server unless it is already running."""


@dataclass
class Tools:
    """Everything that plan actions need to operate on one database service.

    `attestations` holds the power-off attestations by site. `evidence`, by service, is shared with the observer.
    `show` prints the progress of a long step.
    """

    fleet: Fleet
    database: Database
    keys: Keys
    borders: Borders | None = None
    hosts: Hosts | None = None
    power: Power | None = None
    vouched: Mapping[str, Proof] = field(default_factory=dict)
    evidence: dict[str, Evidence] = field(default_factory=dict)
    show: Callable[[Text], None] = lambda _: None

    @classmethod
    def of(cls, fleet: Fleet, service: str, keys: Keys) -> Tools:
        """Return the tools for one database service. Raises InputInvalid if there is no such service."""
        found = databases(fleet)
        if service not in found:
            names = ", ".join(found) or "-"
            raise InputInvalid(
                Text(f"not a database service; choose one of: {names}", f"不是数据库服务；可选：{names}"),
                code="database-service-unknown",
                where=service,
            )
        return cls(fleet, found[service], keys)

    @property
    def proven(self) -> Evidence:
        return self.evidence.get(self.database.name, Evidence())

    def note(self, evidence: Evidence) -> None:
        """Replace the evidence recorded for the service."""
        self.evidence[self.database.name] = evidence

    def web(self, seconds: float) -> Web:
        """Return an HTTPS client whose calls time out after `seconds`."""
        return Web(self.keys, seconds)

    def cluster_at(self, site: str) -> Cluster:
        """Return the cluster that a site's servers belong to."""
        if self.database.dr and site == self.database.dr_site:
            return self.database.dr
        return self.database.city

    @property
    def apps(self) -> tuple[Place, ...]:
        """The application hosts that use this database service."""
        names = {row["name"] for place in self.database.places for row in place.own["patroni_databases"]}
        return tuple(place for place in self.fleet.running("app_database") if place.own["app_database"] in names)
