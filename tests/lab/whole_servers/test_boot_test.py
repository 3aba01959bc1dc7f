"""`govcloud protect test` on real APIs, with a guest that govcloud did not build.

GOVCLOUD_TEST_ESTATE may name the folder of a running estate.
"""

import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.lab.whole_servers.estate import DEPARTMENT, LAB_MARKS, TARGET, Estate, open_estate

pytestmark = [*LAB_MARKS, pytest.mark.extended, pytest.mark.timeout(1800)]

REGISTRY = ("--application", f"{DEPARTMENT}-registry")
LIMIT_S = 900


@pytest.fixture(scope="module")
def estate() -> Iterator[Estate]:
    with open_estate() as built:
        city = built.city
        if DEPARTMENT not in yaml.safe_load(city.path.read_text(encoding="utf-8"))["departments"]:
            with city.edit() as data:
                built.add_to_topology(data)
            city.govcloud.run("deploy", city.path, "--yes", limit=LIMIT_S)
            city.govcloud.run("protect", "run", city.path, limit=LIMIT_S)
        yield built


def list_test_resources(estate: Estate) -> list[str]:
    """Return what has a test's name at the target, without relying on the owner labels by which it is removed."""
    cloud: Any = estate.city.connect(TARGET)
    network = cloud.network
    listings = (cloud.compute.servers, cloud.block_storage.volumes, network.ports, network.networks, network.routers)
    rows = (row for listing in (*listings, network.subnets, network.security_groups) for row in listing())
    return [row.name for row in rows if (row.name or "").startswith("test-")]


def test_copy_passes_its_probe_while_production_is_untouched(estate: Estate) -> None:
    """The copy has the address of the running original, so a probe that went astray would write to that."""
    city, ledger = estate.city, estate.registry.read_ledger()
    (report,) = city.govcloud.run("protect", "test", city.path, *REGISTRY, "--json", limit=LIMIT_S).document["tests"]
    assert (report["verdict"], report["isolation"], report["resources"]) == ("pass", "pass", "removed")
    assert [(one["server"], bool(one["answer"])) for one in report["points"]] == [(estate.registry.id, True)]
    assert Path(report["folder"], "report.txt").exists()
    assert (estate.registry.read_ledger(), list_test_resources(estate)) == (ledger, [])
    assert not city.govcloud.run("protect", "test", city.path, *REGISTRY, "--due", "--json").document["tests"]


def test_resources_of_a_killed_controller_are_removed(estate: Estate) -> None:
    city = estate.city
    running = city.govcloud.start("protect", "test", city.path, *REGISTRY)
    running.wait_for_stderr("booting the copy")
    running.signal(signal.SIGKILL)
    running.wait()
    assert list_test_resources(estate)
    assert city.govcloud.run("drill", "remove-test-failover", city.path, "--json", limit=LIMIT_S).document["removed"]
    assert not list_test_resources(estate)
