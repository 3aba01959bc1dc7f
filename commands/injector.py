"""Finds a cloud's lab on this machine. Faults can be injected only into a lab."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from dr_drills.drills.lab_access import Lab
    from topology.model import Cloud


def lab_of(cloud: Cloud) -> Lab | None:
    """Return fault injection and fencing access to the cloud's lab, or None if it is not running on this machine."""
    from dr_drills.drills.lab_access import Lab
    from lab.injector import LabInjector
    from lab.place import find_place
    from lab.up import known_sites
    from lab.wan.wiring import wiring_file

    place = find_place(cloud.name)
    if not wiring_file(place.run).exists():
        return None
    return Lab(LabInjector(cloud, place), lambda: known_sites(cloud, place))
