"""Lists the servers that are copied whole: existing ones from the topology, and declared ones from the stack outputs."""

from __future__ import annotations

from dataclasses import dataclass

from inventories.outputs import ReadStackOutputs
from stacks import names
from topology.derived.whole_servers import ProtectedApplication, list_protected_applications
from topology.model import Cloud


@dataclass(frozen=True)
class ProtectedServer:
    """A server of an application with `protect`. Its recovery points are filed under `id`, its ID in Nova.

    `project` is the ID of the project that it must be in, so that no department can name another's server.
    """

    id: str
    site: str
    project: str
    application: ProtectedApplication

    @property
    def target(self) -> str:
        return self.application.protect.to

    @property
    def label(self) -> str:
        return f"{self.application.name}/{self.id[:8]}"


def list_protected_servers(cloud: Cloud, read_outputs: ReadStackOutputs) -> list[ProtectedServer]:
    """Return the servers by application, in boot order. A declared server that is not deployed is left out."""
    servers: list[ProtectedServer] = []
    for application in list_protected_applications(cloud):
        for site in application.sources:
            if application.spec.servers:
                project, ids = cloud.departments[application.department].existing[site], application.spec.servers
            else:
                built = read_outputs(names.stack_name(cloud.name, site, names.department_shard(application.department)))
                own = (one for one in built.get("servers") or () if one["application"] == application.key)
                project, ids = built.get("project", ""), tuple(one["id"] for one in own if one["id"])
            servers += (ProtectedServer(server, site, project, application) for server in ids)
    return servers
