"""The estate file: what `govcloud discover` found at each site. It lies beside the topology."""

import json
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from pydantic import AwareDatetime, ValidationError

from govcloud.errors import InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from topology.language.read_once import read_optional_file
from topology.language.source import printable_path
from topology.model import Network, Strict

FOLDER_ESTATE = "estate.json"
LISTINGS = ("projects", "networks", "subnets", "ports", "flavors", "servers", "groups", "volumes", "backups")


class FoundProject(Strict):
    """A Keystone project. A `managed` one was built by govcloud, and its resources are left out."""

    name: str
    managed: bool = False


class FoundNetwork(Strict):
    name: str
    project: str


class FoundSubnet(Strict):
    project: str
    network: str
    cidr: Network


class FoundPort(Strict):
    server: str
    network: str
    addresses: tuple[str, ...]


class FoundFlavor(Strict):
    vcpus: int
    ram_mb: int
    disk_gb: int
    ephemeral_gb: int = 0


class FoundServer(Strict):
    """A Nova server. A `local_root` is outside Cinder. `replaced_by` is the server that a failback created for it."""

    name: str
    project: str
    status: str
    flavor: str
    host: str = ""
    local_root: bool = False
    volumes: tuple[str, ...] = ()
    replaced_by: str = ""


class FoundGroup(Strict):
    name: str
    members: tuple[str, ...]


class FoundVolume(Strict):
    name: str
    project: str
    size_gb: int
    encrypted: bool = False
    shared: bool = False


class SiteEstate(Strict):
    """The resources of one site by ID. `backups` has the time of each volume's newest Cinder backup.

    `unknown` has the reason for each listing that was not read in full. Such a listing keeps what earlier runs found,
    and a resource that it lacks may still exist.
    """

    read_at: AwareDatetime
    unknown: Mapping[str, str] = {}
    projects: Mapping[str, FoundProject] = {}
    networks: Mapping[str, FoundNetwork] = {}
    subnets: Mapping[str, FoundSubnet] = {}
    ports: Mapping[str, FoundPort] = {}
    flavors: Mapping[str, FoundFlavor] = {}
    servers: Mapping[str, FoundServer] = {}
    groups: Mapping[str, FoundGroup] = {}
    volumes: Mapping[str, FoundVolume] = {}
    backups: Mapping[str, AwareDatetime] = {}

    def follow(self, key: str) -> list[str]:
        """Return a server's ID, and those of the servers in its project that replaced it. The last one runs today."""
        keys = [key]
        while (old := self.servers.get(keys[-1])) and (new := self.servers.get(old.replaced_by)):
            if new.project != old.project or old.replaced_by in keys:
                break
            keys.append(old.replaced_by)
        return keys

    def measure(self, server: FoundServer) -> dict[str, float]:
        """Return what a server uses, by quota name, as far as its flavor and volumes are known."""
        flavor = self.flavors.get(server.flavor) or FoundFlavor(vcpus=0, ram_mb=0, disk_gb=0)
        sizes = [self.volumes[key].size_gb for key in server.volumes if key in self.volumes]
        sizes += [flavor.disk_gb] * server.local_root
        return {"vcpus": flavor.vcpus, "ram_gb": flavor.ram_mb / 1024, "disk_gb": sum(sizes), "volumes": len(sizes)}


class _EstateFile(Strict):
    format: Literal[1]
    sites: Mapping[str, SiteEstate]


def estate_path(topology: Path) -> Path:
    """Return `estate.json` inside a topology folder, or `<stem>.estate.json` beside a topology file."""
    return topology / FOLDER_ESTATE if topology.is_dir() else topology.with_name(f"{topology.stem}.estate.json")


def read_estate(topology: Path) -> Mapping[str, SiteEstate]:
    """Return what was discovered, by site; nothing if there is no estate file. Raises InputInvalid."""
    content = read_optional_file(estate_path(topology))
    try:
        return {} if content is None else _EstateFile.model_validate_json(content).sites
    except ValidationError as error:
        first = error.errors()[0]
        cause = ": ".join([*map(str, first["loc"]), first["msg"]])
        what = Text(
            f"the estate file is damaged, or a newer govcloud wrote it ({cause})",
            f"现有资源清单已损坏，或由更新版本的 govcloud 写入（{cause}）",
        )
        fix = Text(
            "restore it, or delete it and run `govcloud discover`", "请恢复该文件，或删除后执行 `govcloud discover`"
        )
        where = printable_path(estate_path(topology))
        raise InputInvalid(what, code="estate-unreadable", where=where, fix=fix) from error


def write_estate(topology: Path, sites: Mapping[str, SiteEstate]) -> None:
    """Replace the estate file atomically."""
    document = _EstateFile(format=1, sites=sites).model_dump(mode="json", exclude_defaults=True)
    target = estate_path(topology).resolve()
    mode = stat.S_IMODE(target.stat().st_mode) if target.exists() else 0o644
    write_atomically(target, _render(document) + "\n", mode, create_parents=False)


def _render(value: object, depth: int = 0) -> str:
    """Return sorted JSON with one resource on each line, so that a diff shows which resources changed."""
    if depth == 4 or not isinstance(value, dict) or not value:
        return json.dumps(value, ensure_ascii=False)
    lines = (f"{'  ' * (depth + 1)}{json.dumps(key)}: {_render(value[key], depth + 1)}" for key in sorted(value))
    return "{\n" + ",\n".join(lines) + f"\n{'  ' * depth}}}"
