"""Derives unique resource names that fit the limits of OpenStack and of host names."""

import re

from topology.model import FlavorSize

PROJECT = "govcloud"
FOUNDATION = "foundation"
CONFIG_DRIVE_PROPERTIES = {"hw_cdrom_bus": "scsi", "hw_scsi_model": "virtio-scsi"}
"""Without these image properties, a q35 machine gets its config drive by SATA, which Debian's cloud kernel lacks."""
_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def stack_name(cloud: str, site: str, shard: str) -> str:
    """Return the Pulumi stack name `<cloud>.<site>.<shard>`, where `shard` names a department or is `foundation`."""
    return f"{cloud}.{site}.{shard}"


def department_shard(department: str) -> str:
    """Return the last part of a department's stack name: the department's name, with a prefix if it is reserved."""
    return f"dept.{department}" if department == FOUNDATION else department


def parse_department(stack: str) -> str | None:
    """Return the department that a stack belongs to, or None for a site's foundation stack."""
    shard = stack.split(".", 2)[2]
    return None if shard == FOUNDATION else shard.removeprefix("dept.")


def is_uuid(text: str) -> bool:
    """Return whether a text is a Neutron or Glance id (a UUID) rather than a name."""
    return _ID.fullmatch(text) is not None


def owner_mark(stack: str) -> str:
    """Return the text that labels a stack's OpenStack objects, such as `govcloud quanzhou.donghai.health`."""
    return f"{PROJECT} {stack}"


def stack_reference(stack: str) -> str:
    """Return the name under which other stacks read a stack's outputs."""
    return f"organization/{PROJECT}/{stack}"


def flavor_name(cloud: str, size: FlavorSize) -> str:
    """Return the Nova flavor name for a size, such as `quanzhou-2c-4g-40d` (2 vCPUs, 4 GiB RAM, 40 GiB disk)."""
    return f"{cloud}-{size.vcpus}c-{size.ram_gb}g-{size.disk_gb}d"


def zone_network(cloud: str, zone: str) -> str:
    """Return the name of the network that all departments of a cloud share in a zone."""
    return f"{cloud}-{zone}"
