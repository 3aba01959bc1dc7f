"""The topology model of external systems, and of the network flows that tenants and those systems may use."""

from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, StringConstraints, WithJsonSchema

from topology.model.data_flows import ExternalPostgresql
from topology.model.values import Network, Strict, Titles

PORT_RANGE_PATTERN = r"^[1-9][0-9]{0,4}(-[1-9][0-9]{0,4})?$"


def _convert_port_number(value: Any) -> Any:
    return str(value) if type(value) is int else value


PortRange = Annotated[
    str,
    StringConstraints(pattern=PORT_RANGE_PATTERN),
    BeforeValidator(_convert_port_number),
    WithJsonSchema({"type": ["integer", "string"], "pattern": PORT_RANGE_PATTERN, "examples": [443, "8000-8010"]}),
]
FlowEndName = Annotated[str, StringConstraints(pattern=r"^([a-z][a-z0-9-]{0,62}|[0-9.]{7,15}/[0-9]{1,2})$")]


class ExternalSystem(Strict):
    """A system that the cloud is connected to but does not build, such as a provincial platform."""

    networks: Annotated[tuple[Network, ...], Field(min_length=1, max_length=64)]
    postgresql: ExternalPostgresql | None = None
    title: Titles = Titles()


class NetworkFlow(Strict):
    """Permission for `source` to connect to `target`.

    Each end is an application (DEPARTMENT-APPLICATION), a department or an external system. The source may also be a
    CIDR.
    """

    source: FlowEndName
    target: FlowEndName
    ports: Annotated[tuple[PortRange, ...], Field(min_length=1, max_length=32)]
    protocol: Literal["tcp", "udp"] = "tcp"
    title: Titles = Titles()

    @property
    def port_ranges(self) -> tuple[tuple[int, int], ...]:
        """The first and the last port of each entry of `ports`."""
        return tuple((int(text.partition("-")[0]), int(text.rpartition("-")[2])) for text in self.ports)
