"""The departments' applications and their dependencies, with the cloud-wide names derived for them."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Literal

from govcloud.text import Text
from topology.derived.hostnames import service_domain
from topology.derived.service_kind import ANY_DATABASE
from topology.model import Cloud
from topology.model.applications import Application, Need
from topology.model.renames import CurrentNames

NeedKind = Literal["database", "bucket", "folder", "cache", "secret", "application"]
NEED_KINDS: tuple[NeedKind, ...] = ("database", "bucket", "folder", "cache", "secret", "application")
SERVICE_KIND_BY_NEED_KEY = {
    "database": ANY_DATABASE,
    "bucket": "object-store",
    "store": "object-store",
    "cache": "redis",
}
RESERVED_NAMES = frozenset(
    {
        *("postgres", "replicator", "rewinder", "public", "none", "template0", "template1"),
        *("all", "replication", "samerole", "sameuser"),
        *("backups", "restapi", "rewind", "superuser"),
    }
)
"""Names that are reserved by PostgreSQL, by pg_hba.conf, or by the cloud's own secrets."""
STORAGE_NAME_LIMIT = 63
"""PostgreSQL truncates longer names."""

AGENT_CONNECTIONS = 2
"""The connections that the agent on each host of a managed application may open, in addition to the program's."""

FIRST_LOCAL_PORTS = {"database": 15432, "cache": 16379, "store": 18080, "application": 18443}
"""The first port of the HAProxy on an application's host for each kind of upstream."""
HTTPS_PORT = 443
HEALTH_PORT = 7080
"""The port on which the agent of a managed application answers `GET /health`."""
PROBE_DATABASE = "govcloud_probe"
"""The database and role of the built-in SQL probe."""


@dataclass(frozen=True)
class ResolvedNeed:
    """One entry under an application's `needs`: a database, bucket, folder, secret or other application.

    `key` is the entry's name in the topology, in templates and in probes.
    """

    application: str
    key: str
    spec: Need

    @property
    def kind(self) -> NeedKind | None:
        """The kind of resource, such as `database` or `bucket`; None if the entry has none (a validation error)."""
        return next((kind for kind in NEED_KINDS if getattr(self.spec, kind)), None)

    @property
    def service(self) -> str | None:
        """The name of the database or object store service that provides this resource."""
        return self.spec.service

    @property
    def provider(self) -> str | None:
        """The name of the service that the application logs in to. Unlike `service`, it can be that of a cache."""
        return self.spec.provider

    @property
    def storage_name(self) -> str:
        """The name of the PostgreSQL database and its owner role, or of the S3 account, created for this dependency.

        It defaults to DEPARTMENT_APPLICATION_KEY. A name that is too long for PostgreSQL is cut and ends with a hash.
        """
        name = self.spec.name or f"{self.application}_{self.key}".replace("-", "_")
        if len(name) <= STORAGE_NAME_LIMIT:
            return name
        return f"{name[: STORAGE_NAME_LIMIT - 9]}_{sha256(name.encode()).hexdigest()[:8]}"

    @property
    def secret_name(self) -> str:
        """The key under which the cloud's password store holds this resource's password, S3 secret key or secret."""
        return f"application/{self.storage_name}"


@dataclass(frozen=True)
class DeclaredApplication:
    """A department's application as declared in the topology. `key` is its name within the department.

    A rename changes only `current_name`, `current_path` and the default of `title`.
    """

    department: str
    key: str
    spec: Application
    current_names: CurrentNames = field(default=CurrentNames(), compare=False, repr=False)

    @property
    def name(self) -> str:
        """The application's permanent cloud-wide name, DEPARTMENT-APPLICATION.

        A managed application is also a service of this name.
        """
        return f"{self.department}-{self.key}"

    @property
    def path(self) -> tuple[str, ...]:
        return ("departments", self.department, "applications", self.key)

    @property
    def current_name(self) -> str:
        """The application's current full name, DEPARTMENT-APPLICATION, after any renames in the topology."""
        return self.current_names.translate_application(self.name)

    @property
    def current_path(self) -> tuple[str, ...]:
        return tuple(map(str, self.current_names.translate_path(self.path)))

    @property
    def title(self) -> Text:
        return self.spec.title.to_text(self.current_name)

    @property
    def deployed_title(self) -> Text:
        """The application's title for Ansible variables, which ignores renames so that no host is reconfigured."""
        return self.spec.title.to_text(self.name)

    @property
    def is_managed(self) -> bool:
        return self.spec.program is not None

    @property
    def is_routed(self) -> bool:
        """Whether the application gets a DNS name and fixed IP addresses, because it declares a `port`.

        Existing servers get neither: their addresses are not govcloud's, and only a test boot uses their `port`.
        """
        return self.spec.port is not None and not self.spec.servers

    @property
    def certificate_secret_name(self) -> str:
        """The key under which the password store holds the PEM certificate chain and key for the custom domain."""
        return f"application-certificate/{self.spec.domain}"

    def list_needs(self, *kinds: NeedKind) -> tuple[ResolvedNeed, ...]:
        """Return the application's `needs` entries of the given kinds (default: all), in file order."""
        needs = (ResolvedNeed(self.name, key, need) for key, need in self.spec.needs.items())
        return tuple(need for need in needs if not kinds or need.kind in kinds)

    def build_dns_name(self, cloud: Cloud) -> str:
        return f"{self.key}.{self.department}.{service_domain(cloud)}"


def list_applications(cloud: Cloud) -> Iterator[DeclaredApplication]:
    """Yield the applications of all departments, in file order."""
    current_names = cloud.current_names
    for department, owner in cloud.departments.items():
        for key, spec in owner.applications.items():
            yield DeclaredApplication(department, key, spec, current_names)


def find_application(cloud: Cloud, name: str) -> DeclaredApplication | None:
    """Return the application with a given full name, such as `petitions-hotline`, from before or after a rename."""
    name = cloud.current_names.reverse.translate_application(name)
    # Either part may contain hyphens. Trying each split is faster than searching thousands of departments.
    for index in (index for index, character in enumerate(name) if character == "-"):
        department, key = name[:index], name[index + 1 :]
        if (owner := cloud.departments.get(department)) and key in owner.applications:
            return DeclaredApplication(department, key, owner.applications[key], cloud.current_names)
    return None


def list_needs_of_service(cloud: Cloud, service: str) -> tuple[ResolvedNeed, ...]:
    """Return the databases, or the buckets and folders, that a service holds for applications."""
    return tuple(need for one in list_applications(cloud) for need in one.list_needs() if need.service == service)


def count_reserved_connections(cloud: Cloud) -> Counter[str]:
    """Return how many connections the applications' roles may open in total, by database service."""
    totals = Counter[str]()
    for application in list_applications(cloud):
        for need in application.spec.needs.values():
            if need.database:
                service = cloud.services.get(application.name) if application.is_managed else None
                hosts = sum(service.placement.values()) if service else 0
                totals[need.database] += need.connections + AGENT_CONNECTIONS * hosts
    return totals


def find_dns_service(cloud: Cloud, application: DeclaredApplication) -> str | None:
    """Return the `dns` service that provides an application's DNS name and database proxy.

    This is the service in the application's `dns` key, or else the cloud's first `dns` service.
    """
    return application.spec.dns or next((name for name, one in cloud.services.items() if one.kind == "dns"), None)
