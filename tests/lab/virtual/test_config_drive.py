"""A server of a test failover on a q35 machine, where the config drive is its only source of settings."""

import base64
import os
import uuid
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from govcloud.polling import wait_until
from lab.hosts import cgroups
from lab.hosts.base import ensure_base_image
from lab.hosts.machine import LabMachine
from lab.hosts.nics import delete_namespace
from lab.hosts.spec import DEFAULT_CDROM_BUS, MachineSpec, NicSpec
from lab.layout import DEFAULT_CACHE
from lab.openstack.install import REQUIRED_PACKAGES, VIRTUAL_MACHINE_PACKAGES, install_packages
from stacks.isolated_network.build import build_user_data
from stacks.names import CONFIG_DRIVE_PROPERTIES
from tests.lab.login import Operator
from tests.lab.virtual.town import BOOT_TIMEOUT_S, RECIPE

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

ADDRESS = "10.173.0.5"


@pytest.mark.parametrize(
    ("bus", "is_read"), [(CONFIG_DRIVE_PROPERTIES["hw_cdrom_bus"], True), (DEFAULT_CDROM_BUS, False)]
)
def test_server_gets_its_address_and_deadline_only_by_scsi(tmp_path: Path, bus: str, *, is_read: bool) -> None:
    """The deadline has passed, so a server that has read it powers itself off. Nova's default bus is the control."""
    install_packages((*REQUIRED_PACKAGES, *VIRTUAL_MACHINE_PACKAGES))
    base = ensure_base_image(Path(os.environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE), RECIPE.read_text())
    settings = build_user_data(SimpleNamespace(deadline=datetime.now(UTC), public_key=Operator(tmp_path).public_key))
    machine = LabMachine(f"gc.drive-{os.getpid()}", tmp_path / str(uuid.uuid4()))
    nic = NicSpec("port", "network", "eth0", "fa:16:3e:00:00:01", 1500, (f"{ADDRESS}/24",), ())
    user_data = base64.b64encode(settings.encode()).decode()
    machine.save(MachineSpec(machine.uuid, "copy", str(base), 1024, None, user_data, {}, (nic,), cdrom_bus=bus))
    try:
        machine.boot()
        # The login prompt shows the image's own host name only if cloud-init has found no settings.
        wait_until(lambda: not machine.running() or b"debian login:" in machine.read_console(), BOOT_TIMEOUT_S, 2.0)
        console = machine.read_console().decode(errors="replace")
        assert ("Power down" if is_read else "debian login:") in console
        assert (ADDRESS in console) is is_read
    finally:
        machine.remove()
        delete_namespace(machine.edge)
        cgroups.remove(machine.site)
