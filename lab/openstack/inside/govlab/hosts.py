"""A fake Nova compute driver that offers the declared capacity and remembers its servers across a restart."""

from __future__ import annotations

import json
import uuid
from typing import Any

from nova import conf, context, objects
from nova.compute import power_state
from nova.virt import block_device, fake
from oslo_config import cfg

OPTIONS = [
    cfg.StrOpt("hosts", default="{}", help='JSON: {host: {"vcpus": n, "memory_mb": n, "local_gb": n}}'),
    cfg.StrOpt("boot", choices=["services", "all"], default="services", help="which servers are booted"),
    cfg.StrOpt("namespace", help="the site's network namespace; also the prefix of its hosts' namespaces"),
    cfg.StrOpt("folder", help="the directory of the booted hosts"),
    cfg.StrOpt("network", help="the socket of the site's edge router"),
    cfg.StrOpt("cache", help="the directory of the cached base images"),
    cfg.StrOpt("python", help="govcloud's Python interpreter, which builds base images"),
]


def register(configuration: cfg.ConfigOpts) -> None:
    """Register the [govlab] options; call this before the configuration file is read."""
    configuration.register_opts(OPTIONS, group="govlab")


def read_declared_capacity() -> dict[str, dict[str, int]]:
    """Return the capacity of every compute host of this site."""
    return json.loads(conf.CONF.govlab.hosts)


class UnmeteredResources(fake.Resources):
    """A replacement for the fake driver's CPU, memory and disk counters that counts no usage.

    Placement already tracks usage, and the fake driver's counters would reset at a restart.
    """

    def claim(self, vcpus: int = 0, mem: int = 0, disk: int = 0) -> None:
        pass

    def release(self, vcpus: int = 0, mem: int = 0, disk: int = 0) -> None:
        pass


class DeclaredCapacityDriver(fake.FakeDriver):
    """A fake Nova compute driver with the capacity that the topology declares; its servers are only database rows."""

    def init_host(self, host: str) -> None:
        """Set the declared capacity, then adopt the servers that Nova's database lists on this host."""
        super().init_host(host)
        capacity = read_declared_capacity()[host]
        self.vcpus, self.memory_mb, self.local_gb = capacity["vcpus"], capacity["memory_mb"], capacity["local_gb"]
        self.resources = UnmeteredResources(**capacity)
        attributes = ["info_cache"]
        for server in objects.InstanceList.get_by_host(context.get_admin_context(), host, expected_attrs=attributes):
            self._adopt(server)

    def _adopt(self, server: objects.Instance) -> None:
        state = power_state.RUNNING if server.power_state == power_state.NOSTATE else server.power_state
        self.instances[server.uuid] = fake.FakeInstance(server.name, state, server.uuid)
        for vif in (server.info_cache and server.info_cache.network_info) or ():
            self._interfaces[vif["id"]] = vif

    def get_nodenames_by_uuid(self, refresh: bool = False) -> dict[str, str]:  # noqa: FBT001, FBT002 - nova's signature
        return {node_uuid(name): name for name in self.get_available_nodes(refresh)}

    def get_available_resource(self, nodename: str) -> dict[str, Any]:
        resource = super().get_available_resource(nodename)
        return {**resource, "uuid": node_uuid(nodename)} if resource else resource


def node_uuid(name: str) -> str:
    """Return a stable UUID for the compute node; Nova refuses to start a host whose node UUID changed."""
    return str(uuid.uuid5(uuid.NAMESPACE_DNS, name))


class _AnyLocalHostName(str):
    """A host name that compares equal to the name of every compute host in this process."""

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        return other in read_declared_capacity()

    __hash__ = str.__hash__


class _MultiHostConf:
    """A proxy for Nova's CONF, for code that assumes one compute host per process and compares with `CONF.host`."""

    def __getattr__(self, name: str) -> Any:
        value = getattr(conf.CONF, name)
        return _AnyLocalHostName(value) if name == "host" else value


def allow_detach_on_all_hosts() -> None:
    """Patch Nova to detach volumes on every compute host that this process runs, not only on `CONF.host`."""
    block_device.CONF = _MultiHostConf()
