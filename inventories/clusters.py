"""The clusters of a database: one over the active sites, one at each DR site, and the stores that decide for them."""

from __future__ import annotations

from collections.abc import Sequence

from inventories.hosts import Host, Register
from inventories.uses import used
from topology.derived.service_kind import module_of
from topology.model import SiteRole


def scope(register: Register, host: Host) -> str:
    """Return the cluster a host belongs to: the service's, or that of its DR site."""
    return host.service if register.role(host) is SiteRole.ACTIVE else standby_scope(host.service, host.site)


def standby_scope(service: str, site: str) -> str:
    return f"{service}-{site}"


def store(register: Register, host: Host) -> tuple[Host, ...]:
    """Return the members of the consensus store that decides for a host's cluster."""
    if register.role(host) is SiteRole.DR:
        return tuple(odd(register.of(host.service, host.site)))
    return register.of(used(register.cloud, host.service, "etcd"))


def is_etcd_client(register: Register, host: Host) -> bool:
    """Tell whether a host may speak to etcd: the settings module of its kind says `ETCD_CLIENT = True`."""
    return bool(getattr(module_of("inventories.settings", register.service(host).kind), "ETCD_CLIENT", False))


def odd(hosts: Sequence[Host]) -> Sequence[Host]:
    """Return the hosts that hold a store of their own: an even number of voices decides no better than one less."""
    return hosts if len(hosts) % 2 else hosts[:-1]


def sql(name: str) -> str:
    """Return a name that SQL takes without quotes."""
    return name.replace("-", "_")
