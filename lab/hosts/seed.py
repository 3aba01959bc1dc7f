"""Writes a host's identity before its first boot: hostname, SSH key and any cloud-init user data."""

from __future__ import annotations

import base64
import json
import shutil
from ipaddress import IPv4Interface
from pathlib import Path

from lab.commands import run_command
from lab.hosts.spec import MachineSpec, NicSpec

NOCLOUD_SEED_DIR = Path("var/lib/cloud/seed/nocloud")
CLOUD_INIT_DISABLED = Path("etc/cloud/cloud-init.disabled")
ANY_ADDRESS = "0.0.0.0"  # noqa: S104 - the destination of a default route


def seed_host(root: Path, spec: MachineSpec, user: str) -> None:
    """Write the data that the metadata service would provide into the host's fresh root filesystem."""
    nameservers = dict.fromkeys(server for card in spec.cards for server in card.nameservers)
    _write_file(root / "etc/hostname", f"{spec.name}\n")
    _write_file(root / "etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {spec.name}\n")
    _write_file(root / "etc/machine-id", spec.uuid.replace("-", "") + "\n")
    _write_file(root / "etc/resolv.conf", "".join(f"nameserver {server}\n" for server in nameservers))
    if spec.key:
        _authorise_key(root, spec.key, user)
    if spec.user_data is None:
        _write_file(
            root / CLOUD_INIT_DISABLED, ""
        )  # without user data, disabling cloud-init saves four Python startups
    else:
        _write_file(root / NOCLOUD_SEED_DIR / "user-data", base64.b64decode(spec.user_data), 0o600)
        _write_file(root / NOCLOUD_SEED_DIR / "meta-data", json.dumps(_metadata(spec)))


def _metadata(spec: MachineSpec) -> dict[str, object]:
    keys = [spec.key] if spec.key else []
    return {**spec.metadata, "instance-id": spec.uuid, "local-hostname": spec.name, "public-keys": keys}


def write_config_drive(file: Path, spec: MachineSpec) -> None:
    """Write the disk from which cloud-init in a virtual machine reads the same data, in Nova's format."""
    folder = file.with_suffix("") / "openstack/latest"
    keys = {"default": spec.key} if spec.key else {}
    links = [{"id": nic.tap, "type": "bridge", "ethernet_mac_address": nic.mac, "mtu": nic.mtu} for nic in spec.cards]
    networks = [{"id": nic.device, "link": nic.tap} | _describe_addressing(nic) for nic in spec.cards]
    _write_file(folder / "meta_data.json", json.dumps({"uuid": spec.uuid, "hostname": spec.name, "public_keys": keys}))
    _write_file(folder / "network_data.json", json.dumps({"links": links, "networks": networks}))
    if spec.user_data:
        _write_file(folder / "user_data", base64.b64decode(spec.user_data))
    run_command("genisoimage", "-quiet", "-rock", "-volid", "config-2", "-output", file, file.with_suffix(""))


def _describe_addressing(nic: NicSpec) -> dict[str, object]:
    if nic.has_dhcp:
        return {"type": "ipv4_dhcp"}
    address = IPv4Interface(nic.addresses[0])
    routes = [{"network": ANY_ADDRESS, "netmask": ANY_ADDRESS, "gateway": nic.gateway}] if nic.gateway else []
    return {"type": "ipv4", "ip_address": str(address.ip), "netmask": str(address.netmask), "routes": routes}


def _authorise_key(root: Path, key: str, user: str) -> None:
    home = root / "home" / user
    owner = home.stat()
    folder = home / ".ssh"
    folder.mkdir(mode=0o700, exist_ok=True)
    _write_file(folder / "authorized_keys", key.strip() + "\n", 0o600)
    for path in (folder, folder / "authorized_keys"):
        shutil.chown(path, owner.st_uid, owner.st_gid)


def _write_file(path: Path, content: str | bytes, mode: int = 0o644) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # the base image may have a symlink here
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    path.chmod(mode)
