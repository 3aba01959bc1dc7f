"""Finds a cloud's lab (its sites simulated on this machine)."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from dr_drills.drills.lab_access import LabAccess
    from topology.model import Cloud


def find_lab(cloud: Cloud) -> LabAccess | None:
    """Return fault injection and fencing access to the cloud's local lab, or None if no lab runs on this machine.

    With GOVCLOUD_FAULTS=production, return None without looking for a lab.
    """
    from dr_drills.drills.fault_environment import FaultEnvironment, read_requested_environment

    if read_requested_environment() is FaultEnvironment.PRODUCTION:
        return None

    from lab.layout import resolve_layout
    from lab.wan.wiring import wiring_file

    layout = resolve_layout(cloud.name)
    if not wiring_file(layout.run).exists():
        return None

    from dr_drills.drills.lab_access import LabAccess
    from lab.injector import LabInjector
    from lab.up import load_sites

    return LabAccess(LabInjector(cloud, layout), lambda: load_sites(cloud, layout))
