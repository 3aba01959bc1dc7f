"""The specification of a service kind: its dependencies, ingress rules, failure model and validation checks."""

from dataclasses import dataclass
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, Literal

from govcloud.text import Text
from topology.derived.backup_space import BackupSpace, estimate_backup_space
from topology.derived.cloud_cache import cache_per_cloud
from topology.kind_names import SERVICE_KIND_NAMES
from topology.model.lifetimes import Lifetime

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from topology.diagnostics.review_rule import ReviewRule
    from topology.diagnostics.rules import Problem, TopologyCheck
    from topology.failure_model.failure_state import ServerSlot
    from topology.failure_model.hosts import HostGroup
    from topology.failure_model.services import FailureModel
    from topology.model import Cloud, Service, Tier
    from topology.model.applications import Artifact

ANY = "any"
DEPARTMENT = "department"
TENANTS = "tenants"
MANAGEMENT = "management"
ZONE = "zone"
HOSTS = "hosts:"
SERVICE = "service:"
APPLICATION = "application:"
NAMED_DEPARTMENT = "department:"
NETWORK = "network:"
ANY_DATABASE = "database"
"""Used in place of a kind's name where a database of any engine will do."""


@dataclass(frozen=True)
class ServiceDependency:
    """A service kind's need for a service of another kind, such as an app's need for a database.

    Exactly one such service is required, unless `many` allows several or `optional` allows none.
    """

    kind: str
    reason: Text
    many: bool = False
    optional: bool = False


@dataclass(frozen=True)
class KindIngressRule:
    """An ingress rule that a service kind requires.

    `source` is `any`, `zone` (the server's own), `department`, `tenants` (all tenant zones), `management`,
    `hosts:` for all hosts that govcloud manages, or `service:NAME` for the subnets in which that service has servers.
    Flows also use `application:NAME`, `department:NAME` and `network:CIDR`. With `last_port` the rule opens a range.
    """

    protocol: Literal["tcp", "udp", "icmp"]
    port: int | None
    source: str
    reason: str
    last_port: int | None = None


@dataclass(frozen=True)
class ServiceKindSpec:
    """The specification of one service kind, defined as KIND in its module under topology/kinds.

    `ingress` holds the ingress rules of all its servers; `ingress_of` returns additional rules for one service.
    `ingress_at` returns the rules that a service of any kind needs because the cloud has services of this kind.
    `shape` returns the failure model. Without one, a service survives while any server is left, and `down` is the
    reason given for its outage. Drills measure the kinds with `drilled`. `checks` find errors that prevent deployment;
    `reviews` find risky design choices. `find_refused_changes` finds what a deployed service cannot change to.
    `find_lab_only` finds what a service may use only in a lab. `choose_time_zone` is for a kind whose databases share
    one time zone: it returns the service's, given the one that the service was deployed with, if any.

    `is_database` means that the kind has one primary with replicas, and holds the databases of applications.
    `elects_in_group` means that its servers elect the primary among themselves, without etcd.
    `holds_etcd_lease` means that its primary holds a lease in etcd instead, which the failover agents can move.
    `is_etcd_client` admits its servers to etcd. `has_platform_accounts` gives them the superuser and replication
    passwords. `version_follows_release` means that another Debian release's version cannot open its data.
    `replicates_data` means that `shape` models a live copy of its data at other sites. Without that, a kind with
    `keeps_data` meets no GB/T requirement on replication.

    `keys` are the keys of a service that have an effect only for some kinds. `downloads` returns the files that a
    service's hosts need besides Debian's packages. `name_account` returns the account that owns a database.
    `describe_login` returns the user and URLs for a database's host, port, name and password, unless they are libpq's.
    `internal_ports` are closed to the servers of applications. `estimate_backups` sizes the backups of a volume.
    `lifetime` is that of the downloaded program.
    """

    needs: tuple[ServiceDependency, ...] = ()
    ingress: tuple[KindIngressRule, ...] = ()
    ingress_of: Callable[[Cloud, str], Iterable[KindIngressRule]] = lambda _cloud, _service: ()
    ingress_at: Callable[[Cloud, str], Iterable[KindIngressRule]] = lambda _cloud, _service: ()
    keeps_data: bool = False
    replicates_data: bool = False
    is_database: bool = False
    elects_in_group: bool = False
    holds_etcd_lease: bool = False
    is_etcd_client: bool = False
    has_platform_accounts: bool = False
    runs_data_flows: bool = False
    version_follows_release: bool = False
    drilled: bool = False
    shape: Callable[[Cloud, str], tuple[FailureModel, Mapping[ServerSlot, HostGroup]]] | None = None
    down: Text = Text("none of its servers is left", "没有剩余的服务器")  # noqa: RUF009 - Text is immutable
    checks: tuple[TopologyCheck, ...] = ()
    reviews: tuple[ReviewRule, ...] = ()
    find_refused_changes: Callable[[str, Service, Service], Iterable[Problem]] = lambda _name, _old, _new: ()
    choose_time_zone: Callable[[Cloud, str, str | None], str] | None = None
    keys: tuple[str, ...] = ()
    find_lab_only: Callable[[Cloud, str], Iterable[Problem]] = lambda _cloud, _service: ()
    downloads: Callable[[Cloud, str], Iterable[Artifact]] = lambda _cloud, _service: ()
    lifetime: Lifetime | None = None
    name_account: Callable[[str], str] = str
    database_port: int = 0
    count_pooler_clients: Callable[[Service], int] = lambda _service: 0
    internal_ports: tuple[int, ...] = ()
    backs_up_over_s3: bool = False
    estimate_backups: Callable[[int, Tier | None], BackupSpace] = estimate_backup_space
    describe_login: Callable[[Mapping[str, Any]], dict[str, Any]] | None = None


def list_ingress_rules(cloud: Cloud, service: str) -> tuple[KindIngressRule, ...]:
    """Return a service's ingress rules: those of its own kind, and those needed by services that connect to it."""
    kind = get_kind_spec(cloud.services[service].kind)
    others = (rule for name in SERVICE_KIND_NAMES for rule in get_kind_spec(name).ingress_at(cloud, service))
    return (*kind.ingress, *kind.ingress_of(cloud, service), *others)


def is_database(service: Service) -> bool:
    return get_kind_spec(service.kind).is_database


@cache_per_cloud
def list_databases(cloud: Cloud) -> dict[str, Service]:
    """Return the database services of every engine, in the order of the file."""
    return {name: service for name, service in cloud.services.items() if is_database(service)}


def select_capable_services(cloud: Cloud, is_capable: Callable[[ServiceKindSpec], bool]) -> dict[str, Service]:
    """Return the services whose kind has a capability, in the order of the file."""
    kinds = {name for name in SERVICE_KIND_NAMES if is_capable(get_kind_spec(name))}
    return {name: service for name, service in cloud.services.items() if service.kind in kinds}


@cache_per_cloud
def list_leased_databases(cloud: Cloud) -> dict[str, Service]:
    """Return the database services whose primary holds a lease in etcd."""
    return select_capable_services(cloud, lambda kind: kind.holds_etcd_lease)


def matches_kind(service: Service, kind: str) -> bool:
    return is_database(service) if kind == ANY_DATABASE else service.kind == kind


def select_services(cloud: Cloud, kind: str) -> Mapping[str, Service]:
    """Return the services of a kind, or the database services if `kind` is ANY_DATABASE."""
    return list_databases(cloud) if kind == ANY_DATABASE else cloud.of_kind(kind)


def suggest_adding_service(kind: str) -> Text:
    """Return the advice for a topology that has no service of a kind. It names kinds that a file can declare."""
    kinds = [name for name in SERVICE_KIND_NAMES if get_kind_spec(name).is_database] if kind == ANY_DATABASE else [kind]
    return Text(
        f"add a service of kind {' or '.join(kinds)} to the topology", f"请在拓扑中添加 {' 或 '.join(kinds)} 类型的服务"
    )


@cache
def get_kind_spec(name: str) -> ServiceKindSpec:
    """Return the specification of a service kind, from its module in topology.kinds."""
    # Imported by name, because the kinds import the code that calls this. mypy checks each KIND where it is built.
    found: ServiceKindSpec = import_module(f"topology.kinds.{name.replace('-', '_')}").KIND
    return found
