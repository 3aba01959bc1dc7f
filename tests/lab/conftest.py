"""The labs that several test modules share, and an order of the tests in which only one lab runs at a time."""

import os
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from lab.down import tear_down_lab
from lab.layout import DEFAULT_CACHE, RUN_DIR, LabLayout
from lab.up import LabStartResult, start_lab
from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.serve.deployed_city import SMALL_CITY, THIRD_PARTY_FOLDER, DeployedCity, deployed, require_lab
from tests.soak.city import LabCity, open_city
from tests.soak.mysql_city import MysqlCity
from topology.model import Cloud

CITY = Path(__file__).parent / "city.yaml"
SMALL_CITY_VARIABLE = "GOVCLOUD_TEST_SMALL_CITY"
SHARED_LABS = ("small_city", "demo_city", "soak_city", "application_city", "mysql_group_city", "testcity")
"""The fixtures whose lab serves several modules, in the order in which their tests run."""
RUNNING_LABS = pytest.StashKey[dict[str, ExitStack]]()
APPLICATION_OWNER = """\
  network-office:
    sites: [south, away]
    quota: {vcpus: 4, ram_gb: 8, disk_gb: 64}
templates:
  web: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, dr_count: 1, openings: [{port: 443, source: core}]}
"""


@dataclass(frozen=True)
class TestCity:
    """A running lab; `clouds_yaml` has the entries testcity-east, testcity-west and testcity-far."""

    __test__ = False

    cloud: Cloud
    place: LabLayout
    raised: LabStartResult

    @property
    def clouds_yaml(self) -> Path:
        return self.raised.clouds_yaml


def read_city() -> Cloud:
    """Return the test city's topology."""
    return Cloud.model_validate(yaml.safe_load(CITY.read_text(encoding="utf-8")))


@pytest.fixture(scope="session")
def testcity(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[TestCity]:
    """A running lab of its own root and clouds.yaml, sharing the machine's cache; taken down after the last test."""
    home = tmp_path_factory.mktemp("testcity")
    cloud = read_city()
    place = LabLayout(
        cloud=cloud.name,
        root=home / "lab",
        cache=Path(os.environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE),
        run=RUN_DIR / cloud.name,
        clouds_yaml=home / "clouds.yaml",
    )
    require_lab(cloud, place)
    tear_down_lab(cloud.name, place)  # an earlier session may have been killed
    with register_lab(pytestconfig, "testcity") as lifetime:
        lifetime.enter_context(pytest.MonkeyPatch.context()).setenv("OS_CLIENT_CONFIG_FILE", str(place.clouds_yaml))
        lifetime.callback(tear_down_lab, cloud.name, place)
        yield TestCity(cloud, place, start_lab(cloud, place, lambda *_: None))


@pytest.fixture(scope="session")
def demo_city(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[DeployedCity]:
    """A deployed city that, unlike `small_city`, has DNS and the demo application at all three sites."""
    with register_lab(pytestconfig, "demo_city") as lifetime:
        yield lifetime.enter_context(deployed(DeployedCity(tmp_path_factory.mktemp("demo_city"))))


@pytest.fixture(scope="session")
def soak_city(pytestconfig: pytest.Config) -> Iterator[LabCity]:
    """The soak test's city, or the running lab whose topology GOVCLOUD_TEST_TOPOLOGY names."""
    topology = os.environ.get("GOVCLOUD_TEST_TOPOLOGY")
    with register_lab(pytestconfig, "soak_city") as lifetime:
        yield lifetime.enter_context(open_city(Path(topology) if topology else None))


@pytest.fixture(scope="session")
def application_city(pytestconfig: pytest.Config) -> Iterator[ApplicationCity]:
    """A city of applications_city.yaml, or the running lab of GOVCLOUD_TEST_TOPOLOGY. Added examples stay in it."""
    with register_lab(pytestconfig, "application_city") as lifetime:
        yield lifetime.enter_context(open_application_city())


@pytest.fixture(scope="session")
def mysql_group_city(pytestconfig: pytest.Config) -> Iterator[ApplicationCity]:
    """A city of tests/soak/mysql_city.yaml, or the running lab of GOVCLOUD_TEST_TOPOLOGY."""
    with register_lab(pytestconfig, "mysql_group_city") as lifetime:
        yield lifetime.enter_context(open_application_city(MysqlCity.DEFAULT_TOPOLOGY))


@pytest.fixture(scope="session")
def small_city(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[DeployedCity]:
    """The small deployed city that the quick tests share. They run in random order, so each must leave it healthy.

    If GOVCLOUD_TEST_SMALL_CITY names the folder of a city that is already deployed, that city is used and left running.
    """
    if folder := os.environ.get(SMALL_CITY_VARIABLE):
        yield DeployedCity(Path(folder), SMALL_CITY)
        return
    with register_lab(pytestconfig, "small_city") as lifetime:
        city = DeployedCity(tmp_path_factory.mktemp("small_city"), SMALL_CITY)
        yield lifetime.enter_context(deployed(city, add_third_party_application))


def add_third_party_application(city: DeployedCity) -> None:
    """Add Debian's PowerDNS as the managed application THIRD_PARTY_APPLICATION, at the sites that have a proxy."""
    city.path.write_text(city.path.read_text(encoding="utf-8") + APPLICATION_OWNER, encoding="utf-8")
    options = ("--template", "web", "--tier", "critical", "--from", "powerdns")
    city.govcloud.run("app", "add", city.path, "network-office", "zones", *options)
    with city.edit() as data:  # PowerDNS does not use the folder, but the tests do
        needs = data["departments"]["network-office"]["applications"]["zones"]["needs"]
        needs["exports"] = {"folder": THIRD_PARTY_FOLDER, "store": "files", "size_gb": 1}


def register_lab(config: pytest.Config, fixture: str) -> ExitStack:
    """Return a stack that is closed after the last test that uses the shared lab."""
    return config.stash.setdefault(RUNNING_LABS, {}).setdefault(fixture, ExitStack())


def find_shared_lab(item: pytest.Item | None) -> str | None:
    """Return the fixture of the shared lab that a test uses, if any."""
    if item is None or not item.get_closest_marker("lab"):
        return None
    return next((fixture for fixture in SHARED_LABS if fixture in getattr(item, "fixturenames", ())), None)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the tests of each lab together, so that it is raised once. The markers `first` and `last` apply within a lab."""
    labs = [*SHARED_LABS, *(item.path for item in items)]
    positions = {lab: position for position, lab in enumerate(dict.fromkeys(labs))}
    items.sort(key=lambda item: bool(item.get_closest_marker("last")) - bool(item.get_closest_marker("first")))
    items.sort(key=lambda item: positions[find_shared_lab(item) or item.path])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Take a shared lab down after its last test. pytest would keep it running beside the other labs until the end."""
    try:
        yield
    finally:
        needed = find_shared_lab(nextitem)
        # Until a module ends, its fixtures may still need their lab to clean up.
        if needed or nextitem is None or nextitem.path != item.path:
            for fixture in set(SHARED_LABS) - {needed}:
                register_lab(item.config, fixture).close()
