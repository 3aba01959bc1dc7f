"""The data types of `govcloud recover`: the observed state of a cloud, and the findings and repairs derived from it."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from govcloud.text import Text
from health.probes.application_agent import InstanceReading
from health.status.application_rules import DEPARTMENT_RULES
from health.verdicts import CheckResult
from inventories.components import Component
from inventories.fleet import Host
from playbooks.host.host_report import HostReport
from topology.planning.cluster_state import ClusterState, Tristate

PATRONI_UNIT, ETCD_UNIT, CATCHUP_UNIT = "patroni.service", "etcd.service", "govcloud-catchup.service"
ADVISORY_RULES = DEPARTMENT_RULES | {"S45", "S63", "S64", "S73"}
"""The checks on departments' applications, the backup budget, gaps in the WAL archive and certificate lifetimes."""


@dataclass(frozen=True)
class HostState:
    """The observed state of one host, with the `report` that it gave over SSH.

    If there is no report, `error` says why, and `server` is the Nova status (empty if Nova did not answer).
    `cloud_entry` is the name of its site in clouds.yaml.
    """

    host: Host
    report: HostReport | None
    server: str = ""
    error: str = ""
    server_id: str = ""
    cloud_entry: str = ""

    @property
    def name(self) -> str:
        return self.host.name

    @property
    def is_database(self) -> bool:
        return self.host.runs(Component.PATRONI)

    @property
    def is_off(self) -> bool:
        return self.server in {"SHUTOFF", "DELETED"}

    @property
    def is_kept_down(self) -> bool:
        return bool(self.report and self.report.database and self.report.database.kept_down)


@dataclass(frozen=True)
class ClientImpact:
    """Whether one service works for its clients, according to a test request. `database` is the database it uses."""

    service: str
    kind: str
    served: Tristate
    detail: Text
    database: str = ""

    def document(self) -> dict[str, Any]:
        return {"kind": self.kind, "served": str(self.served), "detail": self.detail._asdict()}


@dataclass(frozen=True)
class CloudState:
    """The observed state of a cloud's hosts, databases and clients, from which `govcloud recover` diagnoses it.

    `checks` are the checks of `status` that do not pass, `fenced` the sites that at least one host blocks,
    `api_errors` the OpenStack API errors by site, and `lag_bytes` how far each replica is behind.
    `instances` has the state of each application instance that answered. `warnings` are those of `status`, such as
    saved commits, which leave the cloud healthy. This machine has no credentials for the `sites_without_api`.
    """

    hosts: tuple[HostState, ...]
    worlds: Mapping[str, ClusterState] = field(default_factory=dict)
    checks: tuple[CheckResult, ...] = ()
    fenced: frozenset[str] = frozenset()
    api_errors: Mapping[str, Text] = field(default_factory=dict)
    clients: tuple[ClientImpact, ...] = ()
    lag_bytes: Mapping[str, int] = field(default_factory=dict)
    instances: Mapping[str, InstanceReading] = field(default_factory=dict)
    warnings: tuple[CheckResult, ...] = ()
    sites_without_api: frozenset[str] = frozenset()

    def list_database_hosts(self, service: str) -> tuple[HostState, ...]:
        return tuple(host for host in self.hosts if host.is_database and host.host.service == service)

    def list_failing_rules(self, host: str) -> set[str]:
        return {check.rule for check in self.checks if check.where == host}


class FailedComponent(StrEnum):
    """The kind of component that a diagnosis reports as failed."""

    HOST = "host"
    SERVICE = "service"
    LINK = "link"
    SITE = "site"
    CERTIFICATE = "certificate"
    DISK = "disk"


class RepairAction(StrEnum):
    """A repair that `recover` performs directly, without a recovery plan."""

    START_SERVER = "start-server"
    START_SERVICE = "start-service"
    RESUME_SERVICE = "resume-service"
    RESTART_SERVICE = "restart-service"
    REBOOT_SERVER = "reboot-server"
    MOVE_PRIMARY = "move-primary"
    RESEED_REPLICA = "reseed-replica"
    REPLACE_ETCD_MEMBER = "replace-etcd-member"


@dataclass(frozen=True)
class Repair:
    """One repair action on one host.

    `unit` is the systemd unit, or empty for an action on the Nova server. `to` is the site to which a primary moves.
    """

    action: RepairAction
    host: str
    unit: str = ""
    to: str = ""

    @property
    def is_start(self) -> bool:
        return self.action in {RepairAction.START_SERVER, RepairAction.START_SERVICE}

    def document(self) -> dict[str, Any]:
        return {"action": str(self.action), "host": self.host, "unit": self.unit or None, "to": self.to or None}


@dataclass(frozen=True)
class RepairFinding:
    """One failed component and its visible cause.

    `repair` is what `govcloud recover` will do about it. A finding without a repair may clear by itself, unless
    `needs_operator` is set. `command` is what an operator can run; TOPOLOGY in it stands for the topology file. `rule`
    is the ID of the `govcloud status` check behind the finding, empty if the cause was seen directly.
    """

    id: str
    component: FailedComponent
    where: str
    cause: Text
    unit: str = ""
    repair: Repair | None = None
    command: str = ""
    needs_operator: bool = False
    rule: str = ""

    @property
    def is_symptom(self) -> bool:
        """Whether this is a failing check or probe for which no cause was found."""
        return self.id in {"check-failed", "clients-not-served"} and not self.needs_operator

    @property
    def is_advisory(self) -> bool:
        """Whether this needs an operator, but neither explains another problem nor keeps it from clearing."""
        return self.needs_operator and (self.rule in ADVISORY_RULES or self.id == "certificate-expiring")

    def document(self) -> dict[str, Any]:
        return {
            "id": self.id,
            "component": str(self.component),
            "where": self.where,
            "unit": self.unit or None,
            "cause": self.cause._asdict(),
            "repair": str(self.repair.action) if self.repair else None,
            "command": self.command or None,
            "needs_operator": self.needs_operator,
            "rule": self.rule or None,
        }
