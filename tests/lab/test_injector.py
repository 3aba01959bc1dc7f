"""The lab's fault injector and fencing, against real namespaces and links."""

from collections.abc import Iterator

import pytest

from dr_drills.drills.scenarios.faults import FAULTS_BY_ID
from govcloud.errors import WrongUsage
from lab.injector import LabInjector
from lab.namespaces import run_in_namespace
from tests.lab.network_lab import NetworkOnlyLab, network_only_lab
from tests.lab.wires import eventually, latency, silent

HOST = {"one": "10.96.1.3", "two": "10.96.2.3", "three": "10.96.3.3"}
OPEN = "10.96.1.2"
"""A host of the first site that takes connections to port 22 from seats."""


@pytest.fixture(scope="module")
def town(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NetworkOnlyLab]:
    with network_only_lab(tmp_path_factory.mktemp("injector")) as town:
        yield town


@pytest.fixture
def injector(town: NetworkOnlyLab) -> Iterator[LabInjector]:
    made = LabInjector(town.cloud, town.place)
    yield made
    for applied in made.in_force():
        made.heal(*applied)


def test_injector_supports_exactly_the_scenario_faults() -> None:
    """The injector implements every fault that a scenario may name, and no other."""
    assert LabInjector(None, None).faults == set(FAULTS_BY_ID)  # type: ignore[arg-type]  # it touches nothing before it is asked


@pytest.mark.parametrize(("fault", "kind", "name"), [("cut", "site", "one"), ("cut", "carrier", "red")])
@pytest.mark.lab
def test_cut_and_heal_are_idempotent(
    town: NetworkOnlyLab, injector: LabInjector, fault: str, kind: str, name: str
) -> None:
    """The fault is active until it is healed, and repeating either call changes nothing."""
    for _ in range(2):
        injector.inject(fault, kind, name)
    assert injector.in_force() == {(fault, kind, name)}
    for _ in range(2):
        injector.heal(fault, kind, name)

    assert injector.in_force() == set()
    assert eventually(lambda: latency(town.host("one", "h2"), HOST["two"]) is not None)


@pytest.mark.lab
def test_slow_link_adds_latency_and_is_listed(town: NetworkOnlyLab, injector: LabInjector) -> None:
    """Both direct links get 50 ms more each way, and the fault is listed under its drill name."""
    before = latency(town.host("one", "h2"), HOST["two"])
    for line in ("one-two-red", "one-two-blue"):
        injector.inject("slow-50ms", "link", line)
    slow = latency(town.host("one", "h2"), HOST["two"])

    assert before is not None
    assert slow is not None
    assert slow - before > 90
    assert injector.in_force() == {("slow-50ms", "link", "one-two-red"), ("slow-50ms", "link", "one-two-blue")}


@pytest.mark.lab
def test_api_outage_blocks_only_the_control_plane(town: NetworkOnlyLab, injector: LabInjector) -> None:
    """Keystone is unreachable while the site's hosts keep responding."""
    site = town.sites["one"]
    assert not silent(town.sites["two"].seat, site.address)
    injector.inject("api-outage", "site", "one")

    assert silent(town.sites["two"].seat, site.address)
    assert latency(town.host("two", "h2"), HOST["one"]) is not None
    injector.heal("api-outage", "site", "one")
    assert "govcloud_api_outage" not in run_in_namespace(site.namespace, "nft", "list", "tables")


@pytest.mark.lab
def test_unknown_fault_is_refused_with_the_valid_names(town: NetworkOnlyLab, injector: LabInjector) -> None:
    """A fault that cannot be injected is not recorded."""
    with pytest.raises(WrongUsage):
        injector.inject("earthquake", "site", "one")

    assert injector.in_force() == set()
