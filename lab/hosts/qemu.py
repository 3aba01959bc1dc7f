"""Runs a lab host as an emulated q35 machine, with the devices that Nova's libvirt driver would give it."""

from __future__ import annotations

import json
import os
import shlex
import socket
from contextlib import ExitStack
from ipaddress import IPv4Interface
from pathlib import Path
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.polling import wait_until
from govcloud.text import Text
from lab.commands import COMMAND_TIMEOUT_S, run_command
from lab.hosts.qemu_image import DISK_NAME
from lab.hosts.seed import write_config_drive
from lab.hosts.spec import AttachedVolume, MachineSpec, NicSpec

OVERHEAD_MB = 1024
"""The memory that QEMU needs beside the guest's own, mostly for translated code."""
ROOT_DISK = "root.qcow2"
VOLUME_SLOTS = ("vdb", "vdc", "vdd")
"""The devices that can be attached while the machine runs."""
CONFIG_DRIVE_DEVICES = {"sata": ("ide-cd,drive=config",), "scsi": ("virtio-scsi-pci", "scsi-cd,drive=config")}


def create_disks(folder: Path, spec: MachineSpec) -> None:
    """Create the config drive and, from an image, the root disk, unless the host has booted before."""
    if not (drive := folder / "config.iso").exists():
        write_config_drive(drive, spec)
    if spec.base and not (root := folder / ROOT_DISK).exists():
        base = Path(spec.base, DISK_NAME)
        run_command("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", base, root, f"{spec.disk_gb}G")


def build_argv(folder: Path, namespace: str, spec: MachineSpec) -> list[str]:
    """Return the command that runs the machine and its DHCP server, and prints its serial console."""
    # Flushes need not reach this machine's disk, because a lab does not survive a reboot of it.
    qemu = [
        *("qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio", "-machine", "q35"),
        *("-accel", "tcg,tb-size=768", "-cpu", "Westmere", "-m", str(spec.memory_mb), "-uuid", spec.uuid),
        *("-smp", str(spec.vcpus), "-qmp", "unix:qmp,server=on,wait=off"),
        *("-drive", "if=none,id=config,file=config.iso,format=raw,media=cdrom"),
    ]
    volumes = sorted(spec.volumes, key=lambda volume: _order_device(volume.name))
    if spec.base:
        qemu += ["-drive", f"if=none,id=root,file={ROOT_DISK},cache=unsafe,discard=unmap"]
        root = "drive=root"
    else:
        first = volumes.pop(0)
        qemu += ["-blockdev", json.dumps(_describe_backing_file(first))]
        root = f"drive={first.serial},serial={first.id}"
    devices = ["VGA", "virtio-rng-pci", f"virtio-blk-pci,{root},bootindex=0", *CONFIG_DRIVE_DEVICES[spec.cdrom_bus]]
    # The guest names its disks in the order of their slots.
    slots = sorted({*VOLUME_SLOTS, *(volume.name for volume in volumes)}, key=_order_device)
    devices += (f"pcie-root-port,id=slot-{name},chassis={number}" for number, name in enumerate(slots, 1))
    if spec.has_guest_agent:
        qemu += ["-chardev", "socket,id=agent,path=agent,server=on,wait=off"]
        devices += ["virtio-serial-pci", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"]
    for nic in spec.cards:
        qemu += ["-netdev", f"tap,id={nic.device},ifname=tap-{nic.device},script=no,downscript=no"]
        devices.append(f"virtio-net-pci,netdev={nic.device},mac={nic.mac},romfile=")
    for volume in volumes:
        qemu += ["-blockdev", json.dumps(_describe_backing_file(volume))]
        devices.append(json.dumps(_describe_device(volume)))
    qemu += (word for device in devices for word in ("-device", device))
    script = "".join(f"{shlex.join(_build_dhcp_argv(nic))} & " for nic in spec.cards if nic.has_dhcp)
    # The PID namespace ends the DHCP server together with QEMU.
    enter = ["nsenter", f"--net=/run/netns/{namespace}", "unshare", "--pid", "--fork", f"--wd={folder}"]
    return [*enter, "sh", "-c", f'{script}exec "$@"', "qemu", *qemu]


def _order_device(name: str) -> tuple[int, str]:
    return len(name), name


def _build_dhcp_argv(nic: NicSpec) -> list[str]:
    address = IPv4Interface(nic.addresses[0])
    routes = [route.replace("default", "0.0.0.0/0").replace(" via ", ",") for route in nic.routes]
    # Without an empty option, dnsmasq would offer itself as the router and the name server.
    options = [f"router,{nic.gateway}".rstrip(","), f"mtu,{nic.mtu}", ",".join(("dns-server", *nic.nameservers))]
    options += [",".join(("classless-static-route", *routes))] if routes else []
    return [
        *("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file", "--leasefile-ro", "--port=0"),
        *("--log-facility=/dev/null", "--dhcp-broadcast", f"--shared-network=br-{nic.device},{address.ip}"),
        *(f"--dhcp-range={address.ip},static,{address.netmask}", f"--dhcp-host={nic.mac},{address.ip},infinite"),
        *("--bind-interfaces", f"--interface=br-{nic.device}", *(f"--dhcp-option=option:{one}" for one in options)),
    ]


def _describe_backing_file(volume: AttachedVolume) -> dict[str, Any]:
    return {"driver": "file", "node-name": volume.serial, "filename": volume.file, "cache": {"no-flush": True}}


def _describe_device(volume: AttachedVolume) -> dict[str, Any]:
    return {"driver": "virtio-blk-pci", "drive": volume.serial, "bus": f"slot-{volume.name}", "serial": volume.id}


def plug_volume(folder: Path, volume: AttachedVolume) -> None:
    send_command(folder, "blockdev-add", _describe_backing_file(volume))
    send_command(folder, "device_add", _describe_device(volume))


def send_command(folder: Path, name: str, arguments: dict[str, Any]) -> None:
    """Run a command of the QEMU Machine Protocol. Raises OutsideFailed if QEMU refuses it, and OSError."""
    _execute(folder, "qmp", {"execute": "qmp_capabilities"}, {"execute": name, "arguments": arguments})


def freeze_file_systems(folder: Path, *, frozen: bool) -> None:
    """Have the guest's agent freeze or thaw its file systems. Raises OutsideFailed if it refuses, and OSError."""
    _execute(folder, "agent", {"execute": "guest-fsfreeze-freeze" if frozen else "guest-fsfreeze-thaw"})


def _execute(folder: Path, socket_name: str, *commands: dict[str, Any]) -> None:
    with ExitStack() as stack:
        # The folder's own path can exceed the length limit of a socket's address.
        stack.callback(os.close, descriptor := os.open(folder, os.O_PATH))
        connection = stack.enter_context(socket.socket(socket.AF_UNIX))
        connection.settimeout(COMMAND_TIMEOUT_S)
        address = f"/proc/self/fd/{descriptor}/{socket_name}"
        wait_until(lambda: not connection.connect_ex(address), COMMAND_TIMEOUT_S, 0.1)
        messages = map(json.loads, stack.enter_context(connection.makefile()))
        answers = (one for one in messages if one.keys() & {"return", "error"})
        for command in commands:
            connection.sendall(f"{json.dumps(command)}\n".encode())
            if error := next(answers, {"error": "no answer"}).get("error"):
                name = command["execute"]
                what = Text(f"QEMU refused {name}: {error}", f"QEMU 拒绝了 {name}：{error}")
                raise OutsideFailed(what, code="lab-command-failed", where=folder.name)
