"""Lists the servers that are copied whole: existing ones from the topology, and declared ones from their stacks."""

import json
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import GovcloudError, WrongUsage
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.text import Text, abbreviate_names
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


def list_protected_servers(
    cloud: Cloud, read_outputs: ReadStackOutputs, chosen: Collection[str] = ()
) -> list[ProtectedServer]:
    """Return the servers of the `chosen` applications, or of all, in boot order. Raises WrongUsage for another name.

    A declared server that is not deployed is left out.
    """
    applications, servers = list_protected_applications(cloud), list[ProtectedServer]()
    known = [application.name for application in applications]
    for name in sorted({*chosen} - {*known}):
        listed = abbreviate_names(known or ["-"])
        raise WrongUsage(
            Text("no application of this name has `protect`", "没有同名且设置了 `protect` 的应用"),
            code="application-not-protected",
            where=name,
            fix=Text(f"choose one of: {listed.en}", f"请从中选择：{listed.zh}"),
        )
    for application in (one for one in applications if not chosen or one.name in chosen):
        for site in application.sources:
            if application.spec.servers:
                project, ids = cloud.departments[application.department].existing[site], application.spec.servers
            else:
                built = read_outputs(names.stack_name(cloud.name, site, names.department_shard(application.department)))
                own = (one for one in built.get("servers") or () if one["application"] == application.key)
                project, ids = built.get("project", ""), tuple(one["id"] for one in own if one["id"])
            servers += (ProtectedServer(server, site, project, application) for server in ids)
    return servers


def record_copy_error(home: StateDirectory, server: ProtectedServer, error: GovcloudError | None) -> None:
    """Keep the error of a server's latest copy on this machine, or forget it after a success."""
    path = _locate_copy_error(home, server)
    if error is None:
        path.unlink(missing_ok=True)
    else:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(path, json.dumps([error.code, error.what, error.fix]))


def read_copy_error(home: StateDirectory, server: ProtectedServer) -> GovcloudError | None:
    with suppress(OSError, ValueError, TypeError):
        code, what, fix = json.loads(_locate_copy_error(home, server).read_bytes())
        return GovcloudError(Text(*what), code=code, where=server.label, fix=Text(*fix))
    return None


def _locate_copy_error(home: StateDirectory, server: ProtectedServer) -> Path:
    return home.folder / "copy-errors" / f"{server.id}.json"
