"""One small lab of three real OpenStack sites, raised once for all tests that ask for it."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from lab.check import check_basics, check_prerequisites
from lab.down import tear_down_lab
from lab.layout import DEFAULT_CACHE, RUN_DIR, LabLayout
from lab.up import LabStartResult, start_lab
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, STAGE, DeployedCity
from topology.model import Cloud

CITY = Path(__file__).parent / "city.yaml"
STAGE_VARIABLE = "GOVCLOUD_TEST_STAGE"
STAGE_LIFETIME = pytest.StashKey[ExitStack]()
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


def missing(cloud: Cloud, place: LabLayout) -> str:
    """Return what the machine lacks for a lab, empty when nothing."""
    rows = check_basics(cloud, place)
    if all(row.ok for row in rows):
        rows = check_prerequisites(cloud, place)
    return "; ".join(row.what.en for row in rows if not row.ok and not row.fixed_by_up)


@pytest.fixture(scope="session")
def testcity(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestCity]:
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
    lacking = missing(cloud, place)
    if lacking:
        pytest.skip(f"this machine cannot raise a lab: {lacking}")
    tear_down_lab(cloud.name, place)  # an earlier session may have been killed
    before = os.environ.get("OS_CLIENT_CONFIG_FILE")
    os.environ["OS_CLIENT_CONFIG_FILE"] = str(place.clouds_yaml)
    try:
        yield TestCity(cloud, place, start_lab(cloud, place, lambda *_: None))
    finally:
        tear_down_lab(cloud.name, place)
        if before is None:
            del os.environ["OS_CLIENT_CONFIG_FILE"]
        else:
            os.environ["OS_CLIENT_CONFIG_FILE"] = before


@pytest.fixture(scope="session")
def hall(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """The city, built and configured; taken down after the last test."""
    with deployed(DeployedCity(tmp_path_factory.mktemp("hall"))) as made:
        yield made


@pytest.fixture(scope="session")
def stage(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[DeployedCity]:
    """The small deployed city that the quick tests share. They run in random order, so each must leave it healthy.

    If GOVCLOUD_TEST_STAGE names the folder of a city that is already deployed, that city is used and left running.
    """
    if folder := os.environ.get(STAGE_VARIABLE):
        yield DeployedCity(Path(folder), STAGE)
        return
    with ExitStack() as lifetime:
        pytestconfig.stash[STAGE_LIFETIME] = lifetime
        city = DeployedCity(tmp_path_factory.mktemp("stage"), STAGE)
        yield lifetime.enter_context(deployed(city, add_third_party_application))


def add_third_party_application(city: DeployedCity) -> None:
    """Add Debian's PowerDNS as the managed application THIRD_PARTY_APPLICATION, at the sites that have a proxy."""
    city.path.write_text(city.path.read_text(encoding="utf-8") + APPLICATION_OWNER, encoding="utf-8")
    options = ("--template", "web", "--tier", "critical", "--from", "powerdns")
    city.govcloud.run("app", "add", city.path, "network-office", "zones", *options)


def uses_stage(item: pytest.Item | None) -> bool:
    return item is not None and "stage" in getattr(item, "fixturenames", ()) and bool(item.get_closest_marker("lab"))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the tests of `stage` before any other lab is raised: in random order, but those marked `last` at the end."""
    items.sort(key=lambda item: (not uses_stage(item), item.get_closest_marker("last") is not None))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Take `stage` down after its last test. pytest would keep it running beside the other labs until the end."""
    try:
        yield
    finally:
        if uses_stage(item) and not uses_stage(nextitem) and STAGE_LIFETIME in item.config.stash:
            item.config.stash[STAGE_LIFETIME].close()


@contextmanager
def deployed(
    made: DeployedCity, edit: Callable[[DeployedCity], None] = lambda _: None, lab_options: Sequence[str] = ()
) -> Iterator[DeployedCity]:
    made.copy_topology()
    edit(made)
    tear_down_lab(made.cloud.name, made.layout)  # an earlier session may have been killed
    lacking = "; ".join(
        row.what.en for row in check_prerequisites(made.cloud, made.layout) if not row.ok and not row.fixed_by_up
    )
    if lacking:
        pytest.skip(f"this machine cannot raise a lab: {lacking}")
    try:
        made.govcloud.run("lab", "up", made.path, *lab_options)
        made.govcloud.run("bundle", made.path)
        began = time.monotonic()
        ended = made.govcloud.start("deploy", made.path, "--yes", "--json").wait(DEPLOY_SECONDS)
        assert ended.code == 0, ended.text
        if made.cloud.services:
            assert {row["verdict"] for row in ended.document["verify"]["rows"]} == {"pass"}
        print(f"deployed and proven in {time.monotonic() - began:.0f} s, {ended.cpu:.0f} s of CPU")
        yield made
    finally:
        tear_down_lab(made.cloud.name, made.layout)
