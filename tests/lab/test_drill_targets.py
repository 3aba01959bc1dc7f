"""The documented site drills move the primary wherever it is, and measure what another client sees.

To use a running lab, set GOVCLOUD_TEST_SMALL_CITY.
"""

from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills.timers import build_drill_arguments
from inventories.components import Component
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.soak.checker import Checker
from tests.soak.city import LabCity
from tests.soak.cluster import read_last_handover, reset_handover_limit, wait_for_roles
from tests.soak.failover import find_service_restored
from tests.soak.load import READY_TIMEOUT_S
from topology.editing.init import write_template
from topology.load import load_cloud

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

TOLERANCE_S = 2.0


def build_arguments(source: str, topology: Path, folder: Path) -> list[str]:
    if source == "readme":
        return ["drill", "run", str(topology), "site-network-loss"]
    starter = load_cloud(write_template(folder, "starter", "new")[0])
    return build_drill_arguments(starter.drills["weekly-site-loss"], topology, None)


@pytest.mark.parametrize("source", ["readme", "starter"])
def test_site_drill_moves_the_primary_by_the_clouds_own_failover(
    small_city: DeployedCity, tmp_path: Path, source: str
) -> None:
    """Each case leaves the primary at the other site, so the two start from both sites."""
    city = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    small_city.wait_until_healthy()
    reset_handover_limit(city)
    before, handover = wait_for_roles(city, READY_TIMEOUT_S), read_last_handover(city)
    # The only proxy of the active sites may be at the lost one.
    proxies = [
        replace(city.proxies[0], name=one.name, address=one.address) for one in city.fleet.running(Component.PROXY)
    ]

    with Checker(proxies, (), 0.5) as checker:
        words = build_arguments(source, small_city.path, tmp_path)
        ended = small_city.govcloud.run(*words, "--json", expect=None, limit=900)

    drill, written = ended.document, sorted(checker.list_acknowledgements(), key=lambda one: one.received_at)
    after = wait_for_roles(city, READY_TIMEOUT_S)
    assert (after.primary, read_last_handover(city) > handover) == (before.standby, True), ended.text
    failed_at = max(one.received_at for one in written if one.timeline == before.timeline)
    outage_s = find_service_restored(written, before.timeline) - failed_at
    writers_s = max(one["seconds"] for one in drill["clients"] if one["kind"] == "writer")
    print(
        f"{source}: {before.primary.site} to {after.primary.site}; the independent client {outage_s:.2f} s, "
        f"the drill's writers {writers_s:.2f} s, all its clients {drill['whole']['seconds']:.2f} s"
    )
    assert writers_s == pytest.approx(outage_s, abs=TOLERANCE_S)
    # Where the demo application loses its server too, its clients also wait for DNS.
    if not small_city.cloud.services["permits"].placement.get(before.primary.site):
        assert drill["whole"]["seconds"] == pytest.approx(outage_s, abs=TOLERANCE_S)
    assert (ended.code, drill["rows"]["lost"]) == (0, 0), ended.text
