"""The settings of an application host, as the Ansible role writes them, and the paths of the host's state files."""

from __future__ import annotations

import json
import platform
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path
from typing import Any

from playbooks.host.paths import TLS

CA_FILE = str(TLS / "ca.crt")
COMMAND = "/usr/local/sbin/govcloud-application"
DATA_FOLDER = "/var/lib/application"
LOOPBACK = "127.0.0.1"
CONTAINER_ADDRESS = "169.254.77.2"
"""The address at which the host reaches the application's port if a container serves it."""
REGION = "us-east-1"
AGENT_UNIT = "govcloud-application.service"
PROGRAM_SLICE = "govcloud-program.slice"
"""The control group of the program's units and jobs, through which they are all killed at once."""


class HostPaths:
    """The paths of the settings, lock and marker files on an application host; `root` is the file system's root."""

    def __init__(self, root: Path = Path("/")) -> None:
        self.root = root
        self.configuration = root / "etc/govcloud/application"
        self.state = root / "var/lib/govcloud/application"
        self.desired = self.configuration / "desired.json"
        """The settings file that the latest deployment wrote."""
        self.active = self.configuration / "active.json"
        """The settings file in use; it differs from `desired` until the rolling update reaches this host."""
        self.hold = self.state / "updating"
        """While this file exists the agent keeps the program stopped, so a half-changed program never starts."""
        self.permit = root / "run/govcloud-application/may-run"
        """systemd starts the program's units only while this file exists. Only the agent creates it."""
        self.agent_lock = self.permit.with_name("agent.lock")
        self.restore_lock = self.permit.with_name("restore.lock")
        """While a process has this lock the agent keeps the program stopped, because its data is being swapped."""
        self.installer_lock = self.state / "installer.lock"
        self.units = root / "etc/systemd/system"
        self.cgroup = root / "sys/fs/cgroup/govcloud.slice" / PROGRAM_SLICE
        self.proxy_socket = root / "run/haproxy/admin.sock"

    def locate(self, path: str) -> Path:
        """Return an absolute path of the host as a path under `root`."""
        return self.root / path.lstrip("/")


@dataclass(frozen=True)
class Hook:
    """An application's hook (`install`, `migrate`) or scheduled job: its command and its timeout in seconds.

    `user` is set if the command does not run as the usual user, because it starts a container.
    """

    command: list[str]
    timeout: int
    schedule: str = ""
    user: str = ""


@dataclass(frozen=True)
class Artifact:
    sha256: str
    to: str
    unpack: bool


@dataclass(frozen=True)
class SourceFile:
    """A file or template of an application's program, with its content in Base64, before rendering."""

    path: str
    base64: str
    is_template: bool
    is_executable: bool


@dataclass(frozen=True)
class Container:
    """A container of the program. Only one that the agent starts has a `unit`, and `after` names other units."""

    sha256: str
    image_name: str
    unit: str
    after: list[str]
    entrypoint: list[str] | None
    command: list[str]
    environment: Mapping[str, str]
    user: str | None
    working_dir: str | None
    aliases: list[str]
    stop_timeout: int
    volumes: Mapping[str, str]


@dataclass(frozen=True)
class Program:
    """An application's software: its packages, artifacts, files, systemd units, hooks and jobs.

    `files_error` is set if the controller could not read the program's files, and gives the reason.
    """

    packages: list[str]
    debconf: list[str]
    artifacts: list[Artifact]
    files: list[SourceFile]
    files_error: str
    user: str
    units: list[str]
    start_timeout: int
    hooks: Mapping[str, Hook]
    jobs: Mapping[str, Hook]
    containers: Mapping[str, Container] = field(default_factory=dict)
    runtime_packages: Sequence[str] = ()


@dataclass(frozen=True)
class Need:
    """One dependency in an application's `needs`: a database, bucket, folder, secret or other application.

    `port` is its port on the local HAProxy. `name` is the database's name, the S3 access key or the application's name.
    """

    key: str
    kind: str
    port: int = 0
    name: str = ""
    path: str = ""
    tls: bool = True
    engine: str = "postgresql"
    user: str = ""
    sql_files: Sequence[str] = ()
    length: int = 0
    sql_files_applied: Mapping[str, bool] = field(default_factory=dict, hash=False)
    address: str = ""
    owner: int | None = None


@dataclass(frozen=True)
class Instance:
    """The names, address and ports of the application instance on this host.

    `port` is the port that the program listens on, or None for a background worker.
    """

    host: str
    site: str
    address: str
    is_dr: bool
    dns_name: str
    domain: str
    port: int | None
    tls: bool
    https_port: int
    health_port: int
    ready_path: str
    ready_timeout: int


@dataclass(frozen=True)
class Upstream:
    """A service that the application reaches through a `port` of the local HAProxy, and the servers behind that port.

    Each of `servers` has a name, site, address and port. Preferred servers come first.
    """

    kind: str
    name: str
    port: int
    servers: list[dict[str, Any]]


@dataclass(frozen=True)
class Settings:
    """An application's complete settings on one host. `peers` maps the names of its other hosts to their addresses."""

    name: str
    is_single_instance: bool
    instance: Instance
    program: Program
    needs: list[Need]
    dr_databases: list[str]
    upstreams: list[Upstream]
    peers: Mapping[str, str]
    drain_seconds: int
    needs_timeout: int
    secrets: Mapping[str, str] = field(repr=False)
    certificate: str = field(repr=False)
    document: Mapping[str, Any] = field(repr=False)

    def list_needs(self, *kinds: str) -> list[Need]:
        return [need for need in self.needs if need.kind in kinds]

    @property
    def program_address(self) -> str:
        """The address of the application's port: that of the containers if the agent starts any."""
        return CONTAINER_ADDRESS if any(one.unit for one in self.program.containers.values()) else LOOPBACK

    @property
    def lease_database(self) -> str:
        """The database that stores the single-instance lease, as `service/name`; "" if the application has no lease."""
        if not self.is_single_instance:
            return ""
        need = self.list_needs("database")[0]
        return f"{next(upstream.name for upstream in self.upstreams if upstream.port == need.port)}/{need.name}"

    @property
    def version(self) -> str:
        """The program's version: a hash of its packages, artifacts, files, containers, user and hooks in the topology.

        It is the same on every host of one Debian release, and is computed without any secret. The release is included
        because it decides the packages' versions. Debian 12 adds nothing, so that its recorded versions stay valid.
        """
        program = self.document["program"]
        hooks = {name: hook.command for name, hook in self.program.hooks.items()}
        parts = [
            program[key]
            for key in ("packages", "debconf", "artifacts", "files", "user", "containers")
            if key in program
        ]
        release = platform.freedesktop_os_release().get("VERSION_ID")
        return compute_digest(parts, hooks, *([] if release == "12" else [release]))


def compute_digest(*parts: Any) -> str:
    return sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:16]


def parse_settings(document: Mapping[str, Any]) -> Settings:
    program = document["program"]
    nested = {
        "artifacts": [Artifact(**artifact) for artifact in program["artifacts"]],
        "files": [SourceFile(**file) for file in program["files"]],
        "hooks": {name: Hook(**hook) for name, hook in program["hooks"].items()},
        "jobs": {name: Hook(**job) for name, job in program["jobs"].items()},
        "containers": {name: Container(**one) for name, one in program.get("containers", {}).items()},
    }
    return Settings(
        name=document["name"],
        is_single_instance=document["single_instance"],
        instance=Instance(**document["instance"]),
        program=Program(**(program | nested)),
        needs=[Need(**need) for need in document["needs"]],
        dr_databases=document["dr_databases"],
        upstreams=[Upstream(**upstream) for upstream in document["upstreams"]],
        peers={peer["name"]: peer["address"] for peer in document["peers"]},
        drain_seconds=document["drain_seconds"],
        needs_timeout=document["needs_timeout"],
        secrets=document["secrets"],
        certificate=document["certificate"],
        document=document,
    )


def load_settings(path: Path) -> Settings:
    return parse_settings(json.loads(path.read_text(encoding="utf-8")))


def create_unverified_context() -> ssl.SSLContext:
    """Return a TLS context for a check that sends no secret."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context
