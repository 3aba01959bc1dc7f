"""The six OpenStack services of every lab site, with their standard ports and catalog entries."""

from typing import NamedTuple


class OpenStackService(NamedTuple):
    """An OpenStack API service; `kind` is its catalog type and `path` the path of its endpoint URL."""

    name: str
    port: int
    kind: str
    path: str = ""


# Started in this order, because later services call earlier ones.
SERVICES = (
    OpenStackService("keystone", 5000, "identity", "/v3"),
    OpenStackService("placement", 8778, "placement"),
    OpenStackService("glance", 9292, "image"),
    OpenStackService("neutron", 9696, "network"),
    OpenStackService("nova", 8774, "compute", "/v2.1"),
    OpenStackService("cinder", 8776, "block-storage", "/v3"),
)
PORTS = {service.name: service.port for service in SERVICES}
DATABASES = ("keystone", "placement", "glance", "nova_api", "nova_cell0", "nova", "neutron", "cinder")


def endpoint_url(service: OpenStackService, host: str) -> str:
    """Return the service's catalog endpoint URL for a site whose API address is `host`."""
    return f"http://{host}:{service.port}{service.path}"
