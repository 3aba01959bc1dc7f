"""The check that every host runs its systemd units."""

import re
from pathlib import Path

import pytest

import playbooks
from health.probes.exporter import parse_host_metrics, read_host
from health.status.hosts import HOSTS_RULES, list_hosts_views
from inventories.units import CHRONY_UNIT, list_units
from tests.dr_drills.city import STANDBY, everyone, swapped

COLLECTOR = 'node_scrape_collector_success{collector="systemd"}'


def check_host(name, *lines):
    reading = parse_host_metrics("\n".join(["node_time_seconds 0", *lines]), 0)
    (view,) = list_hosts_views(everyone(), swapped(read_host, {name: reading}))
    return [(rule.id, one.verdict, one.where) for rule in HOSTS_RULES for one in rule.evaluate(view)]


def export_states(states):
    """Return the lines that the exporter writes for these units, with the filter that the role gives it."""
    options = Path(playbooks.__path__[0], "roles/base/templates/exporter.j2").read_text()
    included = re.compile(re.findall(r"unit-include=(\S+)", options)[0])
    return [f"{COLLECTOR} 1"] + [
        f'node_systemd_unit_state{{name="{unit}",state="{label}"}} {int(state == label)}'
        for unit, state in states.items()
        for label in ("active", "activating", "deactivating", "inactive", "failed")
        if included.fullmatch(unit) and state != "not-loaded"
    ]


@pytest.mark.parametrize("state", ["active", "reloading", "inactive", "failed", "not-loaded"])
def test_every_required_unit_is_reported_unless_it_runs(state):
    """Systemd unloads a unit that is stopped and disabled."""
    for host in {list_units(host): host for host in everyone().hosts}.values():
        running = dict.fromkeys(list_units(host), "active")
        expected = [] if state in {"active", "reloading"} else [("S75", "fail", host.name)]
        for unit in running.keys() - {CHRONY_UNIT}:
            assert check_host(host.name, *export_states(running | {unit: state})) == expected, unit


def test_units_are_unknown_if_systemd_does_not_answer():
    assert check_host(STANDBY, f"{COLLECTOR} 0") == [("S75", "unknown", STANDBY)]
    assert check_host(STANDBY) == [("S75", "unknown", STANDBY)]
