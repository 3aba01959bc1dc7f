"""What runs in a cloud: shared services, departments, and the templates of their servers."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Literal

from pydantic import Field

from topology.kind_names import DECLARABLE_KIND_NAMES
from topology.model.applications import Application
from topology.model.mysql import MysqlSettings
from topology.model.receivers import Receiver, RemoteWrite
from topology.model.rehearsals import DrillConsent
from topology.model.releases import DEFAULT_IMAGE
from topology.model.values import (
    Count,
    Duration,
    Name,
    OpenStackName,
    ParameterName,
    ParameterValue,
    Port,
    Positive,
    Size,
    Strict,
    Titles,
    Webhook,
)
from topology.model.whole_servers import ProjectId

if TYPE_CHECKING:
    ServiceKind = str
else:
    ServiceKind = Literal[DECLARABLE_KIND_NAMES]

DATABASE_KINDS = frozenset({"mysql", "postgresql"})
"""The kinds to which `sync` applies. The model cannot ask the kinds' own modules, because they import it."""


class FlavorSize(Strict):
    vcpus: Positive
    ram_gb: Positive
    disk_gb: Positive


class Opening(Strict):
    """An ingress rule of a server. `source` is `any`, a zone name, or `department`."""

    port: Port
    protocol: Literal["tcp", "udp"] = "tcp"
    source: Name = "department"


class Template(Strict):
    """A server template for applications. `count` is servers per active site, `dr_count` per DR site."""

    flavor: FlavorSize
    count: Count = 1
    dr_count: Count = 0
    zone: Name
    image: Name = DEFAULT_IMAGE
    openings: tuple[Opening, ...] = ()
    volume_gb: Size = 0
    floating: Annotated[bool, Field(strict=True)] = False
    title: Titles = Titles()


NO_SERVERS = Template.model_construct(flavor=FlavorSize.model_construct(vcpus=0, ram_gb=0, disk_gb=0), count=0, zone="")


class Service(Strict):
    """A replicated shared service. `placement` is servers per site; `sync` selects synchronous replication.

    In a Cloud, a service that omits `sync` has "city" only if it is a database whose placement allows that.
    `uses` lists the services it depends on. If a required kind is not listed, the only service of that kind is used.
    """

    kind: ServiceKind
    department: Name
    placement: Mapping[Name, Count]
    tier: Name | None = None
    sync: Literal["none", "city"] = "city"
    uses: tuple[Name, ...] = ()
    ttl: Duration = 5
    zone: Name | None = None
    flavor: FlavorSize = FlavorSize(vcpus=1, ram_gb=1, disk_gb=10)
    image: Name = DEFAULT_IMAGE
    volume_gb: Size = 0
    volume_type: OpenStackName | None = None
    openings: tuple[Opening, ...] = ()
    webhook: Webhook | None = None
    receivers: Mapping[Name, Receiver] = {}
    remote_write: Mapping[Name, RemoteWrite] = {}
    connections: Annotated[int, Field(ge=20, le=10_000, strict=True)] = 190
    parameters: Mapping[ParameterName, ParameterValue] = {}
    pooler: Literal["none", "transaction", "session"] = "none"
    audit: Annotated[bool, Field(strict=True)] = True
    mysql: MysqlSettings | None = None
    drills: DrillConsent | None = None
    title: Titles = Titles()


class Quota(Strict):
    """A department's resource quota at each site. Block storage is in GiB."""

    vcpus: Positive
    ram_gb: Positive
    disk_gb: Positive
    servers: Positive = 20
    volumes: Positive = 20
    networks: Positive = 10
    floating_addresses: Count = 5
    security_group_rules: Positive = 200


class Department(Strict):
    """A tenant, with one OpenStack project at each of its `sites` (all sites if empty).

    `existing` maps sites to the projects that it already has there. No stack is built at those sites.
    """

    title: Titles = Titles()
    renamed_from: Name | None = None
    owner: Name | None = None
    quota: Quota
    sites: tuple[Name, ...] = ()
    existing: Mapping[Name, ProjectId] = {}
    applications: Mapping[Name, Application] = {}
