"""Starts a container with Podman, for its systemd unit or for a hook or job."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import NoReturn

from playbooks.host.applications.containers.images import ImageStores
from playbooks.host.applications.containers.network import NAMESPACE_FILE, list_name_servers, list_need_addresses
from playbooks.host.applications.files import render_environment, render_files, write_file
from playbooks.host.applications.processes import ENVIRONMENT
from playbooks.host.applications.settings import LOOPBACK, HostPaths, Settings

TRUST_FOLDER = "/etc/govcloud/container-trust"
"""What containers see as /etc/govcloud: only the cloud's CA. A mounted file would miss its rotation."""
PRIVATE_FOLDER = "/run/govcloud-containers"
OPTIONS = (
    *("--replace", "--rm", "--pull=never", "--no-healthcheck", "--init", "--image-volume=ignore", "--http-proxy=false"),
    *("--systemd=false", "--security-opt=no-new-privileges", f"--network=ns:{NAMESPACE_FILE}"),
    # The container stays in the control group of its unit or scope, through which the agent fences it.
    "--cgroups=disabled",
)


def run_container(settings: Settings, paths: HostPaths, name: str, task: str, command: Sequence[str]) -> NoReturn:
    """Replace this process with Podman. With `task`, the name of a hook or job, it runs a container of its own."""
    container, instance = settings.program.containers[name], f"{name}.{task}" if task else name
    private = paths.locate(PRIVATE_FOLDER) / instance
    shutil.rmtree(private, ignore_errors=True)
    private.mkdir(mode=0o700, parents=True)
    # No value is an argument. A file cannot hold one of several lines, so Podman takes those from its own environment.
    variables = render_environment(settings, name)
    inherited = {key: value for key, value in variables.items() if "\n" in value or "\r" in value}
    lines = (f"{key}={value}\n" for key, value in variables.items() if key not in inherited)
    write_file(private / "environment", "".join(lines).encode())
    argv = [
        *("podman", "--log-level=error", "run", *OPTIONS),
        *(f"--name={instance}", f"--hostname={settings.instance.host[:63]}"),
        *(["--log-driver=none"] if task else ["--detach", "--log-driver=journald", "--sdnotify=conmon"]),
        *(f"--env-file={private}/environment", *(f"--env={key}" for key in inherited)),
        *(f"--add-host={host}:{address}" for host, address in _map_host_names(settings).items()),
        *(f"--dns={server}" for server in list_name_servers()),
        *(f"--volume={volume}" for volume in _prepare_volumes(settings, name, private)),
        *([f"--user={container.user}"] if container.user else []),
        *([f"--workdir={container.working_dir}"] if container.working_dir else []),
        *([] if container.entrypoint is None else [f"--entrypoint={json.dumps(container.entrypoint or [''])}"]),
        *(f"--stop-timeout={container.stop_timeout}", "--", ImageStores(settings, paths).read(container).id),
        *(command or container.command),
    ]
    notify = {key: os.environ[key] for key in ("NOTIFY_SOCKET", "INVOCATION_ID") if key in os.environ and not task}
    os.execvpe(argv[0], argv, inherited | ENVIRONMENT | notify)  # noqa: S606 - no shell is wanted


def _map_host_names(settings: Settings) -> Mapping[str, str]:
    containers = settings.program.containers
    names = [settings.instance.host[:63], *containers, *(alias for one in containers.values() for alias in one.aliases)]
    needs = {need.address.partition(":")[0]: address for need, address in list_need_addresses(settings)}
    return dict.fromkeys(names, LOOPBACK) | needs


def _prepare_volumes(settings: Settings, name: str, private: Path) -> Iterator[str]:
    """Yield the container's volumes in Podman's notation, and write the program files among them."""
    volumes = settings.program.containers[name].volumes
    folders = {need.key: need.path for need in settings.list_needs("folder")}
    sources = [source for source in volumes.values() if source.startswith("/")]
    for file in render_files(settings) if sources else ():
        if any(map(PurePosixPath(file.path).is_relative_to, sources)):
            # Any user of the container can read this copy, but on the host only root can enter its folder.
            write_file(private / "files" / file.path[1:], file.content, 0o755 if file.is_executable else 0o644)
    yield f"{TRUST_FOLDER}:/etc/govcloud:ro"
    for index, (target, source) in enumerate(sorted(volumes.items())):
        if source in folders:
            yield f"{folders[source]}:{target}"
        elif source in sources:
            yield f"{private}/files{source}:{target}:ro"
        else:
            yield f"scratch.{source.partition(':')[2] or f'{name}.{index}'}:{target}"
