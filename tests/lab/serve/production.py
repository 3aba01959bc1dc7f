"""Treats a deployed lab as production: its topology opts in, and the command cannot see the lab's own files."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.lab.command import Govcloud
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import HIDE
from topology.model.rehearsals import DRILL_KINDS


@contextmanager
def allow_drills(city: DeployedCity, stop_if_down: str = "3m") -> Iterator[None]:
    """Let every service and application allow every kind of drill during the block. This needs no deployment."""
    original = city.path.read_text(encoding="utf-8")
    topology = yaml.safe_load(original)
    applications = [one for owner in topology["departments"].values() for one in owner.get("applications", {}).values()]
    for subject in (*topology["services"].values(), *applications):
        subject["drills"] = {"allow": list(DRILL_KINDS), "stop_if_down": stop_if_down}
    edited = yaml.safe_dump({**topology, "rehearsals": {}}, allow_unicode=True, sort_keys=False)
    city.path.write_text(edited, encoding="utf-8")
    try:
        yield
    finally:
        city.path.write_text(original, encoding="utf-8")


def build_production_command(city: DeployedCity, home: Path | None = None) -> Govcloud:
    """Return the command in a mount namespace that hides the lab's sockets, records and disks."""
    hidden = (*HIDE, str(city.layout.run), *HIDE, str(city.layout.root))
    return Govcloud(home or city.home, city.layout.clouds_yaml, hidden, LOGNAME="wang.fang")


def build_second_machine(city: DeployedCity, home: Path) -> Govcloud:
    """Return the command of another operator's machine, which has its own copy of the state and its own locks."""
    shutil.copytree(city.home, home, ignore=shutil.ignore_patterns("drills", "bundle*", "*.socket"))
    return build_production_command(city, home)
