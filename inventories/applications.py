"""Typed, read-only descriptions of the deployed applications and of the databases that probes may use."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Self

from govcloud.text import Text
from inventories.components import ProxyEndpoint
from topology.model.applications import Probe

APPLICATIONS_VARIABLE = "govcloud_applications"
"""The Ansible variable that describes the applications for which a DNS host provides DNS records or a proxy."""


@dataclass(frozen=True)
class ApplicationInstance:
    """One server of an application. It is in the Ansible inventory only if govcloud manages the application."""

    name: str
    site: str
    address: str
    active: bool


@dataclass(frozen=True)
class ProxiedDatabase:
    """A database with its login role and the proxies that route to its primary. `service` is its cluster.

    `secret_name` is the name of the role's password among the cloud's passwords.
    """

    service: str
    name: str
    user: str
    secret_name: str
    proxies: tuple[ProxyEndpoint, ...]
    kind: str = "postgresql"

    @classmethod
    def from_variable(cls, entry: Mapping[str, Any]) -> Self:
        return cls(**{**entry, "proxies": tuple(ProxyEndpoint(**proxy) for proxy in entry["proxies"])})


@dataclass(frozen=True)
class DeployedApplication:
    """A department's application that has a DNS name or a probe.

    Clients connect to `port` of an instance, with TLS if `tls` is set; `port` is None and `dns_name` is empty for an
    application without a DNS name. `user` runs command probes, and is empty for a self-managed application.
    `databases` and `secret_names` are keyed by the name of the need. `services` are the database and object store
    services that hold its data.
    """

    name: str
    title: Text
    tier: str
    is_managed: bool
    is_single_instance: bool
    dns_service: str
    dns_name: str
    port: int | None
    tls: bool
    user: str
    instances: tuple[ApplicationInstance, ...]
    databases: Mapping[str, ProxiedDatabase]
    secret_names: Mapping[str, str]
    services: tuple[str, ...]
    probe: Probe | None

    @classmethod
    def from_variable(cls, entry: Mapping[str, Any]) -> Self:
        return cls(
            **{
                **entry,
                "title": Text(entry["title"]["en"], entry["title"]["zh"]),
                "instances": tuple(ApplicationInstance(**instance) for instance in entry["instances"]),
                "databases": {key: ProxiedDatabase.from_variable(one) for key, one in entry["databases"].items()},
                "services": tuple(entry["services"]),
                "probe": None if entry["probe"] is None else Probe.model_validate(entry["probe"]),
            }
        )
