"""Configures Podman for an application's containers, and removes what they leave behind."""

from __future__ import annotations

import json
import shutil

from playbooks.host.applications.containers.images import ImageStores
from playbooks.host.applications.containers.launch import PRIVATE_FOLDER, TRUST_FOLDER
from playbooks.host.applications.containers.network import NAMESPACE_FILE, create_network, remove_network
from playbooks.host.applications.files import InstallRecord, RenderedFile, has_content, install_files, write_file
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.settings import CA_FILE, HostPaths, Settings
from playbooks.host.applications.trust_store import TRUST_STORE, build_trust_store

NETWORK_UNIT, GATEWAY_UNIT = "govcloud-containers-network.service", "govcloud-containers-gateway.service"
PODMAN_UNITS = (
    *("podman.service", "podman.socket", "podman-restart.service", "podman-clean-transient.service"),
    *("podman-auto-update.service", "podman-auto-update.timer", "cni-dhcp.service", "cni-dhcp.socket"),
    *("netavark-dhcp-proxy.service", "netavark-dhcp-proxy.socket", "netavark-firewalld-reload.service"),
)
"""Debian enables these. They would offer Podman's API, and start containers that the agent does not supervise."""
PODMAN_SETTINGS = """\
# Written by govcloud.
[containers]
keyring = false
[engine]
runtime = "crun"
cgroup_manager = "cgroupfs"
events_logger = "none"
"""
STORAGE_SETTINGS = """\
# Written by govcloud.
[storage]
driver = "overlay"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage"
[storage.options]
additionalimagestores = {stores}
"""


def mask_podman_units() -> None:
    # A timer that is masked while it runs counts as failed. No release has all of the units.
    run_tool("systemctl", "stop", *PODMAN_UNITS, check=False)
    run_tool("systemctl", "mask", *PODMAN_UNITS)


def update_container_trust(paths: HostPaths) -> None:
    """Copy the cloud's CA to the folder that containers see, so that the paths in template values are valid there."""
    pem = paths.locate(CA_FILE).read_text(encoding="utf-8")
    for name, content in ((CA_FILE, pem.encode()), (TRUST_STORE, build_trust_store(pem))):
        if not has_content(path := paths.locate(name.replace("/etc/govcloud", TRUST_FOLDER)), content):
            write_file(path, content, 0o644)


def retire_containers(settings: Settings, paths: HostPaths, record: InstallRecord) -> None:
    """Remove the stopped version's containers and scratch volumes, and its network if no container will need it."""
    if record.get("podman", []):
        _discard_containers(paths)
        if not settings.program.containers:
            run_tool("systemctl", "stop", GATEWAY_UNIT, NETWORK_UNIT, check=False)
            remove_network()


def install_containers(settings: Settings, paths: HostPaths, record: InstallRecord) -> None:
    """Give Podman the staged images in place of the old ones. The program must be stopped."""
    images, files = ImageStores(settings, paths), []
    if stores := sorted({str(images.locate(one)) for one in settings.program.containers.values()}):
        files = [
            RenderedFile("/etc/containers/containers.conf", PODMAN_SETTINGS.encode()),
            RenderedFile("/etc/containers/storage.conf", STORAGE_SETTINGS.format(stores=json.dumps(stores)).encode()),
        ]
    if files or record.get("podman", []):
        install_files(paths, record, "podman", files, -1)
        images.remove_unused()


def start_network(settings: Settings, paths: HostPaths) -> None:
    """Create the containers' network. After a boot, first discard their local files, which may be half written."""
    if not NAMESPACE_FILE.exists():
        _discard_containers(paths)
    create_network(settings)


def _discard_containers(paths: HostPaths) -> None:
    run_tool("podman", "rm", "--all", "--force", "--time=0", check=False)
    run_tool("podman", "volume", "rm", "--all", "--force", check=False)
    shutil.rmtree(paths.locate(PRIVATE_FOLDER), ignore_errors=True)
