"""What a kind of service is: what it needs and accepts, what it keeps, and what it is checked for."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, Literal

from govcloud.text import Text
from topology.kinds import NAMES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from topology.assess.damage import Post
    from topology.assess.hosts import Hosts
    from topology.assess.shapes import Shape
    from topology.diagnostics.check import Check
    from topology.model import Cloud
    from topology.review.context import Review

ANY = "any"
DEPARTMENT = "department"
TENANTS = "tenants"
MANAGEMENT = "management"
ZONE = "zone"
SERVICE = "service:"


@dataclass(frozen=True)
class Need:
    """A service needs one of this kind, at least one when `many`, or can do without when `optional`."""

    kind: str
    reason: Text
    many: bool = False
    optional: bool = False


@dataclass(frozen=True)
class Ingress:
    """`source` is `any`, `zone` (the server's own), `department`, `tenants` (every zone of theirs) or `management`.

    `service:NAME` stands for the subnets in which that service has servers.
    """

    protocol: Literal["tcp", "udp", "icmp"]
    port: int | None
    source: str
    reason: str


@dataclass(frozen=True)
class Kind:
    """`ingress` is what its servers accept, `ingress_of` what one service accepts beside it.

    `ingress_at` is what a service of any kind accepts because the cloud has services of this one.
    `shape` decides what a failure does to a service; without one it goes on while a server is left, and `down` says why
    it ended. `drilled` kinds are part of what drills show. `checks` find what cannot be built, `reviews` what else a
    careful colleague would ask about.
    """

    needs: tuple[Need, ...] = ()
    ingress: tuple[Ingress, ...] = ()
    ingress_of: Callable[[Cloud, str], Iterable[Ingress]] = lambda _cloud, _service: ()
    ingress_at: Callable[[Cloud, str], Iterable[Ingress]] = lambda _cloud, _service: ()
    keeps_data: bool = False
    drilled: bool = False
    shape: Callable[[Cloud, str], tuple[Shape, Mapping[Post, Hosts]]] | None = None
    down: Text = Text("no server of it is left", "没有剩余的服务器")  # noqa: RUF009 - a named tuple, frozen as well
    checks: tuple[Check, ...] = ()
    reviews: tuple[Review, ...] = ()


def accepted(cloud: Cloud, service: str) -> tuple[Ingress, ...]:
    """Return what the servers of a service accept for its kind, and for the services that call on them."""
    kind = kind_of(cloud.services[service].kind)
    others = (row for name in NAMES for row in kind_of(name).ingress_at(cloud, service))
    return (*kind.ingress, *kind.ingress_of(cloud, service), *others)


def module_of(package: str, kind: str) -> Any:
    """Return the module of a package that is named as a kind."""
    return import_module(f"{package}.{kind.replace('-', '_')}")


@cache
def kind_of(name: str) -> Kind:
    """Return what the module of its name says of a kind."""
    found: Kind = module_of("topology.kinds", name).KIND
    return found
