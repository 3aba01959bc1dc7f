"""A takeover in a cloud whose second database shares etcd, but has no DR standby and so no takeover plan."""

from pathlib import Path

import pytest

from commands.plan_text import read_stated_loss
from dr_drills.evidence.approvals.plan_file import read_plan_file
from health.probes.patroni import read_patroni
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.single_site import LAB
from tests.lab.test_recover import built, led_from, nobody_leads, told

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(2400)]

TAX = "  tax: {kind: postgresql, tier: two-sites, department: town-hall, placement: {north: 1, south: 1}}\n"
"""With `rpo: 0s`, a database at only two sites would stop writes when it loses one."""


def test_database_without_dr_standby_keeps_one_primary(tmp_path: Path) -> None:
    """The forced etcd promotes its standby. The lost sites then boot, and their two etcd members have a quorum."""
    with built(tmp_path, ("services:\n", f"services:\n{TAX}")) as town:
        city, duty = town.demo_city, town.duty
        led_from(duty, "north")
        with BackgroundClients(city, "takeover") as clients:
            town.lab("power off --site north --site away")
            plan = read_plan_file(Path(duty.wait_for_recovery_plan()["plan_file"]))
            assert any("tax" in line.en for line in read_stated_loss(plan.content))
            duty.recover(1, "north", "away")
            town.lab("power on --site north --site away")
            town.lab("up")
            nobody_leads(city, "north", "away")
            assert read_patroni(city.web, city.fleet.get_host("tax-south-1").address).role == "primary"
            services = duty.recover(0)["services"]

        assert {name: one["situation"] for name, one in services.items()} == {"records": "well", "tax": "well"}
        assert told("takeover and take-back", clients.measure_impact()).lost == 0
